"""Decides when this node withdraws from corosync, and when it rejoins.

A withdrawal looks like a stopped corosync to everything else, so a wrong decision can only cost availability.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache

from cluster.formats.key_values import before_comment, read_key_values
from cluster.formats.sections import is_true
from cluster.membership.partitions.choice import Pair, choose, cut_from
from cluster.membership.partitions.connectivity import Connectivity
from cluster.membership.partitions.reports import Report

OPTION = "partition-healing"
SETTLE_TICKS = 4  # how long a choice must hold before a node acts on it
HOLD_TICKS, HOLD_TICKS_MAX = 120, 2400  # how long the links must work before a node rejoins
UNHELPFUL_TICKS = 80  # how long the chosen majority may stay read-only before a withdrawal is undone


@lru_cache(maxsize=1)  # called at every tick
def is_enabled(datacenter_cfg: bytes) -> bool:
    return is_true(before_comment(read_key_values(datacenter_cfg).values.get(OPTION, "1")))


def tick_s(membership_change_s: float) -> float:
    """A node must withdraw before corosync has finished its first membership change, or HA leases expire."""
    return max(0.2, membership_change_s / 28)


def broken_links(reports: Sequence[Report]) -> frozenset[Pair]:
    """(receiver, sender) pairs among the nodes of these reports."""
    running = {each.node_id for each in reports}
    return frozenset((each.node_id, peer) for each in reports for peer in each.unheard & running)


def _majority(reports: Sequence[Report], broken: frozenset[Pair], needed_votes: int) -> frozenset[int]:
    """Prefers the nodes that have the current configuration, and among them those that have not withdrawn."""
    version = max((each.standing.config_version for each in reports), default=0)
    stable = [each for each in reports if each.standing.is_stable]
    current = [each for each in stable if each.standing.config_version in (0, version)]
    for candidates in ([each for each in current if not each.is_withdrawn], current, stable):
        if majority := choose({each.node_id: each.standing for each in candidates}, broken, needed_votes):
            return majority
    return frozenset()


class Withdrawal:
    def __init__(self, links: Connectivity, *, is_active: bool = False) -> None:
        self.links, self.is_active = links, is_active
        self._hold_ticks = HOLD_TICKS
        self._rejoined_at: int | None = None
        self._plan: tuple[frozenset[int], int] | None = None
        self._rounds = self._round_began_at = 0
        self._unhelpful_ticks = self._stays_until = 0

    def step(self, needed_votes: int) -> None:
        """Call after each tick of `links`."""
        links, plan = self.links, self._next_change(needed_votes)
        self._unhelpful_ticks = self._unhelpful_ticks + 1 if self.is_active and not self._has_helped() else 0
        if self._unhelpful_ticks >= UNHELPFUL_TICKS:
            self._switch()
            self._stays_until = links.ticks + self._hold_ticks
            return
        if plan is None or plan != self._plan:
            self._plan, self._rounds, self._round_began_at = plan, 0, links.ticks
            return
        majority, delay_ticks = plan
        # Time counts only while the whole majority reports: a node that has just died must not displace a healthy one.
        if all(links.has_reported(each, self._round_began_at) for each in majority):
            self._rounds, self._round_began_at = self._rounds + 1, links.ticks
        if self._rounds >= delay_ticks:
            self._switch()

    def _has_helped(self) -> bool:
        return any(each.standing.is_writable for each in self.links.fresh() if not each.is_withdrawn)

    def _next_change(self, needed_votes: int) -> tuple[frozenset[int], int] | None:
        """The majority for whose sake this node withdraws or rejoins, and the delay. None if nothing should change."""
        me, reports = self.links.node_id, self.links.fresh() + (self.links.silent() if self.is_active else [])
        broken = broken_links(reports)
        if not self.is_active and not (
            broken and self.links.has_lacked_a_link and self.links.ticks >= self._stays_until
        ):
            return None
        majority = _majority(reports, broken, needed_votes)
        if not self.is_active:
            lost = majority & cut_from(me, broken)
            return (majority, SETTLE_TICKS) if lost and lost != majority else None
        if me in majority:
            return majority, SETTLE_TICKS
        if not majority:
            return majority, HOLD_TICKS
        group = set(majority)
        for node_id in sorted(each.node_id for each in reports if each.is_withdrawn):
            if not group & cut_from(node_id, broken):
                group.add(node_id)
        return (frozenset(), self._hold_ticks) if me in group else None

    def _switch(self) -> None:
        self.is_active, self._plan, now = not self.is_active, None, self.links.ticks
        if not self.is_active:
            self._rejoined_at = now
        elif self._rejoined_at is not None and now - self._rejoined_at < HOLD_TICKS_MAX:
            self._hold_ticks = min(2 * self._hold_ticks, HOLD_TICKS_MAX)
        else:
            self._hold_ticks = HOLD_TICKS
