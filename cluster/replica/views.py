"""Combines group and quorum notifications into one view.

They arrive separately and in either order. A view is settled, and reliable, only while both name the same ring. The
member list is taken as reported, never derived from joins and leaves.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from cluster.model import Member, Quorum, RingId


@dataclass(frozen=True, slots=True)
class View:
    """`members` are the nodes in the config group and `nodes` those in the ring, both sorted.

    `ring` is the newest one reported. Unless the view is `settled`, the other fields may describe different rings.
    """

    ring: RingId | None = None
    members: tuple[int, ...] = ()
    nodes: tuple[int, ...] = ()
    quorum: Quorum | None = None
    settled: bool = False

    @property
    def quorate(self) -> bool:
        return self.settled and self.quorum is not None and self.quorum.quorate


class Membership:
    """Each method takes one notification and returns the resulting view. Those of an earlier ring are ignored."""

    def __init__(self) -> None:
        self.view = View()
        self._group_ring: RingId | None = None
        self._quorum_ring: RingId | None = None

    def group_changed(self, ring: RingId, members: Iterable[Member]) -> View:
        if _is_stale(ring, self._group_ring):
            return self.view
        self._group_ring = ring
        node_ids = tuple(sorted({member.node_id for member in members}))
        return self._update(node_ids, self.view.nodes, self.view.quorum)

    def quorum_changed(self, ring: RingId, nodes: Iterable[int], quorum: Quorum) -> View:
        if _is_stale(ring, self._quorum_ring):
            return self.view
        self._quorum_ring = ring
        return self._update(self.view.members, tuple(sorted(set(nodes))), quorum)

    def engine_lost(self) -> View:
        """Reset the view. A restarted engine may reuse ring numbers."""
        self._group_ring = self._quorum_ring = None
        self.view = View()
        return self.view

    def _update(self, members: tuple[int, ...], nodes: tuple[int, ...], quorum: Quorum | None) -> View:
        rings = [ring for ring in (self._group_ring, self._quorum_ring) if ring is not None]
        settled = self._group_ring == self._quorum_ring
        self.view = View(max(rings), members, nodes, quorum, settled)
        return self.view


def _is_stale(ring: RingId, known: RingId | None) -> bool:
    return known is not None and ring.sequence < known.sequence
