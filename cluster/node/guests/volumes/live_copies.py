"""Consistent copies of a running VM's disks.

qcow2 images and pool volumes get a temporary snapshot, which is copied. Other disks are mirrored by QEMU. Mirroring is
the fallback, because libvirtd may lose track of a mirror when it is killed.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Mapping
from functools import partial

from cluster.errors import Conflict, NotFound, TaskFailed, Unavailable
from cluster.guests import container, snapshots, unfinished
from cluster.guests.disk_xml import device_name
from cluster.guests.drives import DriveWish, Wish
from cluster.guests.machine import Node, describe
from cluster.guests.properties import parse_properties
from cluster.guests.source import Source
from cluster.guests.volume_ids import on_pool, storage_of
from cluster.hypervisor.base import Hypervisor, delete_snapshot, has_disks_open, nodes_of
from cluster.hypervisor.containers.base import ContainerHost
from cluster.message import Message
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.tasks import Task
from cluster.node.guests.volumes.disks import Disks
from cluster.node.guests.volumes.live_snapshots import snapshot_running
from cluster.node.guests.volumes.quiescing import quiesced, reporter, resume_interrupted

SNAPSHOT = "clone.{}"  # users' snapshot names have no dot


class LiveCopies:
    def __init__(self, files: GuestFiles, hypervisor: Hypervisor, disks: Disks, containers: ContainerHost) -> None:
        self._files, self._hypervisor, self._disks, self._containers = files, hypervisor, disks, containers

    async def in_use(self, guest_id: int) -> dict[str, str]:
        """The libvirt device of each disk that QEMU has open, by config key. Only QEMU can copy these."""
        if not await has_disks_open(self._hypervisor, guest_id):
            return {}
        machine = describe(self._files.here(guest_id).config, guest_id, Node(Source))
        return {each.key: device_name(each) for each in machine.disks if not each.is_cdrom}

    async def check_importable(self, wishes: Iterable[DriveWish], guest_ids: Iterable[int]) -> None:
        """Raises Conflict for a disk that one of these guests has open, because the copy would be inconsistent."""
        sources = [each.source for each in wishes if each.wish is Wish.COPY]
        for guest_id in guest_ids if sources else ():
            if self._files.is_container(guest_id):
                await self._check_unmounted(guest_id, sources)
                continue
            config, keys = self._files.here(guest_id).config, await self.in_use(guest_id)
            for key, volume in snapshots.volumes(config, config.main):
                if key in keys and volume in sources:
                    raise Conflict(
                        Message(
                            "VM {guest_id} is using {volume}. Shut the VM down, or clone it instead.",
                            guest_id=guest_id,
                            volume=volume,
                        )
                    )

    async def _check_unmounted(self, guest_id: int, sources: list[str]) -> None:
        for volume in container.mounted(self._files.settings(guest_id)).values():
            if volume in sources and guest_id in await self._containers.running():
                raise Conflict(
                    Message(
                        "Container {guest_id} is using {volume}. Shut the container down first.",
                        guest_id=guest_id,
                        volume=volume,
                    )
                )

    async def end_all(self, guest_id: int, *, switch: bool) -> None:
        for device in (await self.in_use(guest_id)).values():
            with contextlib.suppress(TaskFailed, NotFound):  # this disk was not being copied
                await self._hypervisor.end_mirror(guest_id, device, switch=switch)

    async def hold_moment(self, task: Task, clone_id: int, source_id: int) -> str:
        """Snapshot the source's disks until `release_source`. Returns the name, or "" if snapshots are unsupported."""
        config = self._files.here(source_id).config
        if not snapshots.has_feature(config, "snapshot"):
            return ""
        await self._note(task, clone_id, unfinished.SOURCE, source_id)
        volumes, name = snapshots.data_disks(config, config.main), SNAPSHOT.format(clone_id)
        note_pause = partial(self._note, task, clone_id, unfinished.PAUSE, source_id)
        await snapshot_running(
            self._hypervisor, self._disks, source_id, volumes, name, config.main, reporter(task), note_pause
        )
        await self._files.change(
            clone_id, lambda config: config.special[unfinished.SECTION].pop(unfinished.PAUSE, ""), task.user
        )
        return name

    async def mirror(self, task: Task, clone_id: int, source_id: int, copies: Mapping[str, tuple[str, int]]) -> None:
        """`copies` has an empty volume and a limit in KiB/s for each libvirt device."""
        await self._note(task, clone_id, unfinished.SOURCE, source_id)
        for number, (device, (volume, limit_kib_s)) in enumerate(copies.items()):
            task.step(f"copying to {volume}", number / len(copies))
            await self.start_mirror(source_id, device, volume, limit_kib_s)
        note_pause = partial(self._note, task, clone_id, unfinished.PAUSE, source_id) if len(copies) > 1 else None
        async with quiesced(self._hypervisor, source_id, self._files.settings(source_id), reporter(task), note_pause):
            for device in copies:
                await self._hypervisor.end_mirror(source_id, device, switch=False)

    async def start_mirror(self, guest_id: int, device: str, copy: str, limit_kib_s: int) -> Source:
        """Returns when the empty volume `copy` is in sync. QEMU needs equal sizes, and a pool rounds them up."""
        key = next(key for key, each in (await self.in_use(guest_id)).items() if each == device)
        config = self._files.here(guest_id).config
        volume = dict(snapshots.volumes(config, config.main)).get(key)
        if on_pool(copy):
            size = await self._disks.size(copy)
            await self._check_space(key, config.main[key], copy, size)
            if volume and size > await self._disks.size(volume):
                await grow_running(self._hypervisor, self._disks, guest_id, key, volume, size)
        target = await self._disks.for_vm(copy)
        await self._hypervisor.mirror(guest_id, device, target, limit_kib_s)
        return target

    async def release_source(self, clone_id: int) -> None:
        """Resume the source VM and remove the clone's snapshot or mirrors, however far the clone got."""
        note = unfinished.read(self._files.here(clone_id).config) or {}
        source_id = int(note.get(unfinished.SOURCE, 0))
        if not source_id or not self._files.is_here(source_id):
            return
        config, run = self._files.here(source_id).config, (await self._hypervisor.running()).get(source_id)
        if unfinished.PAUSE in note:
            await resume_interrupted(self._hypervisor, source_id, config.main)
        if not snapshots.has_feature(config, "snapshot"):
            await self.end_all(source_id, switch=False)
            return
        nodes = await nodes_of(self._hypervisor, source_id) if run is not None else {}
        for key, volume in snapshots.data_disks(config, config.main):
            in_qemu = key in nodes and not on_pool(volume)
            missing = NotFound if on_pool(volume) else TaskFailed if in_qemu else Unavailable
            with contextlib.suppress(missing):  # this disk does not have the snapshot
                if in_qemu:
                    await delete_snapshot(self._hypervisor, source_id, nodes[key], SNAPSHOT.format(clone_id))
                else:
                    await self._disks.act(volume, "snapshot", act="delete", snapshot=SNAPSHOT.format(clone_id))

    async def _check_space(self, key: str, drive: str, copy: str, size: int) -> None:
        """A mirror writes its zeros to these pools. Filling one would stop all of its guests."""
        storage = self._disks.storage(storage_of(copy))
        discards = parse_properties(drive, "file").get("discard") == "on"
        fills = storage.can.mirror_fills == "always" or (storage.can.mirror_fills == "without discard" and not discards)
        if self._hypervisor.opens_disks and fills:
            usage = await self._disks.on_storage(storage.name, "usage")
            if usage["total"] and size > usage["available"]:
                raise Conflict(
                    Message(
                        "While the VM runs, a copy of {disk} takes its full {size} MiB, and {storage} has {free} MiB "
                        "left. Shut down the VM to copy only the used space.",
                        disk=key,
                        size=size >> 20,
                        storage=storage.name,
                        free=usage["available"] >> 20,
                    )
                )

    async def _note(self, task: Task, clone_id: int, key: str, source_id: int) -> None:
        entry = {key: str(source_id)}
        await self._files.change(clone_id, lambda config: config.special[unfinished.SECTION].update(entry), task.user)


async def grow_running(hypervisor: Hypervisor, disks: Disks, guest_id: int, key: str, volume: str, size: int) -> int:
    """Grow a disk that QEMU has open, and return its size. QEMU grows files and RBD images itself, but no device."""
    if on_pool(volume) and (await disks.source(volume)).is_block:
        await disks.act(volume, "resize", size=size)
        size = await disks.size(volume)
    nodes = await nodes_of(hypervisor, guest_id)
    await hypervisor.monitor(guest_id, "block_resize", {"node-name": nodes[key], "size": size})
    return size
