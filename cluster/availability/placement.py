"""Chooses the node for a resource, and gives the reason."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Literal

from cluster.availability.affinities import Affinities, affinities
from cluster.availability.inputs import Inputs
from cluster.availability.loads import Loads, nodes_of
from cluster.availability.status import Service, Status
from cluster.message import Message

Preference = Literal["stay", "best", "next"]  # keep the current node if allowed; ignore it; avoid failed nodes


@dataclass(frozen=True, slots=True)
class Choice:
    node: str  # empty if no node qualifies
    reason: str = ""


@dataclass(frozen=True, slots=True)
class Blocker:
    sid: str
    cause: str


class Placement:
    """Works on a round's copy of the status. The round keeps `loads` in step with its changes."""

    def __init__(self, inputs: Inputs, status: Status) -> None:
        self._inputs, self.services = inputs, status.service_status
        online = (name for name, state in sorted(status.node_status.items()) if state == "online")
        self.online = [name for name in online if not inputs.hosts[name].witness]
        self.eligible = frozenset(name for name in self.online if _accepts_guests(inputs, name))
        self.rules: Affinities = affinities(inputs.rules, inputs.hosts)
        self.loads = Loads(inputs, self.online)
        for sid, service in self.services.items():
            self.loads.count(sid, service)

    def choose(self, sid: str, preference: Preference, *, failover: bool = False) -> Choice:
        """With `failover`, the guest's node is down, so only nodes that can reach its disks qualify."""
        service = self.services[sid]
        current, guest = service.node, self._inputs.guests[sid]
        has_no_rules = not (sid in self.rules.node_rules or sid in self.rules.together or sid in self.rules.apart)
        if preference == "stay" and has_no_rules and current in self.eligible and not service.maintenance_node:
            return Choice(current)
        nodes = self._candidates(sid)
        if failover and guest.places is not None and not (nodes := [each for each in nodes if each in guest.places]):
            return Choice("", guest.tie or Message("No other node is available."))
        if not nodes:
            return Choice("", Message("No other node is available."))
        first = nodes[0]
        if not (nodes := [node for node in nodes if node not in guest.unfit]):
            unmet = {"node": first, "lack": guest.unfit[first]}
            return Choice("", Message("No other online node can start the guest. {node}: {lack}", **unmet))
        if not (nodes := [node for node in nodes if node == current or self.loads.has_capacity(sid, node)]):
            return Choice("", Message("No node has enough free memory."))
        allowed = self.rules.priorities(sid, nodes)
        if not allowed:
            return Choice("", Message("Rule {name} excludes all eligible nodes.", name=self.rules.node_rules[sid].name))
        opponents, companions = self.opponents(sid), self._companions(sid)
        if preference == "stay" and not self._staying_opponents(sid):
            opponents.discard(current)  # one migration is enough to separate two guests
        is_compliant = current in allowed and (current in companions or current not in opponents)
        if preference == "stay" and is_compliant and not self._inputs.resources[sid].failback:
            return Choice(current)
        nodes = highest(allowed)
        if preference == "next" and not (nodes := [node for node in nodes if node not in service.failed_nodes]):
            return Choice("", Message("The guest failed to start on all eligible nodes."))
        if not (nodes := [node for node in nodes if node not in opponents]):
            return Choice("", Message("Anti-affinity rules exclude all eligible nodes."))
        return self._pick(sid, nodes, companions, preference, failover)

    def _candidates(self, sid: str) -> list[str]:
        return [node for node in self.online if node in self.eligible or node == self.services[sid].node]

    def accelerated(self, sid: str, nodes: Iterable[str]) -> list[str]:
        """The `nodes` that would not emulate the guest for lack of KVM."""
        return [node for node in nodes if not (sid.startswith("vm:") and self._inputs.hosts[node].emulates)]

    def opponents(self, sid: str) -> set[str]:
        """The nodes that run an opponent of the resource, or are receiving one."""
        others = (each for each in self.rules.apart.get(sid, ()) if each in self.services)
        return {node for other in others for node in self._occupied(other)}

    def violation(self, sid: str, target: str) -> str:
        """A sentence that names the rule for which the resource leaves its node for `target`; empty if none does."""
        current = self.services[sid].node
        if others := self._staying_opponents(sid):
            rule = self.rules.anti_affinity_rule(sid, others[0])
            return Message("Rule {name} separates the guest from {other}.", name=rule, other=others[0])
        if current not in highest(self.rules.priorities(sid, (current, target))):
            return Message("Rule {name} places the guest on another node.", name=self.rules.node_rules[sid].name)
        if target in self._companions(sid):
            return Message("Rule {name} keeps its guests together.", name=self.rules.affinity_rule(sid))
        return ""

    def awaits_companion(self, sid: str) -> bool:
        """Whether a companion is in a migration that HA did not start. Its outcome decides where the others belong."""
        return any(self._reserved(each) and not self.services[each].target for each in self.bundle(sid)[1:])

    def bundle(self, sid: str) -> list[str]:
        """The resource, followed by its companions."""
        return [sid, *sorted(each for each in self.rules.together.get(sid, ()) if each in self.services)]

    def unmet_requirement(self, sid: str, target: str) -> str:
        return first_unmet(target, {each: self._inputs.guests[each].unfit.get(target, "") for each in self.bundle(sid)})

    def blocking(self, sid: str, target: str) -> list[Blocker]:
        """The rules that forbid a requested migration."""
        blockers = [
            Blocker(other, "resource-affinity")
            for other in sorted(self.rules.apart.get(sid, ()))
            if other in self.services and target in self._claimed(other)
        ]
        allowed = self.rules.priorities(sid, {*self._candidates(sid), target})
        if target not in (highest(allowed) if self._inputs.resources[sid].failback else allowed):
            blockers.append(Blocker(sid, "node-affinity"))
        return blockers

    def _reserved(self, sid: str) -> str:
        """The target of the guest's migration. The reservation ends when the source is fenced."""
        guest, service = self._inputs.guests[sid], self.services[sid]
        return guest.migrating_to if service.node == guest.node and service.state != "recovery" else ""

    def _occupied(self, sid: str) -> list[str]:
        """The last node is where the resource will run. A stopped resource occupies none."""
        nodes, reserved = nodes_of(self.services[sid]), self._reserved(sid)
        return [*nodes, reserved] if nodes and reserved else nodes

    def _claimed(self, sid: str) -> set[str]:
        service = self.services[sid]
        return {service.node, service.target, requested_node(service), self._reserved(sid)}

    def _staying_opponents(self, sid: str) -> list[str]:
        """The opponents that will share the resource's node when the current migrations have ended."""
        others = sorted(each for each in self.rules.apart.get(sid, ()) if each in self.services)
        return [each for each in others if self.services[sid].node in self._occupied(each)[-1:]]

    def _companions(self, sid: str) -> Counter[str]:
        return Counter(node for other in self.bundle(sid)[1:] for node in self._occupied(other)[-1:])

    def _pick(self, sid: str, nodes: list[str], companions: Counter[str], how: Preference, failover: bool) -> Choice:
        service, reason = self.services[sid], ""
        if len(nodes) < len(self._candidates(sid)) and sid in self.rules.node_rules:
            reason = Message("Rule {name} prefers this node.", name=self.rules.node_rules[sid].name)
        if joined := [node for node in nodes if node in companions]:
            # In a tie, follow a companion that is moving, or else stay: leaving would draw back one that just arrived.
            targets = {self.services[each].target for each in self.bundle(sid)[1:]}
            nodes = [min(joined, key=lambda node: (-companions[node], node not in targets, node != service.node, node))]
            reason = Message("The other guests of its affinity rule are on this node.")
        if service.maintenance_node in nodes:
            return Choice(service.maintenance_node, Message("The guest ran on this node before maintenance."))
        if how == "stay" and service.node in nodes:
            return Choice(service.node)
        if len(nodes) == 1:
            return Choice(nodes[0], reason or self._only_node_reason(sid))
        if failover and (replicas := self._inputs.guests[sid].copies):
            newest = max(nodes, key=lambda node: replicas.get(node, 0))
            return Choice(newest, Message("This node has the newest replica."))
        unfit = {node for each in self.bundle(sid) for node in self._inputs.guests[each].unfit}
        nodes = [node for node in nodes if node not in unfit] or nodes
        nodes = self.accelerated(sid, nodes) or nodes
        fewest = Message("This node has the fewest HA guests.") if self.loads.scheduler == "basic" else ""
        return Choice(self.loads.ranked(sid, nodes)[0], fewest or Message("This node gives the best load balance."))

    def _only_node_reason(self, sid: str) -> str:
        if sid in self.rules.apart:
            return Message("Only this node satisfies the anti-affinity rules.")
        return Message("This is the only eligible node.")


def first_unmet(node: str, reasons: dict[str, str]) -> str:
    """Why guests that move together cannot all run on `node`, given a reason or "" for each. Empty if they can."""
    for sid, reason in reasons.items():
        if reason:
            return Message("{sid} cannot run on {node}: {reason}", sid=sid, node=node, reason=reason)
    return ""


def highest(priorities: dict[str, int]) -> list[str]:
    best = max(priorities.values(), default=0)
    return sorted(node for node, priority in priorities.items() if priority == best)


def requested_node(service: Service) -> str:
    """The target of a queued command; empty if there is none."""
    return service.cmd[1] if len(service.cmd) > 1 and service.cmd[0] != "stop" else ""


def _accepts_guests(inputs: Inputs, node: str) -> bool:
    """A node without an agent status runs a release without HA."""
    agent = inputs.agents.get(node)
    return agent is not None and agent.mode not in ("restart", "shutdown") and not inputs.hosts[node].closed


def is_running(service: Service) -> bool:
    return service.state == "started" and bool(service.running)
