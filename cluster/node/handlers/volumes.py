"""Requests about the volumes on this node's storages."""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING, Any

from cluster.control.conversation import Handler
from cluster.control.request import Request
from cluster.control.storage_requests import (
    VolumeAllocate,
    VolumeChange,
    VolumeList,
    VolumeRemove,
    VolumeShow,
)
from cluster.errors import Conflict, InvalidInput, Unavailable
from cluster.node.access.volumes import demand_read, may_read
from cluster.node.backup import pruning
from cluster.node.backup.rights import check_protectable
from cluster.node.tasks.task_runner import TaskContext
from cluster.storage.names import place_of

if TYPE_CHECKING:
    from cluster.node.parts import Parts

OPTIONAL = ("guest", "parent", "notes", "protected", "kind")


def handlers(node: Parts) -> dict[type[Request], Handler]:
    rights, volumes = node.access.rights, node.volumes

    def row(storage: str, volume: dict[str, Any]) -> dict[str, Any]:
        """An image of a container is a root directory to those who ask."""
        guest = node.local_store.tree.guests.get(volume["guest"] or 0)
        is_container = volume["content"] == "images" and guest is not None and guest.kind == "lxc"
        return {**volume, "volid": f"{storage}:{volume['name']}", **({"content": "rootdir"} if is_container else {})}

    def brief(volume: dict[str, Any]) -> dict[str, Any]:
        """There may be tens of thousands in one answer."""
        return {key: value for key, value in volume.items() if key != "name" and (value or key not in OPTIONAL)}

    async def listing(request: VolumeList) -> Any:
        images = request.content in ("images", "rootdir")
        found = await volumes.look(
            request.storage, "list", content="" if images else request.content, guest=request.vmid
        )
        return [
            brief(told)
            for each in found
            if (told := row(request.storage, each)) and request.content in ("", told["content"])
            if may_read(rights, request.user, request.storage, place_of(each["name"]))
        ]

    async def show(request: VolumeShow) -> Any:
        demand_read(rights, request.user, f"{request.storage}:{request.volume}")
        return row(request.storage, await volumes.look(request.storage, "look", name=request.volume))

    async def allocate(request: VolumeAllocate) -> Any:
        storage = node.storages.here(request.storage)
        if not {"images", "rootdir"} & set(storage.content):
            raise InvalidInput(f"storage '{storage.name}' is not for images")
        format = request.format or request.filename.rpartition(".")[2] or storage.format
        given = {"guest": request.vmid, "size": request.size, "format": format, "name": request.filename}
        return f"{storage.name}:{await volumes.look(storage.name, 'allocate', **given)}"

    async def change(request: VolumeChange) -> Any:
        demand_read(rights, request.user, f"{request.storage}:{request.volume}")
        if request.protected and (guest_id := place_of(request.volume).guest):
            others = await volumes.look(request.storage, "list", content="backup", guest=guest_id)
            others = [each for each in others if each["name"] != request.volume]
            check_protectable(rights, request.user, node.storages.one(request.storage), others)
        given = {"name": request.volume, "notes": request.notes, "protected": request.protected}
        await volumes.look(request.storage, "describe", **given)

    async def remove(request: VolumeRemove) -> Any:
        place, volid = place_of(request.volume), f"{request.storage}:{request.volume}"
        if place.content == "backup" and place.guest is not None:
            rights.demand(request.user, f"/storage/{request.storage}", "Datastore.AllocateSpace")
            rights.demand(request.user, f"/vms/{place.guest}", "VM.Backup")
        else:
            rights.demand(request.user, f"/storage/{request.storage}", "Datastore.Allocate")
        node.storages.here(request.storage)
        if place.content == "images":
            node.guests.disks.ownership.check("delete", None, volid)

        async def free(task: TaskContext) -> None:
            await volumes.work(request.storage, "free", name=request.volume)
            task.log(f"Removed volume '{volid}'")
            if place.content == "backup" and "backup" in node.storages.one(request.storage).content:
                with node.backups.archives.open(request.storage) as archive:
                    await pruning.forget(task, archive, node.backups.records, request.volume)

        about = f"{place.guest}@{request.storage}" if place.guest is not None else request.storage
        upid = node.tasks.start("imgdel", about, request.user, free)
        if request.wait_s:
            with contextlib.suppress(Unavailable):
                ended = await node.tasks.wait(upid, request.wait_s)
                if ended.status != "OK":
                    raise Conflict(ended.status)
                return {"upid": None}
        return {"upid": upid}

    return {
        VolumeList: listing, VolumeShow: show, VolumeAllocate: allocate, VolumeChange: change, VolumeRemove: remove,
    }  # fmt: skip
