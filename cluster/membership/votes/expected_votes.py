"""Computes the effect of temporarily lowering the expected votes. Pure.

Only corosync's quorum changes. The store always counts the configured votes (`docs/internals/contract.md`)."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping

from cluster.control.link_requests import Absent, ExpectedPlan
from cluster.errors import Conflict, InvalidInput
from cluster.message import Message, joined
from cluster.model import Node, Quorum

LASTS_MIN_S, LASTS_MAX_S = 60, 24 * 3600


def plan_expected(
    nodes: Iterable[Node], quorum: Quorum, members: Collection[int], answering: dict[str, tuple[str, ...]], votes: int
) -> ExpectedPlan:
    """`answering` maps absent nodes to the addresses at which they respond. Raises InvalidInput."""
    nodes = tuple(nodes)
    configured = sum(node.votes for node in nodes)
    if not 1 <= votes <= max(configured, quorum.total_votes):
        message = Message("Expected votes must be from 1 to {configured}, the configured total.", configured=configured)
        raise InvalidInput(message, fields={"expected": message})
    absent = tuple(
        Absent(node.name, node.votes, answering.get(node.name, ())) for node in nodes if node.node_id not in members
    )
    needed = max(votes, quorum.total_votes) // 2 + 1
    quorate = quorum.total_votes >= needed
    return ExpectedPlan(
        votes=votes,
        configured_votes=configured,
        present_votes=quorum.total_votes,
        needed_now=quorum.quorum,
        needed_votes=needed,
        quorate=quorate,
        absent=absent,
        sentences=tuple(_sentences(votes, configured, quorum, needed, absent)),
        obstacle=_obstacle(votes, configured, absent),
    )


def check_plan(plan: ExpectedPlan, force: bool) -> None:
    if plan.obstacle and not force:
        raise Conflict(plan.obstacle)


def lasts_s(seconds: int) -> int:
    if not LASTS_MIN_S <= seconds <= LASTS_MAX_S:
        message = f"The duration must be from {LASTS_MIN_S} seconds to {LASTS_MAX_S // 3600} hours."
        raise InvalidInput(message, fields={"lasts-s": message})
    return seconds


def responding_nodes(addresses: Mapping[str, tuple[str, ...]]) -> str:
    nodes = sorted(addresses.items())
    return joined((Message("{node} answers at {names}", node=node, names=", ".join(at)) for node, at in nodes), "; ")


def _obstacle(votes: int, configured: int, absent: tuple[Absent, ...]) -> str:
    alive = {one.node: one.answers_at for one in absent if one.answers_at}
    if votes >= configured or not alive:
        return ""
    return Message(
        "{responding}. A running node may continue on its own, which causes a split brain. Power it off or repair the "
        "links, or use force to continue anyway.",
        responding=responding_nodes(alive),
    )


def _sentences(votes: int, configured: int, quorum: Quorum, needed: int, absent: tuple[Absent, ...]) -> Iterator[str]:
    present = quorum.total_votes
    yield Message(
        "{configured} votes are configured and {present} present; {needed} are needed now.",
        configured=configured,
        present=present,
        needed=quorum.quorum,
    )
    outcome = (
        Message("this partition would be quorate.")
        if present >= needed
        else Message("this partition would not be quorate.")
    )
    yield Message(
        "With {votes} expected, {needed} would be needed: {outcome}", votes=votes, needed=needed, outcome=outcome
    )
    if present * 2 <= configured:
        yield Message("The configuration stays read-only, because changes need a majority of the configured votes.")
        if present >= needed:
            yield Message(
                "This node can then start its guests, except HA guests. Guests that wait to start at boot will start."
            )
    if len(absent) == 1:
        yield Message("This is only safe if {name} is powered off.", name=absent[0].node)
    elif absent:
        yield Message("This is only safe if {names} are powered off.", names=", ".join(one.node for one in absent))
