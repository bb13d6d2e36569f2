"""Handlers for a guest's disks and snapshots."""

from __future__ import annotations

from dataclasses import dataclass

from cluster.control import guest_requests as requests
from cluster.control.responses import TaskStarted
from cluster.errors import Changed, Conflict, InvalidInput
from cluster.guests import snapshots
from cluster.guests.drives import grown, owner_of
from cluster.guests.keys import Kind
from cluster.hypervisor.base import Hypervisor
from cluster.message import Message
from cluster.node.access import require
from cluster.node.containers.power import ContainerPower
from cluster.node.containers.snapshots import ContainerSnapshots
from cluster.node.containers.volumes import ContainerVolumes, container_has_feature, images_of
from cluster.node.dispatch import handles
from cluster.node.guests import permissions
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.lifecycle.disk_moves import DiskMoves
from cluster.node.guests.lifecycle.settings import Settings
from cluster.node.guests.lifecycle.snapshots import GuestSnapshots
from cluster.node.guests.volumes.ownership import Ownership


@dataclass(frozen=True)
class DiskHandlers:
    files: GuestFiles
    settings: Settings
    moves: DiskMoves
    container_volumes: ContainerVolumes
    ownership: Ownership

    @handles(requests.ResizeDisk, require.on_guest("VM.Config.Disk"))
    async def resize(self, request: requests.ResizeDisk) -> TaskStarted:
        self.files.check_native(request.vmid)
        grown(0, request.size)  # refuses an invalid size before the task starts
        resize = request.vmid, request.disk, request.size, request.user, request.digest
        if self.files.is_container(request.vmid):
            self._check_resizable(request.vmid, request.disk)
            return {"upid": self.container_volumes.resize(*resize)}
        return {"upid": self.settings.resize(*resize, permissions.skipped_lock(request))}

    @handles(requests.MoveDisk, permissions.move_disk)
    async def move(self, request: requests.MoveDisk) -> TaskStarted:
        guest_id, disk, user, digest = request.vmid, request.disk, request.user, request.digest
        self.files.check_native(guest_id)
        if request.other is not None:
            self.files.check_native(request.other or guest_id)
            if self.files.is_container(guest_id):
                await self._check_reassignment(guest_id, disk, request.other, request.other_disk or disk)
            if request.other_digest and request.other_digest != self.files.here(request.other).digest:
                raise Changed(Message("detected modified configuration - file changed by other user? Try again."))
            upid = self.moves.to_guest(guest_id, disk, request.other, request.other_disk, user, digest)
        elif self.files.is_container(guest_id):
            upid = self.container_volumes.move(
                guest_id, disk, request.storage, user, request.delete, digest, request.limit_kib_s
            )
        else:
            upid = self.moves.to_storage(
                guest_id, disk, request.storage, request.format, user, request.delete, digest, request.limit_kib_s
            )
        return {"upid": upid}

    @handles(requests.ImportDisk, require.root)
    async def import_disk(self, request: requests.ImportDisk) -> TaskStarted:
        self.files.check_native(request.vmid)
        self.files.check_vm(request.vmid)
        return {"upid": self.moves.from_file(request.vmid, request.path, request.storage, request.format, request.user)}

    @handles(requests.GuestFeature, require.on_guest("VM.Audit"))
    async def has_feature(self, request: requests.GuestFeature) -> requests.FeatureSupport:
        config = self.files.here(request.vmid).config
        if config.kind is Kind.CONTAINER:
            supported = container_has_feature(request.vmid, config, request.feature, request.snapshot)
        else:
            supported = snapshots.has_feature(config, request.feature, request.snapshot)
        return {"has": supported, "nodes": [self.files.node]}

    def _check_resizable(self, guest_id: int, key: str) -> None:
        """A resize also changes the file system. A renumbered container is the only user of its volumes."""
        volume = images_of(self.files.settings(guest_id)).get(key, "")
        owner = owner_of(volume)
        if owner not in (None, guest_id) and any(each.guest_id == owner for each in self.ownership.references(volume)):
            raise Conflict(Message("{volume} belongs to guest {owner}. Resize it there.", volume=volume, owner=owner))

    async def _check_reassignment(self, guest_id: int, key: str, other_id: int, other_key: str) -> None:
        await self.moves.check_unmounted({guest_id: key, other_id: other_key})
        if key.startswith("unused") and not other_key.startswith("unused"):
            reason = Message("must be like {example}", example="unused0")
            raise InvalidInput(Message("An unused volume has no mount point."), fields={"target-volume": reason})


@dataclass(frozen=True)
class SnapshotHandlers:
    files: GuestFiles
    vms: GuestSnapshots
    containers: ContainerSnapshots
    hypervisor: Hypervisor
    container_power: ContainerPower

    @handles(requests.GuestSnapshots, require.on_guest("VM.Audit"))
    async def list_snapshots(self, request: requests.GuestSnapshots) -> list[requests.Snapshot]:
        if self.files.is_container(request.vmid):
            return self.vms.rows(request.vmid, await self.container_power.is_up(request.vmid))
        return self.vms.rows(request.vmid, request.vmid in await self.hypervisor.running())

    @handles(requests.TakeSnapshot, require.on_guest("VM.Snapshot"))
    async def create(self, request: requests.TakeSnapshot) -> TaskStarted:
        self.files.check_native(request.vmid)
        if self.files.is_container(request.vmid):
            return {"upid": self.containers.take(request.vmid, request.name, request.user, request.description)}
        return {"upid": self.vms.take(request.vmid, request.name, request.user, request.description, request.memory)}

    @handles(requests.DescribeSnapshot, require.on_guest("VM.Snapshot"))
    async def describe(self, request: requests.DescribeSnapshot) -> None:
        await self.vms.describe(request.vmid, request.name, request.description, request.user)

    @handles(requests.DeleteSnapshot, require.on_guest("VM.Snapshot"))
    async def delete(self, request: requests.DeleteSnapshot) -> TaskStarted:
        if self.files.is_container(request.vmid):
            return {"upid": self.containers.delete(request.vmid, request.name, request.user)}
        return {"upid": self.vms.delete(request.vmid, request.name, request.user, request.force)}

    @handles(requests.RollBack, require.on_guest("VM.Snapshot", "VM.Snapshot.Rollback"))
    async def roll_back(self, request: requests.RollBack) -> TaskStarted:
        service = self.containers if self.files.is_container(request.vmid) else self.vms
        return {"upid": service.roll_back(request.vmid, request.name, request.user, request.start)}
