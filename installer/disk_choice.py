"""Decides which disks are erased, and refuses every choice that could destroy data by accident. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NoReturn

from installer import filters
from installer.layout import DISK_MIN_MIB, GIB
from installer.model import VOLUME_GROUP, Disk, DiskSetup, Machine, Region
from installer.table import refuse

INCOMPLETE = "quire-incomplete"  # the system partition's name until the installation is complete
_OWN_SIGNATURES = {"vfat", "LVM2_member", "linux_raid_member"}
_VMFS_TYPES = ("aa31e02a-400f-11db-9590-000c2911d1b8", "fb")
_CEPH_TYPE_PREFIXES = ("4fbd7e29-", "45b0969e-", "cafecafe-", "30cd0809-", "5ce17fce-")  # data, journal, block, DB, WAL


def choose(setup: DiskSetup, machine: Machine, marker: str) -> list[Disk]:
    """`marker` is the partition name that these answers give their installation. Raises InvalidInput."""
    selector = "disk-setup.disk-list" if setup.names else "disk-setup.filter"

    def stop(reason: str, key: str = selector) -> NoReturn:
        refuse(key, f"{reason}\n\n{listing(machine.disks)}")

    for disk in machine.disks:
        if is_installation(disk) and any(each.name == marker for each in disk.regions):
            advice = "Remove the installation medium and reboot. To install again, set overwrite to a new value"
            stop(f'Quire is already installed on {disk.name}. {advice}, such as "installation:2".', "disk-setup")
    chosen = [disk for disk in machine.disks if _is_selected(disk, setup)]
    if len(chosen) != 1 + setup.mirror:
        found = ", ".join(disk.name for disk in chosen) or "no disk"
        stop(f"This matches {found}, but must match exactly {'two disks' if setup.mirror else 'one disk'}.")
    for disk in chosen:
        if reason := why_unusable(disk, machine):
            stop(f"{disk.name} cannot be used: {reason}.")
        if reason := _missing_permission(disk, setup.overwrite.partition(":")[0]):
            stop(reason, "disk-setup.overwrite")
    if len({disk.sector_bytes for disk in chosen}) > 1:
        stop("The disks of a mirror must have the same sector size.")
    for disk in machine.disks:
        if disk not in chosen and is_installation(disk):
            stop(f"{disk.name} already has a volume group {VOLUME_GROUP}. Select, wipe or disconnect that disk.")
    return chosen


def why_unusable(disk: Disk, machine: Machine) -> str:
    """No key of the answer file overrides these reasons."""
    if disk.obstacle:
        return disk.obstacle
    if disk.remote or any(other.name != disk.name and _is_same_device(disk, other) for other in machine.disks):
        return "it is a SAN LUN or has several paths, so other hosts may be using it"
    if protected := next(filter(None, map(_protected, disk.regions)), ""):
        return f"it holds {protected}; wipe it yourself if that data is no longer needed"
    if disk.size_mib < DISK_MIN_MIB:
        return f"it is smaller than {DISK_MIN_MIB // GIB} GiB"
    if disk.sector_bytes != 512 and not machine.uefi:
        return "a BIOS cannot boot from 4 KiB sectors; boot the installer with UEFI"
    return ""


def is_installation(disk: Disk) -> bool:
    return any(each.group == VOLUME_GROUP for each in disk.regions)


def contents(disk: Disk) -> str:
    if _is_incomplete(disk):
        return "an incomplete installation"
    found = dict.fromkeys(filter(None, map(_content, disk.regions)))
    return ", ".join(found) or ("partitions" if disk.regions else "unknown" if disk.obstacle else "empty")


def describe(disk: Disk) -> str:
    serial = f"serial {disk.udev.get('ID_SERIAL_SHORT') or 'unknown'}"
    return "  ".join(filter(None, (disk.name, f"{disk.size_mib / GIB:.1f} GiB", disk.udev.get("ID_MODEL"), serial)))


def listing(disks: Sequence[Disk]) -> str:
    return "\n".join(f"  {describe(each)}\n      Contents: {contents(each)}" for each in disks) or "No disk was found."


def _is_selected(disk: Disk, setup: DiskSetup) -> bool:
    if not setup.names:
        return filters.matches(setup.filter, disk.udev, match_all=setup.match_all)
    return any(f"/dev/{name}" in (disk.path, *disk.udev.get("DEVLINKS", "").split()) for name in setup.names)


def _missing_permission(disk: Disk, overwrite: str) -> str:
    if not disk.regions or _is_incomplete(disk) or overwrite == "any":
        return ""
    if not (is_installation(disk) and _holds_nothing_else(disk)):
        return f"{disk.name} holds data. Select another disk, or set overwrite = true to erase it."
    advice = 'To erase it and its guests, set overwrite = "installation".'
    return "" if overwrite else f"{disk.name} holds an earlier installation. {advice}"


def _holds_nothing_else(disk: Disk) -> bool:
    """An administrator may have added a data partition in the space that `hdsize` left."""
    return len(disk.regions) <= 3 and all(
        _OWN_SIGNATURES.issuperset(each.signatures) and each.group in ("", VOLUME_GROUP) for each in disk.regions
    )


def _is_incomplete(disk: Disk) -> bool:
    return any(each.name == INCOMPLETE for each in disk.regions) and _holds_nothing_else(disk)


def _is_same_device(one: Disk, other: Disk) -> bool:
    """A WWN alone is not enough: volumes of a RAID controller and some cheap SSDs share it."""
    keys = ("ID_WWN", "ID_WWN_WITH_EXTENSION", "ID_SERIAL")
    return "ID_WWN" in one.udev and all(one.udev.get(key) == other.udev.get(key) for key in keys)


def _protected(region: Region) -> str:
    kind = region.partition_type
    if "ceph_bluestore" in region.signatures or region.group.startswith("ceph") or kind.startswith(_CEPH_TYPE_PREFIXES):
        return "a Ceph OSD"
    if kind in _VMFS_TYPES or any(each.startswith("VMFS") for each in region.signatures):
        return "a VMFS datastore"
    return ""


def _content(region: Region) -> str:
    if protected := _protected(region):
        return protected
    if region.group:
        return f"{'an installation with ' if region.group == VOLUME_GROUP else ''}volume group {region.group}"
    return " ".join(region.signatures) + (f' "{region.label}"' if region.label else "")
