"""Computes votes and quorum before and after a node's removal, by votequorum's rules. Pure."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from cluster.control.membership_requests import RemovalPreview, VoteCount
from cluster.errors import Conflict, NoQuorum, NotFound
from cluster.health.what_if import quorum
from cluster.message import Message, joined
from cluster.model import Node


def plan_removal(
    nodes: Iterable[Node], online: Collection[str], name: str, writable: bool | None = None
) -> RemovalPreview:
    """If `writable` is None, the configured votes decide whether the cluster is quorate now. Raises NotFound."""
    nodes = tuple(nodes)
    node = next((one for one in nodes if one.name == name), None)
    if node is None:
        raise NotFound(Message("No node named {name} is part of the cluster.", name=name))
    rest = tuple(one for one in nodes if one is not node)
    before, after = _count_votes(nodes, online), _count_votes(rest, online)
    obstacle = _obstacle(name, rest, before, after, writable)
    return RemovalPreview(name, node.node_id, name in online, before, after, obstacle, _warnings(rest, after))


def order_of(plan: RemovalPreview) -> tuple[str, ...]:
    """The recommended steps for this removal."""
    guests = sum(1 for each in plan.references if each.kind == "guest")
    first: tuple[str, ...] = ()
    if guests:
        one = Message("Migrate or stop the 1 guest of {node}.", node=plan.node)
        many = Message("Migrate or stop the {count} guests of {node}.", count=guests, node=plan.node)
        first = (joined([one if guests == 1 else many, Message("Evacuating the node migrates them for you.")]),)
    if plan.online:
        return (
            *first,
            Message("Remove {node}: it disconnects cleanly and shows a notice in its web interface.", node=plan.node),
            Message("On that node, choose Leave cluster to use it standalone, or power it off."),
        )
    return (
        *first,
        Message("Make sure that {node} stays powered off.", node=plan.node),
        Message("Remove {node}.", node=plan.node),
        Message("If it is started again, it detects the removal and stays out of the cluster."),
    )


def check_plan(plan: RemovalPreview) -> None:
    """Raises Conflict or NoQuorum with the plan's obstacle."""
    if plan.obstacle:
        raise (NoQuorum if plan.after.nodes else Conflict)(plan.obstacle)


def _count_votes(nodes: tuple[Node, ...], online: Collection[str]) -> VoteCount:
    votes = {node.node_id: node.votes for node in nodes}
    present = [node.node_id for node in nodes if node.name in online]
    decided = quorum.decide(votes, present, quorum.Options())
    quorate = decided.quorate and bool(nodes)
    return VoteCount(len(nodes), len(present), decided.expected_votes, decided.total_votes, decided.quorum, quorate)


def _obstacle(name: str, rest: tuple[Node, ...], before: VoteCount, after: VoteCount, writable: bool | None) -> str:
    if not rest:
        return Message("{name} is the last node of the cluster and cannot be removed.", name=name)
    if not (before.quorate if writable is None else writable):
        return Message(
            "The cluster has no quorum: {present_votes} of the {needed_votes} votes needed are present. Bring more"
            " nodes online first.",
            present_votes=before.present_votes,
            needed_votes=before.needed_votes,
        )
    if not after.quorate:
        return Message(
            "Without {name} the cluster would have no quorum: {present_votes} votes would be present and "
            "{needed_votes} needed. Bring more nodes online, or remove permanently failed nodes first.",
            name=name,
            present_votes=after.present_votes,
            needed_votes=after.needed_votes,
        )
    return ""


def _warnings(rest: tuple[Node, ...], after: VoteCount) -> tuple[str, ...]:
    if len(rest) == 2:
        return (Message("Two nodes remain: when either fails, the other has no quorum."),)
    if after.quorate and len(rest) > 1 and after.present_votes == after.needed_votes:
        return (Message("After the removal, losing one vote would break quorum."),)
    return ()
