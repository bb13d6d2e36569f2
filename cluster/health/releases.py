"""Compares releases and recommends the next node to upgrade. Pure. See docs/internals/compatibility.md."""

from __future__ import annotations

import re

from cluster.errors import Conflict
from cluster.health import spare_votes
from cluster.message import Message
from cluster.model import ClusterState, NodeState

DECLARES_GONE = "0.2.0"  # the first release that can continue without a node that was declared permanently lost
CONFIRMS_LINKS_BY_VERSION = "0.5.0"  # an earlier release takes the new version of corosync.conf for a revert
DECLARES_DEPARTING_GONE = "0.5.0"  # also while the removal of its vote is pending
SCHEDULES_REALM_SYNCS = "0.5.0"
REPLACES_NODES = ROTATES_KEYS = BINDS_TOKENS = ENCRYPTS_CONFIG_BACKUPS = SCHEDULES_SNAPSHOTS = ROUTES_ALERTS = "0.4.0"


def release(version: str) -> tuple[int, ...]:
    """A sort key. A suffix, as in 0.2.0~rc1, is ignored."""
    return tuple(int(part) for part in re.findall(r"\d{1,9}", re.split(r"[^\d.]", version, maxsplit=1)[0]))


def is_before(version: str, other: str) -> bool:
    """False for an unknown (empty) version."""
    return bool(version) and release(version) < release(other)


def upgrade_needed(cluster: ClusterState | None, version: str) -> str:
    """A sentence that names the nodes with an earlier release, which would ignore a newer setting. Empty if none."""
    if cluster is None or not (older := [node for node in cluster.nodes if is_before(node.version, version)]):
        return ""
    return Message(
        "This setting requires Quire {version} on all nodes. Upgrade {names}.", version=version, names=_names(older)
    )


def require(cluster: ClusterState | None, version: str) -> None:
    if sentence := upgrade_needed(cluster, version):
        raise Conflict(sentence)


def next_step(cluster: ClusterState) -> str:
    """The node to upgrade next, as a sentence; empty if all nodes run the same release.

    The node with the fewest running guests goes first, because guests can migrate only to a newer node."""
    newest = max((node.version for node in cluster.nodes), key=release, default="")
    older = [node for node in cluster.nodes if is_before(node.version, newest)]
    online = [node for node in older if node.online]
    if not online:
        return Message("Upgrade {names} before rejoining the cluster.", names=_names(older)) if older else ""
    node = min(online, key=lambda each: each.running_guests)
    remaining, required = spare_votes.votes_without(cluster, node.name)
    if remaining >= required:
        return Message("Upgrade {name} next.", name=node.name)
    if away := spare_votes.unavailable(cluster, node.name):
        return Message(
            "Upgrade {name} next, but wait until {names} can write again: the cluster has no spare vote.",
            name=node.name,
            names=_names(away),
        )
    return Message("Upgrade {name} next. The configuration is read-only while the node restarts.", name=node.name)


def _names(nodes: list[NodeState]) -> str:
    return ", ".join(node.name for node in nodes)
