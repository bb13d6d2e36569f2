"""Handlers that read and change a guest's config and its cloud-init drive."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from cluster.control import guest_requests as requests
from cluster.errors import Conflict
from cluster.events import observe
from cluster.events.recorded import Recorded
from cluster.guests import schema, snapshots
from cluster.guests.adoption import CHANGEABLE
from cluster.guests.cloud_init_documents import MASK
from cluster.guests.config import Values
from cluster.guests.keys import Kind
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.containers.settings import ContainerSettings
from cluster.node.dispatch import handles
from cluster.node.guests import permissions
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.lifecycle.settings import Settings, Wanted
from cluster.node.guests.runtime.cloud_init import PASSWORD, CloudInitDrives
from cluster.node.guests.runtime.power import release
from cluster.node.guests.tasks import Account, GuestTasks


@dataclass(frozen=True)
class ConfigHandlers:
    files: GuestFiles
    tasks: GuestTasks
    cloud_init: CloudInitDrives
    rights: Rights
    vms: Settings
    containers: ContainerSettings
    record: Callable[[Recorded], None]

    @handles(requests.GuestConfig, permissions.read_config)
    async def get(self, request: requests.GuestConfig) -> requests.StoredConfig:
        found = self.files.find(request.vmid, request.type)
        config = requests.StoredConfig(
            type=found.kind.value,
            node=found.node,
            values=_masked(snapshots.find(found.config, request.snapshot) if request.snapshot else found.config.main),
            digest=found.digest,
            pending={} if request.snapshot else _masked(found.config.pending),
            notes=found.config.notes,
        )
        if found.kind is Kind.CONTAINER:
            config["lxc"] = found.config.raw.get(request.snapshot, [])
            config["lxc_name"] = self.files.adopted(found.kind).get(request.vmid, str(request.vmid))
        return config

    @handles(requests.ChangeGuest, permissions.change)
    async def change(self, request: requests.ChangeGuest) -> requests.ConfigChanged:
        before = self.files.find(request.vmid, request.type).config.main
        result = await self._change(request)
        keys = [key for key, value in request.set.items() if before.get(key) != value]
        keys += [*(key for key in request.delete if key in before), *request.revert]
        if keys and "upid" not in result:
            name = before.get("name") or before.get("hostname", "")
            self.record(observe.guest_changed(request.vmid, name, keys, request.user))
        return result

    async def _change(self, request: requests.ChangeGuest) -> requests.ConfigChanged:
        guest_id, user = request.vmid, request.user
        if not {*request.set, *request.delete} <= CHANGEABLE:
            self.files.check_native(guest_id)
        wanted = Wanted(
            request.set,
            tuple(request.delete),
            tuple(request.revert),
            request.digest,
            request.force,
            permissions.skipped_lock(request),
        )
        if self.files.is_container(guest_id):
            warnings: list[str] = []
            pending = await self.containers.change(guest_id, wanted, user, warnings.append)
            return {"pending": pending, "warnings": [*schema.warnings(Kind.CONTAINER, request.set), *warnings]}
        if request.background:
            return {"upid": self.vms.change_later(guest_id, wanted, user)}
        account = Account("", user)
        return {"pending": await self.vms.change(account, guest_id, wanted), "warnings": account.warnings()}

    @handles(requests.UnlockGuest, require.on_guest("VM.Allocate"))
    async def unlock(self, request: requests.UnlockGuest) -> requests.RemovedLock:
        if self.tasks.is_held(request.vmid):
            owner = next(iter(self.tasks.holders(request.vmid)), "volumes are being created or copied")
            raise Conflict(f"VM {request.vmid} cannot be unlocked while a task holds its lock: {owner}")
        return {"lock": await self.files.change(request.vmid, release, request.user, request.digest)}

    @handles(requests.CloudInitChanges, require.on_guest("VM.Audit"))
    async def cloud_init_changes(self, request: requests.CloudInitChanges) -> list[dict[str, str | int]]:
        self.files.check_vm(request.vmid)
        return self.cloud_init.changes(request.vmid)

    @handles(requests.CloudInitDocument, require.on_guest("VM.Audit"))
    async def cloud_init_document(self, request: requests.CloudInitDocument) -> str:
        self.files.check_vm(request.vmid)
        if request.part == "meta" and self.cloud_init.has_plain_password(request.vmid):  # the ID is a hash of it
            self.rights.demand(request.user, f"/vms/{request.vmid}", "VM.Config.Cloudinit")
        return await self.cloud_init.document(request.vmid, request.part)

    @handles(requests.RenewCloudInit, require.on_guest("VM.Config.Cloudinit"))
    async def renew_cloud_init(self, request: requests.RenewCloudInit) -> None:
        self.files.check_vm(request.vmid)
        await self.cloud_init.renew(request.vmid, request.user)


def _masked(values: Values) -> Values:
    return {key: MASK if key == PASSWORD else value for key, value in values.items()}
