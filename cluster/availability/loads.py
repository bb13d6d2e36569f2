"""Tracks the load that the resources put on each node, and ranks the nodes for one more."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterable, Sequence

from cluster.availability.inputs import Guest, Inputs
from cluster.availability.status import MOVING, Service

WEIGHTS = (1, 2, 5, 10)  # of mean CPU, peak CPU, mean memory and peak memory
Criteria = tuple[float, float, float, float]
Usage = tuple[float, float]  # of a node's CPU and memory, as fractions


def nodes_of(service: Service) -> list[str]:
    """The nodes on which a resource uses capacity: both ends during a migration."""
    if service.state in ("stopped", "request_start"):
        return []
    here = [] if service.state == "request_start_balance" else [service.node]
    return [*here, service.target] if service.state in MOVING else here


class Loads:
    """The load of `nodes`. Falls back to the basic scheduler if the capacity of one is unknown."""

    def __init__(self, inputs: Inputs, nodes: Iterable[str]) -> None:
        self._guests, self._hosts = inputs.guests, {name: inputs.hosts[name] for name in nodes}
        self._resources = inputs.resources
        is_measured = all(host.cores and host.memory for host in self._hosts.values())
        self.scheduler = inputs.settings.scheduler if is_measured else "basic"
        self.counts, self._reserved = Counter[str](), Counter[str]()
        measured = self.scheduler == "dynamic"
        self._cores = {name: host.cores_used * measured for name, host in self._hosts.items()}
        self._memory = {name: host.memory_used * measured for name, host in self._hosts.items()}

    def count(self, sid: str, service: Service, sign: int = 1) -> None:
        for node in nodes_of(service):
            if node not in self._hosts:
                continue
            self.counts[node] += sign
            is_pending = node == service.target or (service.state == "started" and not service.running)
            self._reserved[node] += sign * self._required_memory(sid) * is_pending
            if self.scheduler == "static" or is_pending:
                cores, memory = self._limits(self._guests[sid], node)
                self._cores[node] += sign * cores
                self._memory[node] += sign * memory

    def has_capacity(self, sid: str, node: str) -> bool:
        free = self._hosts[node].memory_free
        return free is None or free - self._reserved[node] >= self._required_memory(sid)

    def ranked(self, sid: str, nodes: Iterable[str]) -> list[str]:
        """`nodes`, best first."""
        if self.scheduler == "basic":
            return sorted(nodes, key=lambda node: (self.counts[node], node))
        usage = self.usage()
        options = [usage | {node: self._usage_with(node, *self._limits(self._guests[sid], node))} for node in usage]
        scores = dict(zip(usage, closeness([criteria(list(each.values())) for each in options]), strict=True))
        return sorted(nodes, key=lambda node: (-scores[node], node))

    def usage(self) -> dict[str, Usage]:
        return {node: self._usage_with(node, 0, 0) for node in self._hosts}

    def moved(self, sids: Iterable[str], source: str, target: str) -> dict[str, Usage]:
        """The utilization of both nodes after these running guests have migrated."""
        guests = [self._guests[sid] for sid in sids]
        is_measured = self.scheduler == "dynamic"
        loads = [(each.cores_used, each.memory_used) if is_measured else self._limits(each, source) for each in guests]
        cores, memory = sum(each[0] for each in loads), sum(each[1] for each in loads)
        return {source: self._usage_with(source, -cores, -memory), target: self._usage_with(target, cores, memory)}

    def _required_memory(self, sid: str) -> int:
        """A container's memory is a limit, and reserves nothing."""
        guest = self._guests[sid]
        return 0 if self._resources[sid].state != "started" else guest.memory if sid[:2] == "vm" else guest.memory_used

    def _limits(self, guest: Guest, node: str) -> tuple[float, int]:
        return guest.cores or self._hosts[node].cores, guest.memory

    def _usage_with(self, node: str, cores: float, memory: int) -> Usage:
        host = self._hosts[node]
        return (self._cores[node] + cores) / host.cores, (self._memory[node] + memory) / host.memory


def criteria(usage: Sequence[Usage]) -> Criteria:
    """Rate one alternative; lower is better. Rounding makes equal alternatives tie regardless of node order."""
    cores, memory = zip(*usage, strict=True)

    def mean(values: Sequence[float]) -> float:
        return round(math.sqrt(math.fsum(value * value for value in values) / len(values)), 12)

    return 1 + mean(cores), 1 + round(max(cores), 12), 1 + mean(memory), 1 + round(max(memory), 12)


def closeness(options: Sequence[Criteria]) -> list[float]:
    """TOPSIS scores: 1 for an alternative that is best by every criterion, 0 for one that is worst."""
    norms = [math.hypot(*column) for column in zip(*options, strict=True)]
    rows = [[value / norm * weight for value, norm, weight in zip(row, norms, WEIGHTS, strict=True)] for row in options]
    columns = list(zip(*rows, strict=True))
    best, worst = list(map(min, columns)), list(map(max, columns))
    distances = [(math.dist(row, best), math.dist(row, worst)) for row in rows]
    return [far / (near + far) if near + far else 0.0 for near, far in distances]
