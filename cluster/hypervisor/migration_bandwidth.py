"""Divides a migration's bandwidth limit among its streams, because QEMU limits each one separately. Pure."""

from __future__ import annotations

from collections.abc import Sequence

MIB = 1 << 20
BUSY_WEIGHT = 16  # of a stream with a backlog, against 1 for the others


def initial_mib_s(limit: int, disks: int) -> int:
    """For libvirt, which applies one value to the memory and to each disk. 0 if the limit is too low for that."""
    return limit // (disks + 1) // MIB


def shares(limit: int, busy: Sequence[bool]) -> list[int]:
    """Bytes per second for each stream. Together they never exceed the limit."""
    weights = [BUSY_WEIGHT if each else 1 for each in busy]
    return [limit * weight // sum(weights) for weight in weights]
