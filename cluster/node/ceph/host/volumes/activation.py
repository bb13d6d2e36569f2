"""Prepares the start of an OSD whose disk was missing at boot, or was pulled and inserted again."""

from __future__ import annotations

from pathlib import Path

from cluster.ceph.maps import Daemon
from cluster.errors import Conflict
from cluster.message import Message
from cluster.node.ceph.host import units
from cluster.node.ceph.host.programs import run
from cluster.node.ceph.host.volumes import devices
from cluster.node.ceph.host.volumes.survey import Survey
from cluster.node.host_disks.guard import disk_lock

ACTIVATE_S = 600.0


async def restore(osd_id: int, data: Path, survey: Survey) -> None:
    """The OSD must not be running. Does nothing if it is ready to start, or is not on LVM."""
    uuids = [uuid for uuid, each in units.activated_osds().items() if each == osd_id]
    links = _device_links(data)
    if not uuids or (links and all([await devices.is_readable(each) for each in links])):
        return
    async with disk_lock():
        lvm, daemon = await survey.lvm(), Daemon("osd", str(osd_id))
        uuid = next((each.osd for each in lvm.volumes if each.osd in uuids and each.details.role == "block"), None)
        if uuid is None:
            raise Conflict(Message("The disk of {osd} is missing. Reconnect or replace it.", osd=str(daemon)))
        await units.stop_activation(osd_id, uuid)
        await units.stop(daemon)  # systemd may be about to restart it
        for mapping in devices.mappings(uuid, lvm):
            await devices.close_encryption(mapping)
            await devices.deactivate(mapping)
        await run("lvchange", "--activate", "y", *(each.details.lv_path for each in lvm.of_osd(uuid)))
        await run("ceph-volume", "lvm", "activate", "--no-systemd", str(osd_id), uuid, timeout_s=ACTIVATE_S)


def _device_links(data: Path) -> list[Path]:
    return [each for each in data.glob("block*") if each.is_symlink()]
