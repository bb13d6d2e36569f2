"""The host's memory. This is its only reader, so that every decision counts the ZFS cache in the same way."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

import psutil

ARC_STATS = Path("/proc/spl/kstat/zfs/arcstats")


@dataclass(frozen=True, slots=True)
class Arc:
    """ZFS's cache, in bytes. Under memory pressure it shrinks to `minimum`."""

    size: int
    minimum: int
    maximum: int


@dataclass(frozen=True, slots=True)
class HostMemory:
    """In bytes. `available` includes the caches that the host would release for a guest. `arc` is None without ZFS."""

    total: int
    free: int
    available: int
    arc: Arc | None


def read_memory() -> HostMemory:
    """The kernel's estimate of available memory includes the page cache, but not the ARC."""
    memory, arc = psutil.virtual_memory(), _read_arc()
    reclaimable = max(arc.size - arc.minimum, 0) if arc else 0
    return HostMemory(memory.total, memory.free, min(memory.available + reclaimable, memory.total), arc)


def _read_arc() -> Arc | None:
    try:
        rows = map(bytes.split, ARC_STATS.read_bytes().splitlines())
        values = {row[0]: row[2] for row in rows if len(row) == 3}  # name, type, value
        return Arc(int(values[b"size"]), int(values[b"c_min"]), int(values[b"c_max"]))
    except (OSError, KeyError, ValueError):
        return None
