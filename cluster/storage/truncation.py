"""Finds data that an image's tables place beyond the end of its file. Blocking.

QEMU reads it as zeros, and `qemu-img check` misses a file that ends inside its last cluster.
"""

from __future__ import annotations

import os
import struct
from dataclasses import dataclass

from cluster.storage.headers import SECTOR

_QCOW2 = struct.Struct(">4xI12xIQ4xIQ24xQ")  # version, cluster bits, disk size, L1 entries, L1 offset, features
_SNAPSHOT = struct.Struct(">QIHH20xI")  # L1 offset, L1 entries, and the lengths of ID, name and extra data
_VMDK = struct.Struct("<4s8xQQ16xI8xQ13xH")  # magic, capacity, grain size, table entries, directory, compression
_OFFSET, _COMPRESSED, _ZERO, _SUBCLUSTERS = (1 << 56) - SECTOR, 1 << 62, 1, 1 << 4
_DIRECTORY_ENTRIES_MAX, _GRAIN_TABLE_ENTRIES_MAX = 4 << 20, 512


@dataclass(frozen=True, slots=True)
class Region:
    """An image in an open file, which may be an archive."""

    descriptor: int
    offset: int
    length: int

    def read(self, at: int, size: int) -> bytes:
        found = os.pread(self.descriptor, min(size, self.length - at), self.offset + at) if at < self.length else b""
        return found.ljust(size, b"\0")

    def numbers(self, at: int, count: int, kind: str) -> tuple[int, ...]:
        layout = struct.Struct(f"{kind[0]}{count}{kind[1]}")
        return layout.unpack(self.read(at, layout.size))


def qcow2_lacks_data(image: Region, last_tables: int = 0, snapshot: tuple[int, int] | None = None) -> bool:
    """`last_tables` limits the search to so many L2 tables, for a file that was written in the order of the disk.

    `snapshot` is the offset and length of an L1 table to search instead of the active one."""
    version, bits, size, count, l1_at, features = _QCOW2.unpack(image.read(0, _QCOW2.size))
    l1_at, count = snapshot or (l1_at, count)
    if not 9 <= bits <= 21 or (version >= 3 and features & _SUBCLUSTERS):  # a cluster may then be partial
        return False
    l1 = image.numbers(l1_at, min(count, _DIRECTORY_ENTRIES_MAX), ">Q")
    tables = {entry & _OFFSET: number for number, entry in enumerate(l1) if entry & _OFFSET}
    cluster, entries, offset_bits = 1 << bits, 1 << (bits - 3), 70 - bits
    for at in sorted(tables)[-last_tables:]:
        if at + cluster > image.length:
            return True
        for number, entry in enumerate(image.numbers(at, entries, ">Q"), tables[at] * entries):
            if entry & _COMPRESSED:  # its last sector may be partial
                more_sectors, start = divmod(entry % _COMPRESSED, 1 << offset_bits)
                if (start // SECTOR + more_sectors) * SECTOR >= image.length:
                    return True
            elif (
                entry and not entry & _ZERO and (entry & _OFFSET) + min(cluster, size - number * cluster) > image.length
            ):
                return True
    return False


def qcow2_lacks_snapshots(image: Region) -> bool:
    """For an image that QEMU can open, which bounds the number of snapshots."""
    count, at = struct.unpack(">IQ", image.read(60, 12))
    for _ in range(count):
        l1_at, entries, *lengths = _SNAPSHOT.unpack(image.read(at, _SNAPSHOT.size))
        at += _SNAPSHOT.size + sum(lengths)
        if max(at, l1_at + 8 * entries) > image.length or qcow2_lacks_data(image, snapshot=(l1_at, entries)):
            return True
        at += -at % 8
    return False


def vmdk_lacks_data(image: Region) -> bool:
    """For a sparse extent. Compressed grains have a checksum, which QEMU verifies."""
    magic, capacity, grain, entries, directory, compression = _VMDK.unpack(image.read(0, _VMDK.size))
    if magic != b"KDMV" or compression or not grain or not 0 < entries <= _GRAIN_TABLE_ENTRIES_MAX:
        return False
    count, sectors = min(-(-capacity // (grain * entries)), _DIRECTORY_ENTRIES_MAX), image.length // SECTOR
    tables = {at: number for number, at in enumerate(image.numbers(directory * SECTOR, count, "<I")) if at}
    return any(at >= sectors for at in tables) or any(
        start > 1 and start + min(grain, capacity - number * grain) > sectors  # 1 marks a grain of zeros
        for at, table in tables.items()
        for number, start in enumerate(image.numbers(at * SECTOR, entries, "<I"), table * entries)
    )
