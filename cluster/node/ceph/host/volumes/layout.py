"""Decides which disks can hold an OSD, and plans its logical volumes. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

from cluster.ceph.disks import Disk, OsdSpec
from cluster.errors import Conflict
from cluster.host_disks import inventory
from cluster.host_disks.commands import GIB, MIB
from cluster.host_disks.inventory import Device, Facts
from cluster.message import Message
from cluster.node.ceph.host.volumes.lvm import Lvm, PhysicalVolume, group_name

EXTENT = 4 * MIB
OSD_MIN = 5 * GIB  # as in ceph-volume's inventory


@dataclass(frozen=True, slots=True)
class NewVolume:
    role: str
    disk: str
    group: str
    size: int
    is_first: bool  # on its disk, which must be empty


def describe(device: Device, facts: Facts, lvm: Lvm, boot_id: str) -> Disk:
    paths = {each.path for each in (device, *device.partitions)}
    ids = {each.osd_id for each in lvm.volumes if each.osd_id is not None and paths & set(each.details.devices)}
    size = int(device.files["size"]) * inventory.SECTOR
    attachment = f"{boot_id} {device.name} {device.files.get('diskseq', '')}"
    solid_class = "nvme" if device.name.startswith("nvme") else "ssd"
    return Disk(
        path=device.path,
        identity=f"{_hardware_id(device) or attachment} {size}",
        size=size,
        device_class=solid_class if device.files.get("queue/rotational") == "0" else "hdd",
        serial=device.udev.get("ID_SERIAL_SHORT") or device.files.get("serial", ""),
        model=device.udev.get("ID_MODEL") or device.files.get("device/model", ""),
        obstacle=_obstacle(device, facts, sorted(ids)) or (_too_small(device.path, OSD_MIN) if size < OSD_MIN else ""),
        osds=tuple(sorted(ids)),
        ceph_devices=_ceph_devices(device, facts, lvm),
    )


def holds_data(path: str, used: str) -> str:
    return Message("{device} holds data ({used}). Wipe it first.", device=path, used=used)


def plan(spec: OsdSpec, disks: Sequence[Disk], lvm: Lvm, fsid: str) -> list[NewVolume]:
    """`disks` are the present ones. The default sizes are those of Proxmox VE. Raises Conflict."""
    parts = len(spec.siblings) or 1
    share = (spec.disk.size - EXTENT) // parts
    wanted = [("block", spec.disk, share)]
    if spec.db:
        wanted.append(("db", spec.db.disk, spec.db.size or max(share // 10, GIB)))
    if spec.wal:
        wanted.append(("wal", spec.wal.disk, spec.wal.size or max(share // 100, GIB // 2)))
    if any(disk.path == spec.disk.path for _, disk, _ in wanted[1:]):
        raise Conflict(Message("{device} cannot be both the data disk and a DB or WAL disk.", device=spec.disk.path))
    if spec.disk.size < OSD_MIN * parts:
        raise Conflict(_too_small(spec.disk.path, OSD_MIN * parts))
    planned = []
    taken: dict[str, PhysicalVolume] = {}
    for role, selected, exact in wanted:
        disk, size = _present(selected, disks), exact // EXTENT * EXTENT
        shared = taken.get(disk.path) or _shared(disk, role, spec, lvm, fsid)
        if disk.obstacle and not shared:
            raise Conflict(disk.obstacle)
        target = shared or PhysicalVolume(disk.path, "", group_name(role, spec.uuid), disk.size - EXTENT)
        if size > target.free:
            raise Conflict(_too_small(disk.path, size))
        taken[disk.path] = replace(target, free=target.free - size)
        planned.append(NewVolume(role, disk.path, target.group, size, is_first=not shared))
    return planned


def _present(selected: Disk, disks: Sequence[Disk]) -> Disk:
    for disk in disks:
        if (disk.path, disk.identity) == (selected.path, selected.identity):
            return disk
    raise Conflict(
        Message(
            "{device} was removed, replaced or renamed after it was selected. Select it again.", device=selected.path
        )
    )


def _shared(disk: Disk, role: str, spec: OsdSpec, lvm: Lvm, fsid: str) -> PhysicalVolume | None:
    """The disk's volume group, if the new volume may join those in it."""
    found = next((each for each in lvm.physical if each.path == disk.path and lvm.is_ceph_disk(each)), None)
    if found is None or not (volumes := lvm.in_group(found.group)) or any(each.osd == spec.uuid for each in volumes):
        return None
    if role == "block":
        return found if all(each.osd in spec.siblings for each in volumes) else None
    return found if all(each.details.role in ("db", "wal") and each.fsid in ("", fsid) for each in volumes) else None


def _ceph_devices(device: Device, facts: Facts, lvm: Lvm) -> tuple[str, ...]:
    paths = {each.path for each in (device, *device.partitions)}
    found = tuple(each.path for each in lvm.physical if each.path in paths and lvm.holds_only_osds(each))

    def released(part: Device) -> Device:
        return replace(part, holders=()) if part.path in found else part

    empty = replace(released(device), partitions=[released(each) for each in device.partitions])
    groups = {path: group for path, group in facts.groups.items() if path not in found}
    return () if device.is_remote or inventory.obstacle(empty, replace(facts, groups=groups)) else found


def _hardware_id(device: Device) -> str:
    serial = device.udev.get("ID_SERIAL") or device.files.get("serial", "")
    return f"{serial} {device.udev.get('ID_WWN_WITH_EXTENSION') or device.udev.get('ID_WWN', '')}".strip()


def _obstacle(device: Device, facts: Facts, osds: Sequence[int]) -> str:
    path, own_id = device.path, _hardware_id(device)
    if osds:
        return Message("{device} is in use by {holder}.", device=path, holder=", ".join(f"osd.{each}" for each in osds))
    if device.is_remote or device.udev.get("DM_MULTIPATH_DEVICE_PATH") == "1":
        return Message("{device} is a SAN or multipath disk. Ceph needs local disks.", device=path)
    if reason := inventory.obstacle(device, facts):
        return reason
    if twins := [each.path for each in facts.disks if own_id and each.path != path and _hardware_id(each) == own_id]:
        return Message(
            "{device} has the same serial number as {other}, so both may be paths to one disk.",
            device=path,
            other=twins[0],
        )
    if device.files.get("ro") == "1":
        return Message("{device} is read-only.", device=path)
    return holds_data(path, used) if (used := inventory.use_of(device, facts)) else ""


def _too_small(path: str, size: int) -> str:
    return Message("{device} needs at least {size} GiB of free space.", device=path, size=f"{round(size / GIB, 1):g}")
