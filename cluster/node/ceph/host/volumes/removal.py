"""Removes an OSD from its host, in an order that leaves the rest findable by its UUID after every step.

`ceph-volume lvm zap` finds neither an unfinished OSD nor one whose disk is gone.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import shutil
from collections.abc import Awaitable, Callable, Collection, Iterator

from cluster.ceph.maps import Daemon
from cluster.errors import TaskFailed, Unavailable
from cluster.message import Message
from cluster.node.ceph.host import units
from cluster.node.ceph.host.files import CephFiles
from cluster.node.ceph.host.interface import Log
from cluster.node.ceph.host.programs import run
from cluster.node.ceph.host.volumes import devices
from cluster.node.ceph.host.volumes.lvm import Lvm, PhysicalVolume, Volume
from cluster.node.host.files import text_of


async def remove(uuid: str, files: CephFiles, lvm: Lvm, log: Log, *, wipe: bool) -> None:
    """Without `wipe`, nothing is overwritten, and the disk keeps LVM's label."""
    if not uuid:
        return
    volumes = lvm.of_osd(uuid)
    await deactivate(uuid, files, lvm)
    for mapping in (mappings := devices.mappings(uuid, lvm)):
        await devices.close_encryption(mapping)
    for mapping in mappings:  # this also proves that nothing uses them
        await devices.deactivate(mapping)
    failing = {each.group for each in volumes if wipe and not await _erase(each, log)}
    for mapping in devices.mappings(uuid, lvm):
        await devices.deactivate(mapping)
    disks = lvm.exclusive_disks(uuid)
    for volume in (each for each in volumes if all(each.group != disk.group for disk in disks)):
        with _tolerating(failing, volume.group, log):
            await run("lvremove", "--yes", volume.details.lv_path, log=log)
    for disk in disks:
        with _tolerating(failing, disk.group, log):
            await _release(disk, log, wipe=wipe)
    with contextlib.suppress(TaskFailed, Unavailable):  # udev may be stuck on a dead disk
        await run("udevadm", "settle", "--timeout=30")


async def deactivate(uuid: str, files: CephFiles, lvm: Lvm) -> None:
    activated = units.activated_osds()
    if uuid in activated:
        await units.stop_activation(activated[uuid], uuid)
    for daemon in _daemons_of(uuid, files, lvm):
        await _remove_daemon(daemon, files)
    if uuid in activated:
        await units.disable_activation(activated[uuid], uuid)


async def wipe(paths: Collection[str], files: CephFiles, read: Callable[[], Awaitable[Lvm]], log: Log) -> None:
    """Erases these physical volumes, which hold only OSDs that do not run."""
    for uuid in sorted({each.osd for each in (await read()).on(paths).volumes}):
        await remove(uuid, files, (await read()).on(paths), log, wipe=True)
    for disk in (await read()).on(paths).physical:  # its group was empty, or the disk has failed
        await _release(disk, log, wipe=True)


def _daemons_of(uuid: str, files: CephFiles, lvm: Lvm) -> list[Daemon]:
    """The OSD's number may already belong to its replacement."""
    tagged = {str(each.osd_id): uuid for each in lvm.of_osd(uuid)}
    activated = sorted(units.activated_osds().items(), key=lambda each: each[0] != uuid)
    owners = tagged | {str(osd_id): owner for owner, osd_id in activated}
    osds = (each for each in files.daemons() if each.kind == "osd")
    return [each for each in osds if (text_of(files.data_of(each) / "fsid").strip() or owners.get(each.id)) == uuid]


async def _remove_daemon(daemon: Daemon, files: CephFiles) -> None:
    await units.remove(daemon)
    data = files.data_of(daemon)
    while await asyncio.to_thread(os.path.ismount, data):  # each attempt of ceph-volume adds a mount
        await run("umount", "--lazy", str(data))
    await asyncio.to_thread(shutil.rmtree, data)


async def _erase(volume: Volume, log: Log) -> bool:
    """A failing disk must not block its replacement."""
    path = volume.details.lv_path
    try:
        await run("lvchange", "--activate", "y", path)
        await devices.erase_labels(path, volume.details.size)
    except (TaskFailed, Unavailable) as error:
        log(f"WARN: {path} was not wiped. {error.message}")
        return False
    return True


async def _release(disk: PhysicalVolume, log: Log, *, wipe: bool) -> None:
    """Erasing the label removes the group in one write, so no empty group can remain."""
    if wipe:
        label = await run("blkid", "--probe", "--match-tag", "UUID", "--output", "value", disk.path)
        if label.strip().replace("-", "") != disk.id:  # stopping the OSD may have taken minutes
            raise TaskFailed(Message("{device} was replaced meanwhile.", device=disk.path))
        await run("wipefs", "--all", disk.path, log=log)
    elif disk.group:
        await run("vgremove", "--yes", disk.group, log=log)


@contextlib.contextmanager
def _tolerating(failing: set[str], group: str, log: Log) -> Iterator[None]:
    try:
        yield
    except (TaskFailed, Unavailable) as error:
        if group not in failing:
            raise
        log(f"WARN: The volume group {group} remains on its failing disk. {error.message}")
