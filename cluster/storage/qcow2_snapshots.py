"""Measures the internal snapshots of a qcow2 image from its tables, because qemu-img does not report their sizes.

The image is only read. A VM may write to it meanwhile, so the result is an estimate.
"""

from __future__ import annotations

import struct
import time
from collections.abc import Iterator, Sequence
from itertools import zip_longest
from pathlib import Path
from typing import BinaryIO

DEADLINE_S = 15.0
ENTRIES_MAX = 1 << 22  # of all L1 tables together
_HEADER = struct.Struct(">4sI12xI12xIQ12xIQQ")
_SNAPSHOT = struct.Struct(">QIHH20xI")
_OFFSET = 0x00FF_FFFF_FFFF_FE00
_EXTENDED_L2 = 1 << 4


def exclusive_sizes(path: Path) -> dict[str, int]:
    """The bytes of data that only each snapshot refers to. Empty if the tables are damaged, or too slow to read."""
    with path.open("rb") as file:
        try:
            return _measure(file, time.monotonic() + DEADLINE_S)
        except (struct.error, ValueError, OverflowError):
            return {}


def _measure(file: BinaryIO, deadline_s: float) -> dict[str, int]:
    magic, version, bits, l1_size, l1_at, count, snapshots_at, features = _HEADER.unpack(file.read(_HEADER.size))
    if magic != b"QFI\xfb" or not 9 <= bits <= 21 or count > 1 << 16:
        return {}
    states = [("", l1_at, l1_size), *_snapshots(file, snapshots_at, count)]
    if sum(size for _, _, size in states) > ENTRIES_MAX:
        return {}
    step = 2 if version >= 3 and features & _EXTENDED_L2 else 1  # every second word is then a bitmap
    clusters = [0] * len(states)
    # A cluster is shared only at the same guest address, so each L2 table's range can be compared by itself.
    for entries in zip_longest(*(_table(file, at, size) for _, at, size in states), fillvalue=0):
        tables = [each & _OFFSET for each in entries]
        if len(set(tables)) == 1:
            continue
        if time.monotonic() > deadline_s:
            return {}
        used = {at: {each & _OFFSET for each in _table(file, at, 1 << bits - 3)[::step]} for at in set(tables) - {0}}
        seen, shared = set[int](), {0}
        for each in used.values():
            shared |= seen & each
            seen |= each
        for number, at in enumerate(tables):
            if at and tables.count(at) == 1:
                clusters[number] += len(used[at] - shared)
    return {name: own << bits for (name, _, _), own in zip(states[1:], clusters[1:], strict=True)}


def _snapshots(file: BinaryIO, at: int, count: int) -> Iterator[tuple[str, int, int]]:
    """The name of each, and the offset and size of its L1 table."""
    for _ in range(count):
        file.seek(at)
        l1_at, l1_size, id_size, name_size, extra_size = _SNAPSHOT.unpack(file.read(_SNAPSHOT.size))
        file.seek(extra_size + id_size, 1)
        name = file.read(name_size).decode(errors="replace")
        at = (file.tell() + 7) & ~7
        yield name, l1_at, l1_size


def _table(file: BinaryIO, at: int, size: int) -> Sequence[int]:
    file.seek(at)
    return struct.unpack(f">{size}Q", file.read(8 * size))
