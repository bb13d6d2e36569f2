"""The result of a simulated failure in sentences: each partition's state, the consequences and the next step.

Pure text. Bringing nodes and links back is always safe; making do with fewer votes never is, and is never advised.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from cluster.health.what_if.outcome import Configured, Side, Supposed
from cluster.message import Message

NAMES_MAX = 4


@dataclass(frozen=True, slots=True)
class Told:
    """`sentence` is the one thing to know; `sides` are sentences of each side; `level` is good, warning or bad."""

    level: str
    sentence: str
    sides: tuple[tuple[str, ...], ...]
    consequences: tuple[str, ...]
    step: str


def tell(configured: Configured, supposed: Supposed) -> Told:
    return Told(
        level(supposed),
        _headline(supposed),
        tuple(tuple(_of_side(side)) for side in supposed.sides),
        tuple(_consequences(configured, supposed)),
        _step(configured, supposed),
    )


def level(supposed: Supposed) -> str:
    writable = [side for side in supposed.sides if side.writable]
    if not writable or sum(side.quorate is True for side in supposed.sides) > 1:
        return "bad"
    whole = len(supposed.sides) == 1 and not supposed.off
    return "good" if whole and writable[0].quorate else "warning"


def level_of(side: Side) -> str:
    if side.quorate is None:
        return "unknown"
    return "good" if side.quorate and side.writable else "warning" if side.quorate or side.writable else "bad"


def names(of: Sequence[str]) -> str:
    """`alpha`, `alpha and beta`, `alpha, beta, gamma, delta and 3 more`."""
    shown = list(of[:NAMES_MAX])
    if len(of) > NAMES_MAX:
        return f"{', '.join(shown)} and {len(of) - NAMES_MAX} more"
    return " and ".join([*([", ".join(shown[:-1])] if shown[:-1] else []), *shown[-1:]])


def _headline(supposed: Supposed) -> str:
    quorate = [side for side in supposed.sides if side.quorate]
    writable = [side for side in supposed.sides if side.writable]
    if not supposed.sides:
        return Message("All nodes would be offline.")
    if any(side.apart for side in supposed.sides):
        return Message("Some nodes would reach only part of their partition, so the result is unpredictable.")
    if len(quorate) > 1:
        return Message("Split brain: more than one partition would be quorate.")
    if writable and writable[0].quorate:
        everyone = len(supposed.sides) == 1 and not supposed.off
        return (
            Message("All nodes keep quorum.")
            if everyone
            else f"{names(writable[0].nodes)} {_keep(writable[0].nodes)} quorum."
        )
    if writable:
        return Message(
            "{names} would have a majority for the configuration store, but no corosync quorum.",
            names=names(writable[0].nodes),
        )
    if quorate:
        return Message(
            "{names} would stay quorate, but the configuration would be read-only.", names=names(quorate[0].nodes)
        )
    return Message("The cluster would lose quorum, and the configuration would be read-only.")


def _of_side(side: Side) -> Iterable[str]:
    if side.apart:
        pairs = [f"{one} and {other}" for one, other in side.apart]
        yield Message("No link would connect {names}, so the membership would be unstable.", names=names(pairs))
        return
    device = ", including the QDevice" if side.witness else ""
    yield f"{side.votes} of {side.expected_votes} votes{device}; {side.needed_votes} needed."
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
        yield f"{_more(side.spare_votes)} can be lost." if side.spare_votes else Message("No further vote can be lost.")
    elif side.quorate:
        yield (
            Message(
                "Read-only despite quorum: the nodes that store changes have {store_votes} of the {store_needed} "
                "required votes.",
                store_votes=side.store_votes,
                store_needed=side.store_needed,
            )
        )
    else:
        yield Message("Read-only: configuration changes are refused.")


def _consequences(configured: Configured, supposed: Supposed) -> Iterable[str]:
    quorate = [side for side in supposed.sides if side.quorate]
    writable = [side for side in supposed.sides if side.writable]
    if len(quorate) > 1:
        yield (
            Message(
                "Services that rely on corosync's quorum could run twice. "
                "The configuration store is safe, because only a majority can write to it."
            )
        )
    if supposed.off or len(supposed.sides) > 1:
        yield Message("No acknowledged change is lost: a majority of the votes has it on disk.")
        yield Message(
            "A change in progress ends with an unknown outcome, which can be looked up later by its request ID."
        )
    waiting = [name for side in supposed.sides if not side.writable for name in side.nodes]
    if writable and waiting:
        yield Message("{names} would be read-only, and would resynchronize after reconnecting.", names=names(waiting))
    elif waiting:
        yield Message("The configuration stays readable, but cannot be changed until a majority is connected again.")
    best = writable[0] if writable else next(iter(supposed.sides), None)
    if supposed.off and (best is None or not best.complete):
        yield (
            f"The latest changes might exist only on {names(supposed.off)}: "
            f"keep {'its' if len(supposed.off) == 1 else 'their'} disks."
        )


def _step(configured: Configured, supposed: Supposed) -> str:
    writable = [side for side in supposed.sides if side.writable]
    if any(side.apart for side in supposed.sides):
        return Message("Repair the links until all nodes of each partition reach each other, then check again.")
    if writable:
        others = [name for side in supposed.sides if side is not writable[0] for name in side.nodes]
        wishes = [f"start {names(supposed.off)}"] * bool(supposed.off) + [
            f"repair the links to {names(others)}"
        ] * bool(others)
        if not wishes:
            return Message("No action is needed.")
        care = "" if writable[0].spare_votes else Message(" Until then, do not take another node offline.")
        wish = " and ".join(wishes)
        return f"{wish[0].upper()}{wish[1:]}; nodes resynchronize automatically.{care}"
    back = _smallest_return(configured, supposed)
    if not back:
        return Message("Start the nodes.")
    return (
        f"Bring {names(back)} back online: {'its' if len(back) == 1 else 'their'} votes make the configuration "
        "writable again. Do not lower the expected votes instead."
    )


def _smallest_return(configured: Configured, supposed: Supposed) -> list[str]:
    """The fewest nodes that would make the strongest side writable again: those with the most votes first."""
    best = next(iter(supposed.sides), None)
    inside = set(best.nodes) if best is not None else set()
    have, needed = (
        (best.store_votes, best.store_needed) if best is not None else (0, supposed.configured_votes // 2 + 1)
    )
    back: list[str] = []
    for node in sorted(configured.nodes, key=lambda one: (-one.votes, one.node_id)):
        if have < needed and node.name not in inside:
            back.append(node.name)
            have += node.votes
    return back


def _more(count: int) -> str:
    return f"{count} more vote" if count == 1 else f"{count} more votes"


def _keep(of: Sequence[str]) -> str:
    return "keeps" if len(of) == 1 else "keep"
