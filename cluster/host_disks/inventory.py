"""Lists a node's disks and what each is used for, from facts that `facts.py` has collected. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from cluster.control.disk_requests import HostDisk, Smart
from cluster.host_disks.smart import remaining_life
from cluster.message import Message

DISK_NAME = re.compile(r"(?:[shv]|xv)d[a-z]+|nvme\d+n\d+|mmcblk\d+")
SECTOR = 512
GUEST_SIGNATURE = "quire_guest_disk"  # udev reports it in place of the content; see `isolation/`
_PARTITION_TYPES = {
    "21686148-6449-6e6f-744e-656564454649": "BIOS boot",
    "c12a7328-f81f-11d2-ba4b-00a0c93ec93b": "EFI",
    "6a945a3b-1dd2-11b2-99a6-080020736631": "ZFS reserved",
}
_SIGNATURES = {"zfs_member": "ZFS", "LVM2_member": "LVM", GUEST_SIGNATURE: "guest"}


@dataclass(frozen=True, slots=True)
class Device:
    """`files` are from its directory in sysfs, and `udev` has its properties. `holders` are stacked on it."""

    name: str
    files: Mapping[str, str]
    udev: Mapping[str, str] = field(default_factory=dict)
    holders: Sequence[str] = ()
    partitions: Sequence[Device] = ()
    is_remote: bool = False  # attached by iSCSI, Fibre Channel or NVMe over Fabrics

    @property
    def path(self) -> str:
        return f"/dev/{self.name}"


@dataclass(frozen=True, slots=True)
class Facts:
    """All by device path: the volume group of each physical volume, the pool of each ZFS device, the mount point, the
    partition type and signature, the guest that has the device as a disk, the Ceph OSDs on it, and any other user."""

    disks: Sequence[Device]
    groups: Mapping[str, str] = field(default_factory=dict)
    pools: Mapping[str, str] = field(default_factory=dict)
    mounts: Mapping[str, str] = field(default_factory=dict)
    types: Mapping[str, tuple[str, str]] = field(default_factory=dict)
    guests: Mapping[str, int] = field(default_factory=dict)
    osds: Mapping[str, Sequence[int]] = field(default_factory=dict)
    users: Mapping[str, str] = field(default_factory=dict)


def udev_properties(text: str) -> dict[str, str]:
    """From udev's database, or from `udevadm info`."""
    links = " ".join(f"/dev/{each}" for each in re.findall(r"(?m)^S: ?(.*)$", text))
    return {"DEVLINKS": links} | dict(re.findall(r"(?m)^E: ?(\w+)=(.*)$", text))


def zfs_members(listing: str) -> dict[str, str]:
    """The pool of each device, from `zpool list -HPLv`."""
    found, pool = {}, ""
    for fields in (line.split("\t") for line in listing.splitlines()):
        if fields[0] and len(fields) > 1 and fields[1] != "-":
            pool = fields[0]
        elif len(fields) > 1 and fields[1].startswith("/dev/"):
            found[fields[1]] = pool
    return found


def osds_by_device(volumes: Sequence[Mapping[str, str]]) -> dict[str, list[int]]:
    """From the rows of `lvs -o devices,lv_name,lv_tags`."""
    found: dict[str, list[int]] = {}
    for row in volumes:
        osd = re.search(r"ceph\.osd_id=(\d+)", row["lv_tags"])
        if osd and row["lv_name"].startswith(("osd-block-", "osd-data-")):
            found.setdefault(row["devices"].partition("(")[0], []).append(int(osd[1]))
    return found


def rows(facts: Facts, smart: Mapping[str, Smart], *, with_partitions: bool = False) -> Iterator[HostDisk]:
    """`smart` is by device path."""
    for disk in facts.disks:
        yield (row := _row(disk, facts, smart.get(disk.path, {"health": "UNKNOWN"})))
        for each in disk.partitions if with_partitions else ():
            part: HostDisk = {
                "devpath": each.path,
                "parent": disk.path,
                "type": "partition",
                "size": _size(each),
                "gpt": row["gpt"],
                "osdid": next(iter(osds := _osds([each], facts)), -1),
                "osdid-list": osds or None,
            }
            part["used"] = _use(each, facts) or "partition"
            yield part | ({"mounted": 1} if each.path in facts.mounts else {})


def obstacle(disk: Device, facts: Facts) -> str:
    """What uses the disk now, so that it may not be erased; empty if it holds at most old data."""
    for each in (disk, *disk.partitions):
        if place := facts.mounts.get(each.path):
            return Message("{device} is mounted at {place}.", device=each.path, place=place)
        if pool := facts.pools.get(each.path):
            return Message("{device} belongs to the ZFS pool {pool}.", device=each.path, pool=pool)
        if group := facts.groups.get(each.path):
            return Message("{device} belongs to the volume group {group}.", device=each.path, group=group)
        if guest_id := facts.guests.get(each.path):
            return Message("{device} is a disk of guest {guest_id}.", device=each.path, guest_id=guest_id)
        if holder := next(iter(each.holders), facts.users.get(each.path)):
            return Message("{device} is in use by {holder}.", device=each.path, holder=holder)
    return ""


def use_of(disk: Device, facts: Facts) -> str:
    """Empty for a disk that holds nothing, or only an empty partition table."""
    uses = [_use(each, facts) for each in disk.partitions]
    telling = (each for each in uses if each and each not in _PARTITION_TYPES.values())
    return _use(disk, facts) or next(telling, "partitions" if uses else "")


def stable_path(disk: Device) -> str:
    """A name that survives a reboot, if the disk has one."""
    links = sorted(each for each in disk.udev.get("DEVLINKS", "").split() if each.startswith("/dev/disk/by-id/"))
    return next((each for each in links if re.search(r"/(ata|scsi|nvme|virtio|usb|mmc)-(?!eui)", each)), disk.path)


def _row(disk: Device, facts: Facts, smart: Smart) -> HostDisk:
    rpm, kind = int(disk.udev.get("ID_ATA_ROTATION_RATE_RPM", -1)), "unknown"
    if disk.files.get("queue/rotational") == "0":
        rpm, kind = 0, "nvme" if disk.name.startswith("nvme") else "ssd"
    elif rpm >= 0 or disk.udev.get("ID_BUS") == "usb":
        kind = "hdd" if rpm >= 0 else "usb"
    life = remaining_life(smart) if kind != "hdd" else None
    row: HostDisk = {
        "devpath": disk.path,
        "size": _size(disk),
        "type": kind,
        "gpt": int(disk.udev.get("ID_PART_TABLE_TYPE") == "gpt"),
        "vendor": disk.files.get("device/vendor") or "unknown",
        "model": disk.udev.get("ID_MODEL") or disk.files.get("device/model") or "unknown",
        "serial": disk.udev.get("ID_SERIAL_SHORT") or disk.files.get("serial") or "unknown",
        "wwn": disk.udev.get("ID_WWN", "unknown"),
        "rpm": rpm,
        "health": smart["health"],
        "wearout": "N/A" if life is None else life,
        "osdid": next(iter(osds := _osds([disk, *disk.partitions], facts)), -1),
        "osdid-list": osds or None,
    }
    if used := use_of(disk, facts):
        row["used"] = used
    if disk.path in facts.mounts:
        row["mounted"] = 1
    if stable_path(disk) != disk.path:
        row["by_id_link"] = stable_path(disk)
    if reason := obstacle(disk, facts):
        row["in_use"] = reason
    return row


def _use(device: Device, facts: Facts) -> str:
    kind, signature = facts.types.get(device.path, ("", ""))
    if device.path in facts.groups or device.path in facts.pools:
        return "LVM" if device.path in facts.groups else "ZFS"
    if named := _PARTITION_TYPES.get(kind) or _SIGNATURES.get(signature, signature):
        return named
    if device.path in facts.mounts or device.path in facts.guests:
        return "mounted" if device.path in facts.mounts else "guest"
    return "Device Mapper" if device.holders else "in use" if device.path in facts.users else ""


def _osds(devices: Sequence[Device], facts: Facts) -> list[int]:
    mounted = (re.fullmatch(r"/var/lib/ceph/osd/ceph-(\d+)", facts.mounts.get(each.path, "")) for each in devices)
    return [
        *(osd for each in devices for osd in facts.osds.get(each.path, ())),
        *(int(each[1]) for each in mounted if each),
    ]


def _size(device: Device) -> int:
    return int(device.files.get("size", 0)) * SECTOR
