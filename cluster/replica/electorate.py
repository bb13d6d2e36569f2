"""Vote arithmetic: who votes, and what a majority is.

The voters are the nodes of the committed nodelist that have completed their first synchronization. A change affects
one voter at a time, and needs a majority of both the old and the new voters. Half of the old is enough if the
departing node was declared permanently lost (docs/decisions has the reasons).
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from cluster.replica.messages import InForce

Electorate = Mapping[int, int]  # node id → votes


def needed(electorate: Electorate) -> int:
    """The smallest number of votes that is more than half."""
    return sum(electorate.values()) // 2 + 1


def present(electorate: Electorate, nodes: Collection[int]) -> int:
    return sum(votes for node_id, votes in electorate.items() if node_id in nodes)


def is_majority(electorate: Electorate, nodes: Collection[int]) -> bool:
    return bool(electorate) and present(electorate, nodes) >= needed(electorate)


def are_enough(in_force: Sequence[InForce], nodes: Collection[int]) -> bool:
    """May these nodes decide, whichever of the electorates turns out to count? Any two groups that may have a member in
    common: a majority has one with every half, and who counts on half is a majority of what comes after it."""
    return bool(in_force) and all(
        sees_what_a_majority_kept(one.votes, nodes) if one.half else is_majority(one.votes, nodes) for one in in_force
    )


def sees_what_a_majority_kept(electorate: Electorate, nodes: Collection[int]) -> bool:
    """Is there no majority without one of these nodes? Then whatever a majority once kept, one of them has."""
    others = sum(electorate.values()) - present(electorate, nodes)
    return bool(electorate) and others < needed(electorate)


def all_see_what_a_majority_kept(in_force: Sequence[InForce], nodes: Collection[int]) -> bool:
    return bool(in_force) and all(sees_what_a_majority_kept(one.votes, nodes) for one in in_force)


def without(in_force: Sequence[InForce], node_id: int) -> tuple[InForce, ...]:
    """What would count if that voter were declared gone for good now."""
    last = in_force[-1]
    after = {one: votes for one, votes in last.votes.items() if one != node_id}
    return (*(InForce(one.since, one.votes, half=True) for one in in_force), InForce(last.since, after))


def index_held_by_majority(electorate: Electorate, held: Mapping[int, int]) -> int:
    """The highest index that a majority of the votes holds; `held` is node id → index. 0 when there is none."""
    lacking = needed(electorate)
    for index, votes in sorted([(held.get(node_id, 0), votes) for node_id, votes in electorate.items()], reverse=True):
        lacking -= votes
        if lacking <= 0:
            return index
    return 0


def next_step(current: Electorate, configured: Electorate, ready: Collection[int]) -> dict[int, int] | None:
    """The next electorate on the way to the configured one, one node changed; None when there is nothing to do.

    Nodes that left the configuration go first, then new weights, then newcomers in `ready` come in.
    """
    after = dict(current)
    for node_id in sorted(current):
        if node_id not in configured and len(current) > 1:
            del after[node_id]
            return after
    for node_id in sorted(configured):
        votes = configured[node_id]
        if node_id in current and votes != current[node_id]:
            after[node_id] = votes
            return after
        if node_id not in current and node_id in ready:
            after[node_id] = votes
            return after
    return None
