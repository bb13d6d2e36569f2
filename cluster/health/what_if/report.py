"""The result of a simulated failure in sentences: each partition's state, the consequences and the next step. Pure.

Restoring nodes and links is always safe. Lowering the expected votes never is, and is never recommended.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from cluster.health.what_if.outcome import Configured, Outcome, Side
from cluster.message import Message, joined, listed

NAMES_MAX = 4


@dataclass(frozen=True, slots=True)
class Report:
    """`level` is good, warning or bad. `sentence` is the headline, and `sides` has the sentences of each partition."""

    level: str
    sentence: str
    sides: tuple[tuple[str, ...], ...]
    consequences: tuple[str, ...]
    step: str


def describe(configured: Configured, outcome: Outcome) -> Report:
    return Report(
        level(outcome),
        _headline(outcome),
        tuple(tuple(_of_side(side)) for side in outcome.sides),
        tuple(_consequences(outcome)),
        _step(configured, outcome),
    )


def level(outcome: Outcome) -> str:
    writable = [side for side in outcome.sides if side.writable]
    if not writable or sum(side.quorate is True for side in outcome.sides) > 1:
        return "bad"
    whole = len(outcome.sides) == 1 and not outcome.off
    return "good" if whole and writable[0].quorate else "warning"


def level_of(side: Side) -> str:
    if side.quorate is None:
        return "unknown"
    return "good" if side.quorate and side.writable else "warning" if side.quorate or side.writable else "bad"


def _names(of: Sequence[str]) -> str:
    return listed(of, NAMES_MAX)


def _headline(outcome: Outcome) -> str:
    quorate = [side for side in outcome.sides if side.quorate]
    writable = [side for side in outcome.sides if side.writable]
    if not outcome.sides:
        return Message("All nodes would be offline.")
    if any(side.apart for side in outcome.sides):
        return Message("Some nodes would reach only part of their partition, so the result is unpredictable.")
    if len(quorate) > 1:
        return Message("Split brain: more than one partition would be quorate.")
    if writable and writable[0].quorate:
        nodes = writable[0].nodes
        if len(outcome.sides) == 1 and not outcome.off:
            return Message("All nodes keep quorum.")
        if len(nodes) == 1:
            return Message("{name} keeps quorum.", name=nodes[0])
        return Message("{names} keep quorum.", names=_names(nodes))
    if writable:
        return Message(
            "{names} would have a majority for the configuration store, but no corosync quorum.",
            names=_names(writable[0].nodes),
        )
    if quorate:
        return Message(
            "{names} would stay quorate, but the configuration would be read-only.", names=_names(quorate[0].nodes)
        )
    return Message("The cluster would lose quorum, and the configuration would be read-only.")


def _of_side(side: Side) -> Iterable[str]:
    if side.apart:
        pairs = [listed(pair) for pair in side.apart]
        yield Message("No link would connect {names}, so the membership would be unstable.", names=_names(pairs))
        yield Message("With partition healing, nodes withdraw in favor of a fully connected majority, if there is one.")
        return
    votes = {"votes": side.votes, "expected": side.expected_votes, "needed": side.needed_votes}
    if side.witness:
        yield Message("{votes} of {expected} votes, including the QDevice; {needed} needed.", **votes)
    else:
        yield Message("{votes} of {expected} votes; {needed} needed.", **votes)
    if side.waits_for_all:
        yield Message("Quorum requires all nodes to have been online together once (wait_for_all).")
    if side.quorate and side.votes < side.needed_votes:
        yield Message("This partition has half of the votes and wins the tie (auto_tie_breaker).")
    if side.writable:
        yield Message(
            "Writable: {store_votes} votes store changes, {store_needed} are required.",
            store_votes=side.store_votes,
            store_needed=side.store_needed,
        )
        if side.spare_votes > 1:
            yield Message("{count} more votes can be lost.", count=side.spare_votes)
        else:
            yield Message("1 more vote can be lost.") if side.spare_votes else Message("No further vote can be lost.")
    elif side.quorate:
        yield Message(
            "Read-only despite quorum: the nodes that store changes have {votes} of the {needed} required votes.",
            votes=side.store_votes,
            needed=side.store_needed,
        )
    else:
        yield Message("Read-only: configuration changes are refused.")


def _consequences(outcome: Outcome) -> Iterable[str]:
    quorate = [side for side in outcome.sides if side.quorate]
    writable = [side for side in outcome.sides if side.writable]
    if len(quorate) > 1:
        yield Message(
            "Services that rely on corosync's quorum could run twice. "
            "The configuration store is safe, because only a majority can write to it."
        )
    if outcome.off or len(outcome.sides) > 1:
        yield Message("No acknowledged change is lost: a majority of the votes has it on disk.")
        yield Message(
            "A change in progress ends with an unknown outcome, which can be looked up later by its request ID."
        )
    waiting = [name for side in outcome.sides if not side.writable for name in side.nodes]
    if writable and waiting:
        yield Message("{names} would be read-only, and would resynchronize after reconnecting.", names=_names(waiting))
    elif waiting:
        yield Message("The configuration stays readable, but cannot be changed until a majority is connected again.")
    best = writable[0] if writable else next(iter(outcome.sides), None)
    if outcome.off and (best is None or not best.complete):
        off = _names(outcome.off)
        if len(outcome.off) == 1:
            yield Message("The latest changes might exist only on {name}: keep its disks.", name=off)
        else:
            yield Message("The latest changes might exist only on {names}: keep their disks.", names=off)


def _step(configured: Configured, outcome: Outcome) -> str:
    writable = [side for side in outcome.sides if side.writable]
    if any(side.apart for side in outcome.sides):
        return Message("Repair the links until all nodes of each partition reach each other, then check again.")
    if writable:
        off = _names(outcome.off)
        others = _names([name for side in outcome.sides if side is not writable[0] for name in side.nodes])
        if off and others:
            action = Message("Start {off} and repair the links to {others}", off=off, others=others)
        elif off:
            action = Message("Start {off}", off=off)
        elif others:
            action = Message("Repair the links to {others}", others=others)
        else:
            return Message("No action is needed.")
        caution = "" if writable[0].spare_votes else Message("Until then, do not take another node offline.")
        return joined([Message("{action}; nodes resynchronize automatically.", action=action), caution])
    back = _smallest_return(configured, outcome)
    if not back:
        return Message("Start the nodes.")
    if len(back) == 1:
        action = Message("Bring {name} back online: its votes make the configuration writable again.", name=back[0])
    else:
        action = Message(
            "Bring {names} back online: their votes make the configuration writable again.", names=_names(back)
        )
    return joined([action, Message("Do not lower the expected votes instead.")])


def _smallest_return(configured: Configured, outcome: Outcome) -> list[str]:
    """The fewest nodes whose return makes the strongest partition writable."""
    best = next(iter(outcome.sides), None)
    inside = set(best.nodes) if best is not None else set()
    have, needed = (best.store_votes, best.store_needed) if best is not None else (0, outcome.configured_votes // 2 + 1)
    back: list[str] = []
    for node in sorted(configured.nodes, key=lambda one: (-one.votes, one.node_id)):
        if have < needed and node.name not in inside:
            back.append(node.name)
            have += node.votes
    return back
