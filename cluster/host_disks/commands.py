"""The commands that erase a disk, or create a ZFS pool, a thin pool or a file system on empty ones. Pure."""

from __future__ import annotations

import re
from collections.abc import Sequence

from cluster.errors import wrong_field
from cluster.message import Message

Command = tuple[str, ...]
MIB, GIB = 1 << 20, 1 << 30
METADATA_MAX = 15 * GIB + 800 * MIB  # dm-thin's limit
DISKS_MIN = {"single": 1, "mirror": 2, "raid10": 4, "raidz": 3, "raidz2": 4, "raidz3": 5}
_RESERVED_BY_ZFS = re.compile(r"(?:mirror|raidz|draid|spare).*|log|c[0-9].*")


def zfs_pool(name: str, devices: Sequence[str], level: str, ashift: int, compression: str) -> list[Command]:
    """Without `-f`, ZFS refuses disks that it finds in use or that differ in size. Raises InvalidInput."""
    count = len(devices)
    if _RESERVED_BY_ZFS.fullmatch(name):
        raise wrong_field("name", Message("is reserved by ZFS"))
    if level == "single" and count != 1:
        raise wrong_field("devices", Message("must be exactly one disk for this RAID level"))
    if count < DISKS_MIN[level]:
        raise wrong_field(
            "devices", Message("must be at least {count} disks for this RAID level", count=DISKS_MIN[level])
        )
    if level == "raid10" and count % 2:
        raise wrong_field("devices", Message("must be an even number of disks for RAID10"))
    if level == "raid10":
        layout = [word for first in range(0, count, 2) for word in ("mirror", *devices[first : first + 2])]
    else:
        layout = [*([] if level == "single" else [level]), *devices]
    return [("zpool", "create", "-o", f"ashift={ashift}", "-O", f"compression={compression}", name, *layout)]


def thin_pool(name: str, device: str, size: int) -> list[Command]:
    """The metadata gets 1 % of the disk, and at least 1 GiB unless the disk is tiny."""
    metadata = min(max(size // 100, min(GIB, size // 32), 4 * MIB), METADATA_MAX) // MIB
    pool = ("--type", "thin-pool", "--zero", "y", "--extents", "100%FREE", "--poolmetadatasize", f"{metadata}m")
    return [("wipefs", "--all", device), ("vgcreate", name, device), ("lvcreate", "--yes", *pool, "--name", name, name)]


def file_system(partition: str, kind: str, uuid: str) -> Command:
    """The new partition may begin where an old one did."""
    return (
        ("mkfs.xfs", "-f", "-m", f"uuid={uuid}", partition)
        if kind == "xfs"
        else ("mkfs.ext4", "-F", "-U", uuid, partition)
    )


def first_partition(device: str) -> str:
    return f"{device}p1" if device[-1].isdecimal() else f"{device}1"


def mount_unit(name: str, path: str, kind: str, uuid: str) -> str:
    return (
        f"[Unit]\nDescription=Quire: storage {name}\n\n"
        f"[Mount]\nWhat=/dev/disk/by-uuid/{uuid}\nWhere={path}\nType={kind}\nOptions=defaults,nofail\n\n"
        "[Install]\nWantedBy=multi-user.target\n"
    )


def wipe(device: str, partitions: Sequence[str]) -> list[Command]:
    """Signatures only. wipefs refuses a device that the kernel has in use."""
    return [("wipefs", "--all", each) for each in (*partitions, device)]
