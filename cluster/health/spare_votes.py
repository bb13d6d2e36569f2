"""Whether the cluster stays writable while one node is down. Pure."""

from __future__ import annotations

from cluster.message import Message, joined, listed
from cluster.model import ClusterState, NodeState
from cluster.replica.electorate import needed


def unavailable(cluster: ClusterState, name: str) -> list[NodeState]:
    """The other voters that are offline or do not acknowledge changes."""
    lagging = cluster.store.lagging if cluster.store is not None else ()
    others = (each for each in cluster.nodes if each.votes and each.name != name)
    return [each for each in others if not each.online or each.name in lagging]


def votes_without(cluster: ClusterState, name: str) -> tuple[int, int]:
    """The remaining and the required votes. A QDevice does not count, because it stores nothing."""
    others = sum(each.votes for each in cluster.nodes if each.name != name)
    remaining = others - sum(each.votes for each in unavailable(cluster, name))
    return remaining, needed({each.node_id: each.votes for each in cluster.nodes})


def quorum_risk(cluster: ClusterState, name: str) -> str:
    """Empty if the node can stop, or is the only one."""
    remaining, required = votes_without(cluster, name)
    if remaining >= required or len(cluster.nodes) < 2:
        return ""
    loss = Message(
        "Without {name} the cluster loses quorum: it would have {remaining} of the {required} votes needed.",
        name=name,
        remaining=remaining,
        required=required,
    )
    if missing := [each.name for each in unavailable(cluster, name)]:
        return joined([loss, Message("Wait for {names} to return.", names=listed(missing, 4))])
    return joined([loss, Message("Add another node or a witness node.")])
