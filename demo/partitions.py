"""Partial partitions on a demo with real corosync, for the tests and the benchmark."""

from __future__ import annotations

import contextlib
from collections.abc import Collection

from cluster.control.blocking import BlockingClient
from cluster.control.status_requests import Status
from cluster.control.store_requests import StoreWrite
from cluster.errors import QuireError
from demo.machines import lab_of
from demo.places import OWN_STATE
from demo.visitor import Visit, Visited, eventually
from lab import faults

SOON_S = 90.0


def form_on_link(visit: Visit) -> None:
    """Forms the cluster on link 0 of the lab, because the management network cannot be cut."""
    first, *others = visit.nodes
    visit.create(link0=lab_of(visit).address(first, 0))
    for name in others:
        visit.join(name, link0=lab_of(visit).address(name, 0))


def accepts_write(node: Visited, timeout_s: float = 2.0) -> bool:
    with contextlib.suppress(QuireError):
        return bool(BlockingClient(node.socket).call(StoreWrite(f"probe-{node.name}", b""), timeout_s=timeout_s))
    return False


def is_withdrawn(node: Visited) -> bool:
    return "has withdrawn" in BlockingClient(node.socket).call(Status())["cluster"]["problem"]


def await_majority(visit: Visit, cuts: Collection[tuple[str, str]]) -> set[str]:
    """Waits for a fully connected majority that accepts writes, and that no other node's corosync can reach."""
    broken = set(map(frozenset, cuts))

    def settled() -> set[str]:
        active = [name for name, node in visit.nodes.items() if not is_withdrawn(node)]
        reach = {one: {other for other in active if {one, other} not in broken} for one in active}
        group = max(reach.values(), key=len, default=set())
        is_ready = (reach[name] == group == visit[name].online() and accepts_write(visit[name]) for name in group)
        return group if 2 * len(group) > len(visit.nodes) and all(is_ready) else set()

    return set(eventually(f"a stable majority despite the cuts {sorted(cuts)}", settled, SOON_S))


def repair(visit: Visit) -> None:
    """Heals the links, and ends all withdrawals without the usual wait."""
    lab = lab_of(visit)
    faults.heal(lab)

    def is_whole() -> bool:
        for node in filter(is_withdrawn, visit.nodes.values()):
            node.command("rm", "-f", f"{OWN_STATE if lab.disk_mib else visit.state / node.name}/withdrawn")
        return all(node.online() == visit.nodes.keys() and accepts_write(node) for node in visit.nodes.values())

    eventually("all nodes have rejoined", is_whole, SOON_S)
