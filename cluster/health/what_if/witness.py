"""Predicts which partition gets the QDevice's vote, as corosync-qnetd documents it.

Both algorithms choose the largest partition, and among equals the one with the tie breaker. The store's majority does
not count this vote (docs/decisions/replica.md).
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Witness:
    """`algorithm` is ffsplit or lms; `tie_breaker` is lowest, highest or a node id."""

    host: str = ""
    algorithm: str = "ffsplit"
    tie_breaker: str = "lowest"


def favoured(sides: Sequence[Collection[int]], witness: Witness) -> int | None:
    """The index of the partition that gets the vote, if any."""
    largest = max(map(len, sides), default=0)
    tied = [index for index, side in enumerate(sides) if side and len(side) == largest]
    if len(tied) < 2:
        return tied[0] if tied else None
    return next((index for index in tied if _tie_breaker(sides, witness) in sides[index]), _first(sides, tied))


def _tie_breaker(sides: Sequence[Collection[int]], witness: Witness) -> int:
    everyone = [node_id for side in sides for node_id in side]
    if witness.tie_breaker in ("lowest", "highest"):
        return (min if witness.tie_breaker == "lowest" else max)(everyone)
    return int(witness.tie_breaker) if witness.tie_breaker.isdecimal() else min(everyone)


def _first(sides: Sequence[Collection[int]], tied: list[int]) -> int:
    """The fallback when the tie breaker is in none of the largest partitions."""
    return min(tied, key=lambda index: min(sides[index]))
