"""Decides which disks are erased, and refuses every choice that could destroy data by accident. Pure."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import NoReturn

from cluster.errors import InvalidInput
from installer import filters, values
from installer.layout import DISK_MIN_MIB, GIB
from installer.model import BLUESTORE, VOLUME_GROUP, Disk, DiskSetup, Machine, Region
from installer.table import refuse

INCOMPLETE, COMPLETE = "quire-incomplete", "quire-system"  # the names of the system partition
_VALID_DAYS_MAX = 31  # a join token's longest lifetime, and a day for a hardware clock in local time
_MEMBERS = {"LVM2_member", "linux_raid_member"}
_OWN_SIGNATURES = {"vfat", *_MEMBERS}
_VMFS_TYPES = ("aa31e02a-400f-11db-9590-000c2911d1b8", "fb")
_CEPH_TYPE_PREFIXES = ("4fbd7e29-", "45b0969e-", "cafecafe-", "30cd0809-", "5ce17fce-")  # data, journal, block, DB, WAL
_CEPH_GROUP = re.compile(r"ceph-([a-z]+-)*[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")  # as ceph-volume names it


class AlreadyInstalled(InvalidInput):
    """The server has an installation from this image, which the answers do not name."""


def choose(setup: DiskSetup, machine: Machine) -> list[Disk]:
    """Raises InvalidInput."""
    selector = "disk-setup.disk-list" if setup.names else "disk-setup.filter"

    def stop(reason: str, key: str = selector) -> NoReturn:
        refuse(key, f"{reason}\n\n{listing(machine.disks)}")

    chosen = [disk for disk in machine.disks if _is_selected(disk, setup)]
    for disk in machine.disks:
        uuid = installation_uuid(disk)
        if uuid and uuid not in setup.overwrite_uuids and (disk in chosen or _has_group(disk)):
            raise AlreadyInstalled(
                f"disk-setup.overwrite-uuid: Quire is already installed on {disk.name}. Remove the installation medium "
                f'and reboot. To erase that installation and its guests, set this key to "{uuid}".'
                f"\n\n{listing(machine.disks)}"
            )
    if len(chosen) != 1 + setup.mirror:
        found = ", ".join(disk.name for disk in chosen) or "no disk"
        stop(f"This matches {found}, but must match exactly {'two disks' if setup.mirror else 'one disk'}.")
    for disk in chosen:
        if reason := why_unusable(disk, machine):
            stop(f"{disk.name} cannot be used: {reason}.")
        if not disk.regions or _is_incomplete(disk):
            continue
        if reason := _missing_permission(disk, setup):
            stop(reason, "disk-setup.overwrite")
        if reason := _why_expired(setup.overwrite_until_s, machine.time_s):
            stop(
                f"{reason} The server's clock shows {values.moment_text(machine.time_s)}.", "disk-setup.overwrite-until"
            )
    if len({disk.sector_bytes for disk in chosen}) > 1:
        stop("The disks of a mirror must have the same sector size.")
    for disk in machine.disks:
        if disk not in chosen and (reason := _conflict(disk)):
            stop(reason)
    return chosen


def warnings(disks: Sequence[Disk]) -> list[str]:
    """A locked disk or the standby path of a SAN LUN is never readable, and must not prevent the installation."""
    return [
        f"{disk.name} cannot be read. If it has a volume group {VOLUME_GROUP}, disconnect it before the first boot."
        for disk in disks
        if any(each.error for each in disk.regions)
    ]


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


def installation_uuid(disk: Disk) -> str:
    """Empty unless the disk holds a complete installation from this image."""
    return next((each.uuid for each in disk.regions if each.name == COMPLETE), "")


def contents(disk: Disk) -> str:
    if _is_incomplete(disk):
        return "an incomplete installation"
    found = dict.fromkeys(filter(None, map(_content, disk.regions)))
    return ", ".join(found) or ("partitions" if disk.regions else "unknown" if disk.obstacle else "empty")


def describe(disk: Disk) -> str:
    numbers = dict.fromkeys(filter(None, map(disk.udev.get, ("ID_SERIAL_SHORT", "ID_SCSI_SERIAL"))))
    serial = f"serial {' or '.join(numbers) or 'unknown'}"
    return "  ".join(filter(None, (disk.name, f"{disk.size_mib / GIB:.1f} GiB", disk.udev.get("ID_MODEL"), serial)))


def listing(disks: Sequence[Disk]) -> str:
    return "\n".join(f"  {describe(each)}\n      Contents: {contents(each)}" for each in disks) or "No disk was found."


def _is_selected(disk: Disk, setup: DiskSetup) -> bool:
    if not setup.names:
        return filters.matches(setup.filter, disk.udev, match_all=setup.match_all)
    return any(f"/dev/{name}" in (disk.path, *disk.udev.get("DEVLINKS", "").split()) for name in setup.names)


def _has_group(disk: Disk) -> bool:
    """One that LVM would find at the next boot."""
    return any(each.group == VOLUME_GROUP and not each.hidden for each in disk.regions)


def _conflict(other: Disk) -> str:
    """Two volume groups with one name would prevent the boot."""
    if _has_group(other):
        advice = "which may hold guest disks. Disconnect that disk, or rename the group with vgrename."
        return f"{other.name} already has a volume group {VOLUME_GROUP}, {advice}"
    for each in other.regions:
        if each.error and not each.hidden and (each.name == COMPLETE or _MEMBERS.intersection(each.signatures)):
            advice = f"but cannot be read ({each.error}). Disconnect that disk."
            return f"{other.name} may have a volume group {VOLUME_GROUP}, {advice}"
    return ""


def _missing_permission(disk: Disk, setup: DiskSetup) -> str:
    is_named = installation_uuid(disk) in setup.overwrite_uuids
    if setup.overwrite or (is_named and _has_group(disk) and _holds_nothing_else(disk)):
        return ""
    return f"{disk.name} holds data. Select another disk, or set overwrite = true to erase it."


def _why_expired(until_s: float | None, now_s: float) -> str:
    """A clock that was reset to the past must not revive an old file."""
    if until_s is not None and until_s < now_s:
        return "The permission to erase has expired. Create a new answer file."
    if until_s is not None and until_s > now_s + _VALID_DAYS_MAX * 86400:
        return f"This is more than {_VALID_DAYS_MAX} days ahead. Correct this key or the clock."
    return ""


def _holds_nothing_else(disk: Disk) -> bool:
    """An administrator may have added a data partition in the space that `hdsize` left."""
    return len(disk.regions) <= 3 and all(
        _OWN_SIGNATURES.issuperset(each.signatures) and each.group in ("", VOLUME_GROUP) and not each.hidden
        for each in disk.regions
    )


def _is_incomplete(disk: Disk) -> bool:
    return any(each.name == INCOMPLETE for each in disk.regions) and _holds_nothing_else(disk)


def _is_same_device(one: Disk, other: Disk) -> bool:
    """A WWN alone is not enough: volumes of a RAID controller and some cheap SSDs share it."""
    keys = ("ID_WWN", "ID_WWN_WITH_EXTENSION", "ID_SERIAL")
    return "ID_WWN" in one.udev and all(one.udev.get(key) == other.udev.get(key) for key in keys)


def _protected(region: Region) -> str:
    kind = region.partition_type
    on_lvm = _CEPH_GROUP.fullmatch(region.group) or any(each.startswith("ceph.") for each in region.volume_tags)
    if BLUESTORE in region.signatures or on_lvm or kind.startswith(_CEPH_TYPE_PREFIXES):
        return "a Ceph OSD"
    if kind in _VMFS_TYPES or any(each.startswith("VMFS") for each in region.signatures):
        return "a VMFS datastore"
    return ""


def _content(region: Region) -> str:
    if protected := _protected(region):
        return protected
    if region.group:
        return f"{'an installation with ' if region.group == VOLUME_GROUP else ''}volume group {region.group}"
    if region.error and not region.signatures:
        return "unreadable data"
    return " ".join(region.signatures) + (f' "{region.label}"' if region.label else "")
