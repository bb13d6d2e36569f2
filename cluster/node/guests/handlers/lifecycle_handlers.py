"""Handlers that create, clone, delete and adopt guests."""

from __future__ import annotations

import contextlib
from dataclasses import dataclass
from functools import partial

from cluster.control import guest_requests as requests
from cluster.control.responses import TaskStarted
from cluster.errors import Conflict, InvalidInput, Unavailable
from cluster.message import Message
from cluster.node.access import require
from cluster.node.containers.adoption import PREFIX, ContainerAdoption
from cluster.node.containers.provisioning import ContainerProvisioning
from cluster.node.dispatch import handles
from cluster.node.events.cluster_log import ClusterLog
from cluster.node.forwarding import Forwarding
from cluster.node.guests import permissions
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.config.id_reservations import IdReservations
from cluster.node.guests.foreign_ids import ForeignIds
from cluster.node.guests.lifecycle.adoption import Adoption
from cluster.node.guests.lifecycle.deleted import DeletedGuests
from cluster.node.guests.lifecycle.provisioning import OtherNode, Provisioning
from cluster.node.migration.sharing import SharedAccess
from cluster.node.storage.watch import StorageWatch


@dataclass(frozen=True)
class ProvisioningHandlers:
    files: GuestFiles
    ids: IdReservations
    foreign_ids: ForeignIds
    vms: Provisioning
    containers: ContainerProvisioning
    storages: StorageWatch
    forwarding: Forwarding
    shared_access: SharedAccess

    @handles(requests.NextGuestId, require.active_user)
    async def next_id(self, request: requests.NextGuestId) -> requests.GuestId:
        if request.vmid is None:
            foreign = set[int]()
            with contextlib.suppress(Unavailable):  # reported when the guest is created
                foreign = await self.foreign_ids.of(request.user)
            return {"vmid": await self.ids.next_free(foreign)}
        if request.vmid in self.files.taken_ids():
            raise InvalidInput(
                "Parameter verification failed.",
                fields={"vmid": Message("VM {vmid} already exists", vmid=request.vmid)},
            )
        return {"vmid": request.vmid}

    @handles(requests.CreateGuest, permissions.create)
    async def create(self, request: requests.CreateGuest) -> requests.GuestCreated:
        upid, guest_id = await self.vms.create(
            request.values, request.user, request.vmid, request.start, request.limit_kib_s, request.pool
        )
        return {"upid": upid, "vmid": guest_id}

    @handles(requests.CloneGuest, require.on_guest("VM.Clone"))
    async def clone(self, request: requests.CloneGuest) -> requests.GuestCreated:
        self.files.check_native(request.vmid)
        if self.files.is_container(request.vmid):
            return await self._clone_container(request)
        upid, guest_id = await self.vms.clone(
            request.vmid,
            request.user,
            request.newid,
            name=request.name,
            description=request.description,
            full=request.full,
            storage=request.storage,
            format=request.format,
            snapshot=request.snapshot,
            target=self.other_node(request.target),
            limit_kib_s=request.limit_kib_s,
            pool=request.pool,
        )
        return {"upid": upid, "vmid": guest_id}

    @handles(requests.MakeTemplate, require.on_guest("VM.Allocate"))
    async def make_template(self, request: requests.MakeTemplate) -> TaskStarted | None:
        self.files.check_native(request.vmid)
        if not self.files.is_container(request.vmid):
            return {"upid": self.vms.make_template(request.vmid, request.user, request.disk)}
        await self.containers.make_template(request.vmid, request.user)
        return None

    @handles(requests.DestroyGuest, require.on_guest("VM.Allocate"))
    async def destroy(self, request: requests.DestroyGuest) -> TaskStarted:
        guest_id, user = request.vmid, request.user
        self.files.check_native(guest_id)
        if self.files.is_container(guest_id):
            upid = await self.containers.destroy(
                guest_id,
                user,
                for_good=request.for_good,
                force=request.force,
                purge=request.purge,
                unreferenced=request.unreferenced,
            )
        else:
            upid = self.vms.destroy(
                guest_id,
                user,
                request.for_good,
                request.purge,
                despite=permissions.skipped_lock(request),
                unreferenced=request.unreferenced,
            )
        return {"upid": upid}

    async def _clone_container(self, request: requests.CloneGuest) -> requests.GuestCreated:
        values = {key: text for key, text in (("hostname", request.name), ("description", request.description)) if text}
        target = self.other_node(request.target)
        upid, guest_id = await self.containers.clone(
            request.vmid,
            request.user,
            request.newid,
            values,
            request.storage,
            request.snapshot,
            target,
            request.limit_kib_s,
            request.pool,
            request.full,
        )
        return {"upid": upid, "vmid": guest_id}

    def other_node(self, name: str) -> OtherNode | None:
        """A clone's target; None for this node. Raises NotFound, Conflict."""
        if not name or self.forwarding.locate(name).local:
            return None
        self.files.check_role(name)
        if name not in self.forwarding.others():
            raise Conflict(Message("node '{node}' is offline: choose another target for the clone", node=name))
        shared = (each.name for each in self.storages.all() if each.shared and (not each.nodes or name in each.nodes))
        return OtherNode(name, frozenset(shared), partial(self.shared_access.check, name))


@dataclass(frozen=True)
class TrashHandlers:
    """The permissions on a deleted guest are in the trash with it, so `DeletedGuests` checks them."""

    trash: DeletedGuests
    cluster_log: ClusterLog

    @handles(requests.DeletedGuests, require.active_user)
    async def list_deleted(self, request: requests.DeletedGuests) -> list[requests.DeletedGuest]:
        return await self.trash.rows(request.user)

    @handles(requests.RestoreGuest, require.active_user)
    async def restore(self, request: requests.RestoreGuest) -> None:
        for warning in await self.trash.bring_back(request.vmid, request.user):
            self.cluster_log.write(warning, user=request.user)

    @handles(requests.PurgeGuest, require.active_user)
    async def purge(self, request: requests.PurgeGuest) -> TaskStarted:
        return {"upid": self.trash.purge(request.vmid, request.user)}


@dataclass(frozen=True)
class AdoptionHandlers:
    """Changes are limited to root, because an adopted guest uses arbitrary files of the host."""

    files: GuestFiles
    vms: Adoption
    containers: ContainerAdoption
    storages: StorageWatch

    @handles(requests.ForeignGuests, require.privilege("VM.Audit", "/vms"))
    async def list_unmanaged(self, request: requests.ForeignGuests) -> list[requests.UnmanagedGuest]:
        return await self.vms.rows() + await self.containers.rows()

    @handles(requests.AdoptGuest, require.root)
    async def adopt(self, request: requests.AdoptGuest) -> requests.GuestId:
        adoption = self.containers if request.uuid.startswith(PREFIX) else self.vms
        return {"vmid": await adoption.adopt(request.uuid, request.vmid, request.user)}

    @handles(requests.GiveGuestBack, require.root)
    async def give_back(self, request: requests.GiveGuestBack) -> TaskStarted:
        adoption = self.containers if self.files.is_container(request.vmid) else self.vms
        return {"upid": adoption.give_back(request.vmid, request.user)}

    @handles(requests.ConvertGuest, require.root)
    async def convert(self, request: requests.ConvertGuest) -> TaskStarted:
        self.files.check_vm(request.vmid)
        return {"upid": self.vms.convert(request.vmid, self.storages.one(request.storage).name, request.user)}
