"""Expecting fewer votes than are configured, for a while: what it would mean in numbers, and whether it may be. Pure.

It is for a survivor whose others are certainly off: corosync then lets what asks it go on. The store is not among that:
it counts the configured votes and stays as it was (`docs/internals/contract.md`). Who acts on it is
`cluster/node/membership/expected_votes.py`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable

from cluster.control.link_requests import Absent, ExpectedPlan
from cluster.errors import Conflict, InvalidInput
from cluster.message import Message
from cluster.model import Node, Quorum

LASTS_MIN_S, LASTS_MAX_S, LASTS_S = 60, 24 * 3600, 600


def plan_expected(
    nodes: Iterable[Node], quorum: Quorum, members: Collection[int], answering: dict[str, tuple[str, ...]], votes: int
) -> ExpectedPlan:
    """`answering`: absent node → addresses where something answers. Raises InvalidInput."""
    nodes = tuple(nodes)
    configured = sum(node.votes for node in nodes)
    if not 1 <= votes <= max(configured, quorum.total_votes):
        sentence = Message(
            "Expected votes must be from 1 to {configured}, the configured total.", configured=configured
        )
        raise InvalidInput(sentence, fields={"expected": sentence})
    absent = tuple(
        Absent(node.name, node.votes, answering.get(node.name, ())) for node in nodes if node.node_id not in members
    )
    needed = max(votes, quorum.total_votes) // 2 + 1
    quorate = quorum.total_votes >= needed
    return ExpectedPlan(
        votes, configured, quorum.total_votes, quorum.quorum, needed, quorate, absent,
        tuple(_sentences(votes, configured, quorum, needed, quorate, absent)), _obstacle(votes, configured, absent),
    )  # fmt: skip


def check_plan(plan: ExpectedPlan, force: bool) -> None:
    """Raises Conflict with the plan's obstacle."""
    if plan.obstacle and not force:
        raise Conflict(plan.obstacle)


def lasts_s(seconds: int) -> int:
    """Raises InvalidInput."""
    if not LASTS_MIN_S <= seconds <= LASTS_MAX_S:
        sentence = f"This lasts from {LASTS_MIN_S} seconds to {LASTS_MAX_S // 3600} hours."
        raise InvalidInput(sentence, fields={"lasts-s": sentence})
    return seconds


def _obstacle(votes: int, configured: int, absent: tuple[Absent, ...]) -> str:
    alive = [one for one in absent if one.answers_at]
    if votes >= configured or not alive:
        return ""
    said = "; ".join(
        Message("{node} answers at {names}", node=one.node, names=", ".join(one.answers_at)) for one in alive
    )
    return Message(
        "{said}. A running node may continue on its own, which causes a split brain. Power it off or repair the "
        "links, or use force to continue anyway.",
        said=said,
    )


def _sentences(
    votes: int, configured: int, quorum: Quorum, needed: int, quorate: bool, absent: tuple[Absent, ...]
) -> list[str]:
    said = [
        Message(
            "{configured} votes are configured and {total_votes} present; {quorum} are needed now.",
            configured=configured,
            total_votes=quorum.total_votes,
            quorum=quorum.quorum,
        ),
        f"With {votes} expected, {needed} would be needed: this partition would {'' if quorate else 'not '}be quorate.",
    ]
    if quorum.total_votes * 2 <= configured:
        said.append(
            Message("The configuration stays read-only, because changes need a majority of the configured votes.")
        )
    if absent:
        names = ", ".join(one.node for one in absent)
        said.append(f"This is only safe if {names} {'is' if len(absent) == 1 else 'are'} powered off.")
    return said
