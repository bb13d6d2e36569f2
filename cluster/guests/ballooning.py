"""Automatic ballooning: how much memory each VM should keep, given the host's memory use. Pure.

See docs/decisions/guests.md.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

MIB = 1 << 20
TOLERANCE = 0.01  # of the host's memory: within it, the host counts as on target
DEFAULT_SHARES = 1000
# In one round a VM changes by at most this part of its memory, which gives the guest time to swap or drop caches.
STEP, LEAST_STEP = 0.05, 100 * MIB


@dataclass(frozen=True, slots=True)
class Balloon:
    """Sizes are the memory that the guest has, in bytes. Without shares, the VM is held at its floor."""

    guest_id: int
    size: int
    floor: int
    maximum: int
    shares: int


def balloon_of(guest_id: int, values: Mapping[str, str], size: int, maximum: int) -> Balloon:
    floor, shares = values.get("balloon", ""), values.get("shares", "")
    floor_bytes = int(floor) * MIB if floor.isdecimal() else 0
    return Balloon(
        guest_id=guest_id,
        size=size,
        floor=min(floor_bytes or maximum, maximum),
        maximum=maximum,
        shares=int(shares) if shares.isdecimal() else DEFAULT_SHARES,
    )


def next_sizes(
    balloons: Sequence[Balloon], host_total: int, host_available: int, target_use: float = 0.8
) -> dict[int, int]:
    """The new size of each VM that should change in this round."""
    spare = host_available - round(host_total * (1 - target_use))
    if abs(spare) <= host_total * TOLERANCE:
        spare = 0
    automatic = [each for each in balloons if each.shares]
    fair = _fair_sizes(automatic, sum(each.size - each.floor for each in automatic) + spare)
    sizes = {}
    for each in balloons:
        if not each.shares:
            wanted = each.floor
        elif spare < 0:
            wanted = min(each.size, fair[each.guest_id])
        else:
            wanted = max(each.size, fair[each.guest_id]) if spare else each.size
        step = max(round(each.maximum * STEP), LEAST_STEP)
        size = max(min(wanted, each.size + step), each.size - step, each.floor)
        if size != each.size:
            sizes[each.guest_id] = size
    return sizes


def _fair_sizes(balloons: Sequence[Balloon], pool: int) -> dict[int, int]:
    """Divide the memory above the floors by shares. What a VM cannot use goes to the others."""
    pool, shares = max(pool, 0), sum(each.shares for each in balloons)
    sizes = {}
    for each in sorted(balloons, key=lambda each: (each.maximum - each.floor) / each.shares):
        extra = min(pool * each.shares // shares // MIB * MIB, each.maximum - each.floor)
        sizes[each.guest_id] = each.floor + extra
        pool, shares = pool - extra, shares - each.shares
    return sizes
