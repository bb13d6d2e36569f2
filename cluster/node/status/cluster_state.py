"""The cluster as one value for pages and programs: configuration, membership, quorum, the board and the store, joined.

Pure: everything is handed in. The nodelist of the committed corosync.conf says which nodes there are; the board says
which are online; the engine's quorum notice says what votequorum counts.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace

from cluster.corosync.conf import Document
from cluster.message import Message
from cluster.model import ClusterState, Node, NodeState, Revision, StoreState, Trends
from cluster.node.status.board import Board
from cluster.replica.replica import Replica
from cluster.replica.views import View


@dataclass(frozen=True, slots=True)
class Self:
    """This node as it knows itself. `is_listed` also where the nodelist has another name for it."""

    name: str
    node_id: int
    address: str
    fingerprint: str
    trouble: str = ""
    version: str = ""
    certificate_ends_s: float | None = None
    is_listed: bool = True


def cluster_state(
    me: Self, engine: str, document: Document | None, view: View | None, board: Board, replica: Replica, problem: str,
    trends: Callable[[str], Trends] = lambda name: Trends(),
) -> ClusterState:  # fmt: skip
    """What this node would show now. `document` is None on a stand-alone node."""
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
    """The nodelist, with this node by its own name; without a vote when the cluster has taken it out."""
    if document is None:
        return (Node(me.name, me.node_id, 1),)
    listed = document.nodes()
    if document.node(me.name) is not None:
        return listed
    if not me.is_listed:
        return (*listed, Node(me.name, me.node_id, 0))
    return tuple(replace(node, name=me.name) if node.node_id == me.node_id else node for node in listed)


def misnamed(me: Self, document: Document | None, board: Board, renamed: Callable[[str], bool]) -> str:
    """A sentence where a node that is here calls itself otherwise than the nodelist does. `renamed` tells of a name
    whether its node was given it and is about to take it."""
    called = {me.node_id: me.name} if me.is_listed else {}
    for node in document.nodes() if document is not None else ():
        card = board.card(node.node_id)
        if card.online and card.announcement is not None:
            called.setdefault(node.node_id, card.announcement.name)
        name = called.get(node.node_id, node.name)
        if name != node.name and not renamed(node.name):
            return Message(
                "corosync.conf lists {name} under a different name, {name2}. Correct the name in the file.",
                name=name,
                name2=node.name,
            )
    return ""


def _node_state(node: Node, me: Self, board: Board, trends: Trends, replica: Replica) -> NodeState:
    card = board.card(node.node_id)
    said = card.announcement
    local = node.name == me.name
    return NodeState(
        name=node.name,
        node_id=node.node_id,
        votes=node.votes,
        links=node.links,
        address=me.address if local else (said.address if said else ""),
        local=local,
        online=True if local else (card.online if card.since_s is not None else None),
        since_s=card.since_s,
        fingerprint=me.fingerprint if local else (said.fingerprint if said else ""),
        sample=card.sample,
        link_states=card.link_states,
        totem=card.totem,
        version=me.version if local else (said.version if said else ""),
        certificate_ends_s=me.certificate_ends_s if local else (said.certificate_ends_s if said else None),
        clock_apart_s=0 if local else card.clock_apart_s,
        trends=trends,
        storages=card.storages,
        machines=card.machines,
        no_machines=card.no_machines,
        emulates=card.emulates,
        simulates=card.simulates,
        waiting=card.waiting,
        maintenance=replica.machine.tree.find(f"nodes/{node.name}/maintenance") is not None,
    )


def store_state(replica: Replica, document: Document | None, board: Board, trouble: str = "") -> StoreState:
    """Writable or not, and why in one sentence, with the nodes that are missing by name."""
    point = replica.machine.log.commit
    reason = "" if replica.writable else replica.reason
    if reason and document is not None and replica.needed_votes > replica.present_votes:
        missing = [node for node in document.nodes() if node.node_id not in replica.members]
        if missing:
            reason = f"{reason} Missing: {', '.join(node.name for node in missing)}."
        troubled = [(node.name, board.card(node.node_id).trouble) for node in missing]
        reason = " ".join(
            [
                reason,
                *(
                    Message("{name} reports: {trouble}", name=name, trouble=trouble)
                    for name, trouble in troubled
                    if trouble
                ),
            ]
        )
    late = {one.node_id for one in replica.behind}
    lagging = tuple(node.name for node in document.nodes() if node.node_id in late) if document is not None else ()
    return StoreState(replica.writable, reason, Revision(point.epoch, point.index), point.hash.hex(), trouble, lagging)
