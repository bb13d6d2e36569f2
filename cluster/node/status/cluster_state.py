"""Builds the `ClusterState` from corosync.conf, the engine's view, the status board and the store. Pure."""

from __future__ import annotations

import errno
from collections.abc import Callable
from dataclasses import dataclass, replace

from cluster.corosync.conf import Document
from cluster.membership import roles
from cluster.message import Message, joined
from cluster.model import ClusterState, Node, NodeState, Revision, StoreState, Trends
from cluster.node.status.board import Board
from cluster.replica.replica import Replica
from cluster.replica.views import View


@dataclass(frozen=True, slots=True)
class Self:
    """This node. `is_listed` is also true if the nodelist has it under another name."""

    name: str
    node_id: int
    address: str
    fingerprint: str
    trouble: str = ""
    version: str = ""
    certificate_ends_s: float | None = None
    is_listed: bool = True


def cluster_state(
    me: Self,
    engine: str,
    document: Document | None,
    view: View | None,
    board: Board,
    replica: Replica,
    problem: str,
    trends: Callable[[str], Trends] = lambda name: Trends(),
) -> ClusterState:
    """`document` is None on a standalone node."""
    nodes = _nodes(me, document)
    return ClusterState(
        local_node=me.name,
        name=document.cluster_name if document is not None else "",
        config_version=document.config_version if document is not None else 0,
        nodes=tuple(_node_state(node, me, board, trends(node.name), replica) for node in nodes),
        quorum=view.quorum if view is not None and document is not None else None,
        ring=view.ring if view is not None and document is not None else None,
        settled=view is not None and view.settled,
        store=store_state(replica, document, board, me.trouble),
        engine=engine,
        problem=problem,
    )


def _nodes(me: Self, document: Document | None) -> tuple[Node, ...]:
    """The nodelist, with this node under its own name, and without a vote if it was removed."""
    if document is None:
        return (Node(me.name, me.node_id, 1),)
    listed = document.nodes()
    if document.node(me.name) is not None:
        return listed
    if not me.is_listed:
        return (*listed, Node(me.name, me.node_id, 0))
    return tuple(replace(node, name=me.name) if node.node_id == me.node_id else node for node in listed)


def misnamed(me: Self, document: Document | None, board: Board, renamed: Callable[[str], bool]) -> str:
    """The problem, if an online node's name differs from the nodelist. `renamed` excuses a rename in progress."""
    called = {me.node_id: me.name} if me.is_listed else {}
    for node in document.nodes() if document is not None else ():
        card = board.card(node.node_id)
        if card.online and card.announcement is not None:
            called.setdefault(node.node_id, card.announcement.name)
        name = called.get(node.node_id, node.name)
        if name != node.name and not renamed(node.name):
            return Message(
                "corosync.conf lists {name} under a different name, {listed}. Correct the name in the file.",
                name=name,
                listed=node.name,
            )
    return ""


def _node_state(node: Node, me: Self, board: Board, trends: Trends, replica: Replica) -> NodeState:
    card = board.card(node.node_id)
    announced = card.announcement
    local = node.name == me.name
    return NodeState(
        name=node.name,
        node_id=node.node_id,
        votes=node.votes,
        links=node.links,
        address=me.address if local else (announced.address if announced else ""),
        local=local,
        online=True if local else (card.online if card.since_s is not None else None),
        since_s=card.since_s,
        fingerprint=me.fingerprint if local else (announced.fingerprint if announced else ""),
        sample=card.sample,
        link_states=card.link_states,
        totem=card.totem,
        version=me.version if local else (announced.version if announced else ""),
        certificate_ends_s=me.certificate_ends_s if local else (announced.certificate_ends_s if announced else None),
        clock_apart_s=0 if local else card.clock_apart_s,
        trends=trends,
        storages=card.storages,
        machines=card.machines,
        running_guests=card.running_guests,
        paused_guests=len(card.machines) - card.running_guests,
        no_machines=card.no_machines,
        emulates=card.emulates,
        unmet=card.unmet,
        simulates=card.simulates,
        waiting=card.waiting,
        maintenance=replica.machine.tree.find(f"nodes/{node.name}/maintenance") is not None,
        is_witness=roles.is_witness(replica.machine.tree, node.name),
    )


def store_state(replica: Replica, document: Document | None, board: Board, trouble: str = "") -> StoreState:
    """The reason for a read-only store names the missing nodes."""
    point = replica.machine.log.commit
    reason = "" if replica.writable else replica.reason
    if reason and document is not None and replica.needed_votes > replica.present_votes:
        missing = [node for node in document.nodes() if node.node_id not in replica.members]
        names = ", ".join(node.name for node in missing)
        reports = [
            Message("{name} reports: {trouble}", name=node.name, trouble=reported)
            for node in missing
            if (reported := board.card(node.node_id).trouble)
        ]
        reason = joined([reason, Message("Missing: {names}.", names=names) if missing else "", *reports])
    late = {one.node_id for one in replica.behind}
    lagging = tuple(node.name for node in document.nodes() if node.node_id in late) if document is not None else ()
    revision, disk_full = Revision(point.epoch, point.index), replica.failed_errno == errno.ENOSPC
    return StoreState(replica.writable, reason, revision, point.hash.hex(), trouble, lagging, disk_full)
