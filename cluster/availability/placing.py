"""Which node a resource goes to, and why."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Literal

from cluster.availability.affinities import Affinities, affinities
from cluster.availability.loads import Loads, nodes_of
from cluster.availability.situation import Situation
from cluster.availability.status import Service, Status
from cluster.message import Message

Preference = Literal["stay", "best", "next"]  # where it is if it may; wherever is best; not where it has failed


@dataclass(frozen=True, slots=True)
class Choice:
    """`node` is empty where there is none."""

    node: str
    reason: str = ""


@dataclass(frozen=True, slots=True)
class Blocking:
    sid: str
    cause: str


class Placing:
    """Over the master's working copy of the status, whose changes are counted in `loads`."""

    def __init__(self, now: Situation, status: Status) -> None:
        self._now, self.services = now, status.service_status
        online = (name for name, state in sorted(status.node_status.items()) if state == "online")
        self.online = [name for name in online if not now.hosts[name].witness]
        self.open = frozenset(name for name in self.online if _takes_guests(now, name))
        self.rules: Affinities = affinities(now.rules, now.hosts)
        self.loads = Loads(now, self.online)
        for sid, service in self.services.items():
            self.loads.count(sid, service)

    def choose(self, sid: str, preference: Preference, *, alone: bool = False) -> Choice:
        """`alone`: its node is dead, and nothing can be fetched from it."""
        service = self.services[sid]
        here, guest = service.node, self._now.guests[sid]
        is_free = not (sid in self.rules.homes or sid in self.rules.together or sid in self.rules.apart)
        if preference == "stay" and is_free and here in self.open and not service.maintenance_node:
            return Choice(here)
        able = self.able(sid)
        if alone and guest.places is not None and not (able := [each for each in able if each in guest.places]):
            return Choice("", guest.tie or Message("No other node is available."))
        if not able:
            return Choice("", Message("No other node is available."))
        first = able[0]
        if not (able := [node for node in able if node not in guest.unfit]):
            lack = guest.unfit[first]
            return Choice(
                "", Message("No other online node can start the guest. {node}: {lack}", node=first, lack=lack)
            )
        if not (able := [node for node in able if node == here or self.loads.has_room(sid, node)]):
            return Choice("", Message("No node has enough free memory."))
        allowed = self.rules.priorities(sid, able)
        if not allowed:
            return Choice("", Message("Rule {name} excludes all eligible nodes.", name=self.rules.homes[sid].name))
        opponents, companions = self.opponents(sid), self._companions(sid)
        if preference == "stay" and not self._staying_opponents(sid):
            opponents.discard(here)  # one migration is enough to separate two guests
        is_well = here in allowed and (here in companions or here not in opponents)
        if preference == "stay" and is_well and not self._now.resources[sid].failback:
            return Choice(here)
        nodes = highest(allowed)
        if preference == "next" and not (nodes := [node for node in nodes if node not in service.failed_nodes]):
            return Choice("", Message("The guest failed to start on all eligible nodes."))
        if not (nodes := [node for node in nodes if node not in opponents]):
            return Choice("", Message("Anti-affinity rules exclude all eligible nodes."))
        return self._among(sid, nodes, companions, preference, alone)

    def able(self, sid: str) -> list[str]:
        return [node for node in self.online if node in self.open or node == self.services[sid].node]

    def accelerated(self, sid: str, nodes: Iterable[str]) -> list[str]:
        """Those on which the guest would not be emulated for lack of KVM."""
        return [node for node in nodes if not (sid.startswith("vm:") and self._now.hosts[node].emulates)]

    def opponents(self, sid: str) -> set[str]:
        """The nodes that have one, or are getting one."""
        others = (each for each in self.rules.apart.get(sid, ()) if each in self.services)
        return {node for other in others for node in self._occupied(other)}

    def violation(self, sid: str, target: str) -> str:
        """A sentence that names the rule for which the resource leaves its node for `target`; empty if none does."""
        here = self.services[sid].node
        if others := self._staying_opponents(sid):
            rule = self.rules.separating(sid, others[0])
            return Message("Rule {name} separates the guest from {other}.", name=rule, other=others[0])
        if here not in highest(self.rules.priorities(sid, (here, target))):
            return Message("Rule {name} places the guest on another node.", name=self.rules.homes[sid].name)
        if target in self._companions(sid):
            return Message("Rule {name} keeps its guests together.", name=self.rules.joining(sid))
        return ""

    def awaits_companion(self, sid: str) -> bool:
        """Whether a companion is in a migration that HA did not start. Its outcome decides where the others belong."""
        return any(self._reserved(each) and not self.services[each].target for each in self.bundle(sid)[1:])

    def bundle(self, sid: str) -> list[str]:
        """It and those that move with it."""
        return [sid, *sorted(each for each in self.rules.together.get(sid, ()) if each in self.services)]

    def lack(self, sid: str, target: str) -> str:
        """Why the resource, or one that moves with it, could not start on `target`. Empty if all can."""
        for each in self.bundle(sid):
            if reason := self._now.guests[each].unfit.get(target):
                return Message("{sid} cannot run on {node}: {reason}", sid=each, node=target, reason=reason)
        return ""

    def blocking(self, sid: str, target: str) -> list[Blocking]:
        """What stands against a move that somebody asks for."""
        found = [
            Blocking(other, "resource-affinity")
            for other in sorted(self.rules.apart.get(sid, ()))
            if other in self.services and target in self._claimed(other)
        ]
        allowed = self.rules.priorities(sid, {*self.able(sid), target})
        if target not in (highest(allowed) if self._now.resources[sid].failback else allowed):
            found.append(Blocking(sid, "node-affinity"))
        return found

    def _reserved(self, sid: str) -> str:
        """A migration ends when its source is fenced."""
        guest, service = self._now.guests[sid], self.services[sid]
        return guest.migrating_to if service.node == guest.node and service.state != "recovery" else ""

    def _occupied(self, sid: str) -> list[str]:
        """The last node is where the resource will run. A stopped resource occupies none."""
        nodes, reserved = nodes_of(self.services[sid]), self._reserved(sid)
        return [*nodes, reserved] if nodes and reserved else nodes

    def _claimed(self, sid: str) -> set[str]:
        service = self.services[sid]
        return {service.node, service.target, requested_node(service), self._reserved(sid)}

    def _staying_opponents(self, sid: str) -> list[str]:
        """Those that will run on the resource's node when the current migrations have ended."""
        others = sorted(each for each in self.rules.apart.get(sid, ()) if each in self.services)
        return [each for each in others if self.services[sid].node in self._occupied(each)[-1:]]

    def _companions(self, sid: str) -> Counter[str]:
        return Counter(node for other in self.bundle(sid)[1:] for node in self._occupied(other)[-1:])

    def _among(self, sid: str, nodes: list[str], companions: Counter[str], how: Preference, alone: bool) -> Choice:
        service, reason = self.services[sid], ""
        if len(nodes) < len(self.able(sid)) and sid in self.rules.homes:
            reason = Message("Rule {name} prefers this node.", name=self.rules.homes[sid].name)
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
            return Choice(nodes[0], reason or self._only(sid))
        if alone and (copies := self._now.guests[sid].copies):
            return Choice(
                max(nodes, key=lambda node: copies.get(node, 0)), Message("This node has the newest replica.")
            )
        unfit = {node for each in self.bundle(sid) for node in self._now.guests[each].unfit}
        nodes = [node for node in nodes if node not in unfit] or nodes
        nodes = self.accelerated(sid, nodes) or nodes
        fewest = Message("This node has the fewest HA guests.") if self.loads.scheduler == "basic" else ""
        return Choice(self.loads.ranked(sid, nodes)[0], fewest or Message("This node gives the best load balance."))

    def _only(self, sid: str) -> str:
        if sid in self.rules.apart:
            return Message("Only this node satisfies the anti-affinity rules.")
        return Message("This is the only eligible node.")


def highest(priorities: dict[str, int]) -> list[str]:
    best = max(priorities.values(), default=0)
    return sorted(node for node, priority in priorities.items() if priority == best)


def requested_node(service: Service) -> str:
    """The target of a queued command; empty if there is none."""
    return service.cmd[1] if len(service.cmd) > 1 and service.cmd[0] != "stop" else ""


def _takes_guests(now: Situation, node: str) -> bool:
    """One that has never spoken is of an older release."""
    return not now.hosts[node].closed and node in now.agents and now.agents[node].mode not in ("restart", "shutdown")


def is_settled(service: Service) -> bool:
    return service.state == "started" and bool(service.running)
