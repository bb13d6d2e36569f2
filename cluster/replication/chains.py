"""Chooses the ZFS streams that bring a replica up to date. Pure.

ZFS can only append snapshots to a dataset, and the replica must stay intact until the sync is committed. So unless
the changes continue the replica's current generation, they are received into a second dataset: a clone of the last
snapshot that both sides share, or else a new one.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Chain:
    """One stream for each of the guest's `snapshots`, and a last one for the new generation.

    The first starts at `base`: `#BOOKMARK`, `@SNAPSHOT` or empty. The replica will lack the `omitted` snapshots."""

    base: str
    snapshots: tuple[str, ...]
    omitted: tuple[str, ...] = ()

    @property
    def appends(self) -> bool:
        return self.base.startswith("#")


def chain(history: Mapping[str, str], bookmark: str, held: Mapping[str, str], *, may_rebuild: bool = True) -> Chain:
    """`history` has the GUIDs of the source's `@SNAPSHOT`s and `#BOOKMARK`s, oldest first, and `held` the replica's.

    `bookmark` is that of the replica's generation, if the replica has it."""
    order = [each for each in history if each.startswith("@") or each == bookmark]
    missing = [each for each in order if each != bookmark and held.get(each) != history[each]]
    if bookmark in order:
        newer = order[order.index(bookmark) + 1 :]
        older = [each for each in missing if each not in newer]
        if not older or not may_rebuild:
            return Chain(bookmark, _names(newer), _names(older))
        order.remove(bookmark)
    shared = order.index(missing[0]) if missing else len(order)
    return Chain(order[shared - 1] if shared else "", _names(order[shared:]))


def _names(snapshots: list[str]) -> tuple[str, ...]:
    return tuple(each.removeprefix("@") for each in snapshots)
