"""What the rules mean together. Rules that contradict each other are all left out, each with the reason."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass

from cluster.availability.rules import OF_NODES, Rule
from cluster.message import Message

ELSEWHERE = -1  # the priority of a node that a rule neither names nor forbids
Fault = tuple[str, Iterable[Rule]]


@dataclass(frozen=True, slots=True)
class Affinities:
    """By resource: the rule of its nodes, its companions, its opponents. `dropped` says why, by rule."""

    homes: dict[str, Rule]
    together: dict[str, frozenset[str]]
    apart: dict[str, frozenset[str]]
    dropped: dict[str, list[str]]
    positive: list[Rule]
    negative: list[Rule]

    def joining(self, sid: str) -> str:
        """The name of an affinity rule of a resource that has companions."""
        return next(rule.name for rule in self.positive if sid in rule.resources)

    def separating(self, sid: str, opponent: str) -> str:
        """The name of the anti-affinity rule, which may name their companions instead."""
        sides = [{each, *self.together.get(each, ())} for each in (sid, opponent)]
        return next(rule.name for rule in self.negative if all(side.intersection(rule.resources) for side in sides))

    def priorities(self, sid: str, nodes: Iterable[str]) -> dict[str, int]:
        """Of those nodes where it may be."""
        rule = self.homes.get(sid)
        if rule is None:
            return dict.fromkeys(nodes, 0)
        return {node: rule.nodes.get(node, ELSEWHERE) for node in nodes if node in rule.nodes or not rule.strict}


def affinities(rules: Sequence[Rule], nodes: Collection[str]) -> Affinities:
    enabled = [rule for rule in rules if not rule.disable]
    dropped: dict[str, list[str]] = {}
    for sentence, offending in _faults(*_by_kind(enabled), len(nodes)):
        for rule in offending:
            if sentence not in dropped.setdefault(rule.name, []):
                dropped[rule.name].append(sentence)
    of_nodes, positive, negative = _by_kind(rule for rule in enabled if rule.name not in dropped)
    homes = {sid: rule for rule in of_nodes for sid in rule.resources}
    named: dict[str, set[str]] = defaultdict(set)
    for rule in negative:
        for sid in rule.resources:
            named[sid] |= set(rule.resources) - {sid}
    together, apart = {}, defaultdict(set, {sid: set(others) for sid, others in named.items()})
    for bundle, _ in _bundles(positive):
        home = next((homes[sid] for sid in bundle if sid in homes), None)
        opponents = {other for sid in bundle for other in named.get(sid, ())} - bundle
        for sid in bundle:
            together[sid] = bundle - {sid}
            apart[sid] |= opponents
            homes |= {sid: home} if home else {}
        for other in opponents:
            apart[other] |= bundle
    separated = {sid: frozenset(others) for sid, others in apart.items() if others}
    return Affinities(homes, together, separated, dropped, positive, negative)


def _by_kind(rules: Iterable[Rule]) -> tuple[list[Rule], list[Rule], list[Rule]]:
    found: tuple[list[Rule], list[Rule], list[Rule]] = [], [], []
    for rule in rules:
        found[0 if rule.type == OF_NODES else 1 if rule.affinity == "positive" else 2].append(rule)
    return found


def _faults(of_nodes: list[Rule], positive: list[Rule], negative: list[Rule], node_count: int) -> Iterator[Fault]:
    homes: dict[str, list[Rule]] = defaultdict(list)
    for rule in of_nodes:
        for sid in rule.resources:
            homes[sid].append(rule)

    def homes_of(sids: Iterable[str]) -> list[Rule]:
        return list({rule.name: rule for sid in sids for rule in homes.get(sid, ())}.values())

    for sid, several in homes.items():
        if len(several) > 1:
            yield Message("{sid} is in more than one node affinity rule.", sid=sid), several
    for rule in (*positive, *negative):
        if len(rule.resources) < 2:
            yield Message("A guest affinity rule requires at least two guests."), [rule]
        if ranked := [home for home in homes_of(rule.resources) if len(set(home.nodes.values())) > 1]:
            yield (
                Message("Node priorities cannot be combined with a guest affinity rule for the same guests."),
                [rule, *ranked],
            )
    bundles = _bundles(positive)
    bundle_of = {sid: number for number, (bundle, _) in enumerate(bundles) for sid in bundle}
    for bundle, joined in bundles:
        if len(several := homes_of(bundle)) > 1:
            yield Message("Guests in an affinity rule have different node affinity rules."), [*joined, *several]
    for rule in negative:
        if len(rule.resources) > node_count:
            yield Message("The anti-affinity rule has more guests than the cluster has nodes."), [rule]
        shared = [bundle_of[sid] for sid in rule.resources if sid in bundle_of]
        for number in {each for each in shared if shared.count(each) > 1}:
            yield (
                Message("The same guests are in both an affinity and an anti-affinity rule."),
                [rule, *bundles[number][1]],
            )
        several = homes_of(rule.resources)
        if len({node for home in several for node in home.nodes}) < sum(sid in homes for sid in rule.resources):
            yield Message("The guests in the anti-affinity rule have too few eligible nodes."), [rule, *several]


def _bundles(positive: Iterable[Rule]) -> list[tuple[frozenset[str], list[Rule]]]:
    """Rules that share a guest are one."""
    of_guest: dict[str, tuple[frozenset[str], list[Rule]]] = {}
    for rule in positive:
        met = dict(of_guest[sid] for sid in rule.resources if sid in of_guest)
        bundle = frozenset(rule.resources).union(*met), [rule, *(each for joined in met.values() for each in joined)]
        of_guest |= dict.fromkeys(bundle[0], bundle)
    return list(dict(of_guest.values()).items())
