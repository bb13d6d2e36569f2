"""Combines the HA rules into constraints per resource. Conflicting rules are all dropped, each with the reason."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass

from cluster.availability.rules import NODE_AFFINITY, Rule
from cluster.message import Message

UNLISTED = -1  # the priority of a node that a non-strict rule does not select
Conflict = tuple[str, Iterable[Rule]]


@dataclass(frozen=True, slots=True)
class Affinities:
    """The rules in effect. A resource's *companions* must share its node, and its *opponents* must not."""

    node_rules: dict[str, Rule]  # by resource, including the rule that it inherits from a companion
    together: dict[str, frozenset[str]]  # the companions of each resource
    apart: dict[str, frozenset[str]]  # the opponents of each resource
    dropped: dict[str, list[str]]  # the conflicts of each dropped rule
    positive: list[Rule]
    negative: list[Rule]

    def affinity_rule(self, sid: str) -> str:
        """The name of an affinity rule of a resource that has companions."""
        return next(rule.name for rule in self.positive if sid in rule.resources)

    def anti_affinity_rule(self, sid: str, opponent: str) -> str:
        """The name of the anti-affinity rule, which may name their companions instead."""
        sides = [{each, *self.together.get(each, ())} for each in (sid, opponent)]
        return next(rule.name for rule in self.negative if all(side.intersection(rule.resources) for side in sides))

    def priorities(self, sid: str, nodes: Iterable[str]) -> dict[str, int]:
        """The priority of each of `nodes` that the resource may run on."""
        rule = self.node_rules.get(sid)
        if rule is None:
            return dict.fromkeys(nodes, 0)
        preferred = rule.preferred(nodes := list(nodes))
        return {node: preferred.get(node, UNLISTED) for node in nodes if node in preferred or not rule.strict}


def affinities(rules: Sequence[Rule], nodes: Collection[str]) -> Affinities:
    enabled = [rule for rule in rules if not rule.disable]
    dropped: dict[str, list[str]] = {}
    for reason, offending in _conflicts(enabled, nodes):
        for rule in offending:
            if reason not in dropped.setdefault(rule.name, []):
                dropped[rule.name].append(reason)
    node_affinity, positive, negative = _by_kind(rule for rule in enabled if rule.name not in dropped)
    node_rules = {sid: rule for rule in node_affinity for sid in rule.resources}
    direct_opponents: dict[str, set[str]] = defaultdict(set)
    for rule in negative:
        for sid in rule.resources:
            direct_opponents[sid] |= set(rule.resources) - {sid}
    together, apart = {}, defaultdict(set, {sid: set(others) for sid, others in direct_opponents.items()})
    for bundle, _ in _bundles(positive):
        node_rule = next((node_rules[sid] for sid in bundle if sid in node_rules), None)
        opponents = {other for sid in bundle for other in direct_opponents.get(sid, ())} - bundle
        for sid in bundle:
            together[sid] = bundle - {sid}
            apart[sid] |= opponents
            node_rules |= {sid: node_rule} if node_rule else {}
        for other in opponents:
            apart[other] |= bundle
    separated = {sid: frozenset(others) for sid, others in apart.items() if others}
    return Affinities(node_rules, together, separated, dropped, positive, negative)


def _by_kind(rules: Iterable[Rule]) -> tuple[list[Rule], list[Rule], list[Rule]]:
    found: tuple[list[Rule], list[Rule], list[Rule]] = [], [], []
    for rule in rules:
        found[0 if rule.type == NODE_AFFINITY else 1 if rule.affinity == "positive" else 2].append(rule)
    return found


def _conflicts(rules: Iterable[Rule], nodes: Collection[str]) -> Iterator[Conflict]:
    node_affinity, positive, negative = _by_kind(rules)
    node_rules: dict[str, list[Rule]] = defaultdict(list)
    for rule in node_affinity:
        for sid in rule.resources:
            node_rules[sid].append(rule)
        if rule.avoids_nodes and any(rule.nodes.values()):
            yield Message("Nodes to avoid cannot have priorities."), [rule]
        if rule.avoids_nodes and not rule.preferred(nodes):
            yield Message("A rule cannot avoid all nodes of the cluster."), [rule]

    def node_rules_of(sids: Iterable[str]) -> list[Rule]:
        return list({rule.name: rule for sid in sids for rule in node_rules.get(sid, ())}.values())

    for sid, matching in node_rules.items():
        if len(matching) > 1:
            yield Message("{sid} is in more than one node affinity rule.", sid=sid), matching
    for rule in (*positive, *negative):
        if len(rule.resources) < 2:
            yield Message("A guest affinity rule requires at least two guests."), [rule]
        if ranked := [each for each in node_rules_of(rule.resources) if len(set(each.nodes.values())) > 1]:
            yield (
                Message("Node priorities cannot be combined with a guest affinity rule for the same guests."),
                [rule, *ranked],
            )
    bundles = _bundles(positive)
    bundle_of = {sid: number for number, (bundle, _) in enumerate(bundles) for sid in bundle}
    for bundle, linking in bundles:
        if len(matching := node_rules_of(bundle)) > 1:
            yield Message("Guests in an affinity rule have different node affinity rules."), [*linking, *matching]
    for rule in negative:
        if len(rule.resources) > len(nodes):
            yield Message("The anti-affinity rule has more guests than the cluster has nodes."), [rule]
        shared = [bundle_of[sid] for sid in rule.resources if sid in bundle_of]
        for number in {each for each in shared if shared.count(each) > 1}:
            yield (
                Message("The same guests are in both an affinity and an anti-affinity rule."),
                [rule, *bundles[number][1]],
            )
        matching = node_rules_of(rule.resources)
        eligible = {node for each in matching for node in each.preferred(nodes)}
        if len(eligible) < sum(sid in node_rules for sid in rule.resources):
            yield Message("The guests in the anti-affinity rule have too few eligible nodes."), [rule, *matching]


def _bundles(positive: Iterable[Rule]) -> list[tuple[frozenset[str], list[Rule]]]:
    """The connected components of the affinity rules: the guests of each, and the rules that link them."""
    by_guest: dict[str, tuple[frozenset[str], list[Rule]]] = {}
    for rule in positive:
        overlapping = dict(by_guest[sid] for sid in rule.resources if sid in by_guest)
        guests = frozenset(rule.resources).union(*overlapping)
        links = [rule, *(each for rules in overlapping.values() for each in rules)]
        by_guest |= dict.fromkeys(guests, (guests, links))
    return list(dict(by_guest.values()).items())
