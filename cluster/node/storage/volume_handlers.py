"""Handlers and permission checks for the volumes on this node's storages."""

from __future__ import annotations

import contextlib
from dataclasses import dataclass

from cluster.control import storage_requests as requests
from cluster.control.storage_requests import VolumeDetails, VolumeRow
from cluster.errors import Conflict, InvalidInput, NotFound, Unavailable, wrong_field
from cluster.guests.foreign_data import deletion_notice
from cluster.guests.keys import Kind
from cluster.message import Message
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.access.volumes import demand_read, may_read
from cluster.node.backup import pruning
from cluster.node.backup.archives import Archives
from cluster.node.backup.permissions import check_protectable
from cluster.node.backup.records import Records
from cluster.node.backup.restore_tests import TEST_ID
from cluster.node.dispatch import handles
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.volumes.disks import Disks
from cluster.node.storage.handlers import may_view
from cluster.node.storage.volumes import NodeVolumes
from cluster.node.storage.watch import StorageWatch
from cluster.node.tasks.task_runner import TaskContext, TaskRunner
from cluster.storage.kinds import DISKS
from cluster.storage.names import format_of_image, parse
from cluster.storage.volumes import UNKNOWN

OPTIONAL = ("guest", "parent", "notes", "protected", "kind", "damaged")


def _may_read(rights: Rights, request: requests.VolumeShow | requests.VolumeChange | requests.ImportMetadata) -> None:
    rights.demand_active(request.user)
    demand_read(rights, request.user, f"{request.storage}:{request.volume}")


def _may_remove(rights: Rights, request: requests.VolumeRemove) -> None:
    rights.demand_active(request.user)
    place = parse(request.volume)
    if place.content == "backup" and place.guest is not None:
        rights.demand(request.user, f"/storage/{request.storage}", "Datastore.AllocateSpace")
        rights.demand(request.user, f"/vms/{place.guest}", "VM.Backup")
    else:
        rights.demand(request.user, f"/storage/{request.storage}", "Datastore.Allocate")


@dataclass(frozen=True)
class VolumeHandlers:
    storages: StorageWatch
    volumes: NodeVolumes
    guest_files: GuestFiles
    disks: Disks
    archives: Archives
    records: Records
    tasks: TaskRunner
    rights: Rights

    @handles(requests.VolumeList, may_view)
    async def list_volumes(self, request: requests.VolumeList) -> list[VolumeRow]:
        content = "" if request.content in ("images", "rootdir") else request.content
        rows = []
        for volume in await self.volumes.look(request.storage, "list", content=content, guest=request.vmid):
            name = volume.pop("name")
            for key in OPTIONAL:  # a response may have tens of thousands of rows
                if not volume[key]:
                    del volume[key]
            if volume["used"] == UNKNOWN:
                del volume["used"]
            self._complete(volume, f"{request.storage}:{name}")
            is_wanted = request.content in ("", volume["content"])
            if is_wanted and may_read(self.rights, request.user, request.storage, parse(name)):
                rows.append(volume)
        if request.check_references:
            disks = {row["volid"]: row for row in rows if row["content"] in DISKS and row.get("guest") != TEST_ID}
            for volid in self.disks.ownership.unreferenced(disks):
                disks[volid]["unreferenced"] = True
        elif hidden := self.disks.ownership.only_in_trash(row["volid"] for row in rows if row["content"] in DISKS):
            rows = [row for row in rows if row["volid"] not in hidden]
        return rows

    @handles(requests.VolumeShow, _may_read)
    async def show(self, request: requests.VolumeShow) -> VolumeDetails:
        volume: VolumeDetails = await self.volumes.look(request.storage, "look", name=request.volume)
        self._complete(volume, f"{request.storage}:{volume['name']}")
        return volume

    @handles(requests.ImportMetadata, _may_read)
    async def import_metadata(self, request: requests.ImportMetadata) -> dict[str, object]:
        if parse(request.volume).content != "import":
            raise wrong_field("volume", Message("must be like {example}", example="import/appliance.ova"))
        return dict(await self.volumes.look(request.storage, "appliance", name=request.volume))

    @handles(requests.VolumeAllocate, require.on_storage("Datastore.AllocateSpace"))
    async def allocate(self, request: requests.VolumeAllocate) -> str:
        storage = self.storages.here(request.storage)
        if not {"images", "rootdir"} & set(storage.content):
            raise InvalidInput(Message("Storage {name} does not allow disk images.", name=storage.name))
        format = request.format or format_of_image(request.filename) or storage.format
        if storage.can.is_pool and not request.format:
            format = "subvol" if request.filename.startswith("subvol-") else "raw"
        if request.filename:
            folder = "" if storage.can.is_pool else f"{request.vmid}/"
            self.disks.ownership.check_not_in_trash(f"{storage.name}:{folder}{request.filename}")
        name = await self.volumes.look(
            storage.name, "allocate", guest=request.vmid, size=request.size, format=format, name=request.filename
        )
        return f"{storage.name}:{name}"

    @handles(requests.VolumeChange, _may_read)
    async def change(self, request: requests.VolumeChange) -> None:
        storage, name = request.storage, request.volume
        if request.protected and (guest_id := parse(name).guest):
            backups = await self.volumes.look(storage, "list", content="backup", guest=guest_id)
            others = [each for each in backups if each["name"] != name]
            check_protectable(self.rights, request.user, self.storages.one(storage), others)
        await self.volumes.look(storage, "describe", name=name, notes=request.notes, protected=request.protected)

    @handles(requests.VolumeRemove, _may_remove)
    async def remove(self, request: requests.VolumeRemove) -> requests.OptionalTask:
        place, volid = parse(request.volume), f"{request.storage}:{request.volume}"
        self.storages.here(request.storage)
        if place.content == "images":
            self.disks.ownership.check("delete", None, volid)

        async def free(task: TaskContext) -> None:
            with self.disks.ownership.deleting(volid) if place.content == "images" else contextlib.nullcontext():
                try:
                    parts = await self.volumes.work(request.storage, "free", name=request.volume)
                except NotFound as error:
                    if self.storages.here(request.storage).can.is_pool:
                        raise
                    task.log(f"WARN: {error.message}")  # as in Proxmox VE, a missing file is no error
                    return
            if parts:
                task.log(deletion_notice(volid, parts))
            task.log(f"Removed volume '{volid}'")
            if place.content == "backup" and "backup" in self.storages.one(request.storage).content:
                with self.archives.open(request.storage) as archive:
                    await pruning.forget(task, archive, self.records, request.volume)

        subject = f"{place.guest}@{request.storage}" if place.guest is not None else request.storage
        upid = self.tasks.start("imgdel", subject, request.user, free)
        if request.wait_s:
            with contextlib.suppress(Unavailable):
                ended = await self.tasks.wait(upid, request.wait_s)
                if ended.status != "OK":
                    raise Conflict(ended.status)
                return {"upid": None}
        return {"upid": upid}

    def _complete(self, volume: VolumeRow, volid: str) -> None:
        """Adds what the storage does not know: the volume ID, and whether an image is a container's."""
        volume["volid"] = volid
        if volume["content"] == "images" and self.guest_files.kind(volume.get("guest") or 0) is Kind.CONTAINER:
            volume["content"] = "rootdir"
