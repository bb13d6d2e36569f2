"""The sizes of the partitions and logical volumes, all in MiB. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from installer.table import refuse

GIB = 1024
EFI_MIB, ROOT_MIN_MIB, DISK_MIN_MIB = 512, 6 * GIB, 12 * GIB
_TABLE_MIB = 4  # both copies of the GPT, and the BIOS boot partition
_HEADERS_MIB = 272  # mdadm's data offset, LVM's metadata, and rounding to extents


@dataclass(frozen=True)
class Layout:
    partition: int
    root: int
    swap: int
    data: int
    metadata: int


def divide(sizes: Mapping[str, int], disk_mib: int, memory_mib: int) -> Layout:
    """`sizes` are the `lvm` keys of the answer file."""
    total = min(sizes.get("hdsize", disk_mib), disk_mib)
    if total < DISK_MIN_MIB:
        refuse("disk-setup.lvm.hdsize", f"The installation needs at least {DISK_MIN_MIB // GIB} GiB.")
    swap = sizes.get("swapsize", min(max(memory_mib, 4 * GIB), 8 * GIB, total // 8))
    if swap > total / 2:
        refuse("disk-setup.lvm.swapsize", f"Swap may take at most half of hdsize, which is {total / 2 / GIB:g} GiB.")
    if sizes.get("maxroot", ROOT_MIN_MIB) < ROOT_MIN_MIB:
        refuse("disk-setup.lvm.maxroot", f"The root volume needs at least {ROOT_MIN_MIB // GIB} GiB.")
    partition = total - EFI_MIB - _TABLE_MIB
    space = partition - _HEADERS_MIB - swap - sizes.get("minfree", min(total // 8, 16 * GIB))
    with_pool = sizes.get("maxvz") != 0
    share = min(space // 2, space // 4 + 12 * GIB) if with_pool else space
    root = min(max(share, ROOT_MIN_MIB), sizes.get("maxroot", 96 * GIB if with_pool else total))
    pool = min(space - root, sizes.get("maxvz", total))
    if pool < (GIB if with_pool else 0):
        refuse("disk-setup.lvm", "These sizes leave less than 6 GiB for the root volume or 1 GiB for local-lvm.")
    metadata = min(max(pool // 100, 64), 15 * GIB) if with_pool else 0
    return Layout(partition, root, swap, pool - 2 * metadata, metadata)  # LVM keeps a spare metadata volume


def warnings(sizes: Mapping[str, int], disk_mib: int) -> list[str]:
    if sizes.get("hdsize", 0) > disk_mib:
        return [f"disk-setup.lvm.hdsize is larger than the disk, so all of its {disk_mib / GIB:.1f} GiB are used."]
    return []
