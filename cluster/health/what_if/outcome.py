"""Simulates node and link failures, and returns the resulting partitions. Pure.

`quorum.py` predicts corosync's decision, and `electorate.py` the store's, which does not count a QDevice.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace

from cluster.health.what_if import quorum
from cluster.health.what_if.quorum import Options
from cluster.health.what_if.witness import Witness, favoured
from cluster.model import Node
from cluster.replica import electorate


@dataclass(frozen=True, slots=True)
class Configured:
    """The votes in corosync.conf."""

    nodes: tuple[Node, ...]
    options: Options = field(default_factory=Options)
    witness: Witness | None = None

    @property
    def votes(self) -> dict[int, int]:
        return {node.node_id: node.votes for node in self.nodes}


@dataclass(frozen=True, slots=True)
class Scenario:
    """`off` names nodes. `split` lists groups that cannot reach each other; all other nodes stay together. `links_off`
    maps a node, or "" for all nodes, to link numbers. `anew`: every node has just started, as after a power failure."""

    off: frozenset[str] = frozenset()
    split: tuple[frozenset[str], ...] = ()
    links_off: Mapping[str, frozenset[int]] = field(default_factory=dict)
    witness_off: bool = False
    anew: bool = False


@dataclass(frozen=True, slots=True)
class Side:
    """A partition. `quorate` and `writable` are None if `apart`, the pairs of its nodes without a link, makes them
    unpredictable. `complete`: one of its nodes has every acknowledged write."""

    nodes: tuple[str, ...]
    votes: int
    expected_votes: int
    needed_votes: int
    witness: bool
    quorate: bool | None
    writable: bool | None
    store_votes: int
    store_needed: int
    complete: bool
    waits_for_all: bool = False
    apart: tuple[tuple[str, str], ...] = ()

    @property
    def spare_votes(self) -> int:
        """How many more votes may be lost before the store becomes read-only."""
        return max(0, self.store_votes - self.store_needed)


@dataclass(frozen=True, slots=True)
class Outcome:
    """The partitions, with the most votes first, and the offline nodes."""

    sides: tuple[Side, ...]
    off: tuple[str, ...]
    configured_votes: int
    has_witness: bool


def simulate(configured: Configured, scenario: Scenario) -> Outcome:
    on = [node for node in configured.nodes if node.name not in scenario.off]
    groups = list(_sides(on, scenario))
    witness = None if scenario.witness_off else configured.witness
    ids = [{node.node_id for node in group} for group in groups]
    place = favoured(ids, witness) if witness is not None else None
    sides = [_side(configured, scenario, group, number == place) for number, group in enumerate(groups)]
    off = tuple(node.name for node in configured.nodes if node.name in scenario.off)
    ordered = sorted(sides, key=lambda side: (-side.store_votes, -side.votes, side.nodes))
    return Outcome(tuple(ordered), off, sum(configured.votes.values()), configured.witness is not None)


def _side(configured: Configured, scenario: Scenario, group: Sequence[Node], witness: bool) -> Side:
    votes, present = configured.votes, {node.node_id for node in group}
    options = replace(configured.options, qdevice_casts=witness)
    before: Collection[int] = () if scenario.anew else votes
    decided = quorum.decide(votes, present, options, waiting=scenario.anew, before=before)
    apart = tuple(_apart(group, scenario))
    return Side(
        nodes=tuple(node.name for node in group),
        votes=decided.total_votes,
        expected_votes=decided.expected_votes,
        needed_votes=decided.quorum,
        witness=witness and options.has_qdevice,
        quorate=None if apart else decided.quorate,
        writable=None if apart else electorate.is_majority(votes, present),
        store_votes=electorate.present(votes, present),
        store_needed=electorate.needed(votes),
        complete=electorate.intersects_every_majority(votes, present),
        waits_for_all=quorum.still_waiting(votes, present, options, waiting=scenario.anew),
        apart=apart,
    )


def _sides(on: Iterable[Node], scenario: Scenario) -> Iterable[tuple[Node, ...]]:
    """Nodes that are connected, even indirectly: corosync does not relay, but cannot separate them cleanly either."""
    rest = list(on)
    while rest:
        side, fresh = [rest[0]], [rest.pop(0)]
        while fresh:
            one = fresh.pop()
            reached = [other for other in rest if _reaches(one, other, scenario)]
            rest = [other for other in rest if other not in reached]
            side += reached
            fresh += reached
        yield tuple(sorted(side, key=lambda node: node.node_id))


def _apart(group: Sequence[Node], scenario: Scenario) -> Iterable[tuple[str, str]]:
    for number, one in enumerate(group):
        yield from ((one.name, other.name) for other in group[number + 1 :] if not _reaches(one, other, scenario))


def _reaches(one: Node, other: Node, scenario: Scenario) -> bool:
    """In the same group, with a link that is up at both ends. Nodes without configured links reach each other."""
    if _group(one, scenario) != _group(other, scenario):
        return False
    if not one.links and not other.links:
        return True
    return bool(_links_on(one, scenario) & _links_on(other, scenario))


def _group(node: Node, scenario: Scenario) -> int:
    return next((number for number, names in enumerate(scenario.split) if node.name in names), -1)


def _links_on(node: Node, scenario: Scenario) -> set[int]:
    off = scenario.links_off.get("", frozenset()) | scenario.links_off.get(node.name, frozenset())
    return {link.number for link in node.links} - off
