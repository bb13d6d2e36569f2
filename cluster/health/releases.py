"""Nodes of two releases in one cluster: which is the older, and which node to upgrade next. Pure.

What a newer node may say to an older one is in docs/internals/compatibility.md.
"""

from __future__ import annotations

import re

from cluster.message import Message
from cluster.model import ClusterState, NodeState
from cluster.replica.electorate import needed

DECLARES_GONE = "0.2.0"  # the first release that goes on without a node that is declared gone for good


def release(version: str) -> tuple[int, ...]:
    """Releases in their order; what follows the numbers, as in 0.2.0~rc1, does not count."""
    return tuple(int(part) for part in re.findall(r"\d{1,9}", re.split(r"[^\d.]", version, maxsplit=1)[0]))


def is_before(version: str, other: str) -> bool:
    """A version that nobody has told is before none."""
    return bool(version) and release(version) < release(other)


def next_step(cluster: ClusterState) -> str:
    """Which node to upgrade now, in a sentence; empty while all run the same release.

    The one with the fewest running machines goes first: a machine may move to a newer node, not to an older one."""
    newest = max((node.version for node in cluster.nodes), key=release, default="")
    older = [node for node in cluster.nodes if is_before(node.version, newest)]
    there = [node for node in older if node.online]
    if not there:
        return Message("Upgrade {names} before rejoining the cluster.", names=_names(older)) if older else ""
    node = min(there, key=_running)
    votes = {one.node_id: one.votes for one in cluster.nodes if one.votes}
    lagging = cluster.store.lagging if cluster.store is not None else ()
    away = [one for one in cluster.nodes if one.votes and one is not node and (not one.online or one.name in lagging)]
    if sum(votes.values()) - node.votes - sum(one.votes for one in away) >= needed(votes):
        return Message("Upgrade {name} next.", name=node.name)
    if away:
        return Message(
            "Upgrade {name} next, but wait until {names} can write again: the cluster has no spare vote.",
            name=node.name,
            names=_names(away),
        )
    return Message("Upgrade {name} next. The configuration is read-only while the node restarts.", name=node.name)


def _running(node: NodeState) -> int:
    return sum(machine.run == "running" for machine in node.machines)


def _names(nodes: list[NodeState]) -> str:
    return ", ".join(node.name for node in nodes)
