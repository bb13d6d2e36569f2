"""Quorum arithmetic over the electorate: the voters and their weights.

The voters are the nodes of the committed nodelist that have completed their first synchronization. corosync's own
quorum and a QDevice's vote never count, because they imply no copy of the log.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from cluster.replica.messages import VoterSet

Electorate = Mapping[int, int]  # node id → votes


def needed(electorate: Electorate) -> int:
    """The smallest number of votes that is more than half."""
    return sum(electorate.values()) // 2 + 1


def present(electorate: Electorate, nodes: Collection[int]) -> int:
    return sum(votes for node_id, votes in electorate.items() if node_id in nodes)


def is_majority(electorate: Electorate, nodes: Collection[int]) -> bool:
    return bool(electorate) and present(electorate, nodes) >= needed(electorate)


def is_quorum(voter_sets: Sequence[VoterSet], nodes: Collection[int]) -> bool:
    """Whether `nodes` may decide, whichever pending electorate commits. Any two quorums intersect: a half intersects
    every majority, and two halves that remove the same lost node are both majorities of the remainder. The exception is
    two disjoint halves that each declare a node of the other lost."""
    return bool(voter_sets) and all(
        intersects_every_majority(each.votes, nodes) if each.half else is_majority(each.votes, nodes)
        for each in voter_sets
    )


def intersects_every_majority(electorate: Electorate, nodes: Collection[int]) -> bool:
    """If true, at least one of `nodes` has stored each committed entry."""
    others = sum(electorate.values()) - present(electorate, nodes)
    return bool(electorate) and others < needed(electorate)


def covers_committed_entries(voter_sets: Sequence[VoterSet], nodes: Collection[int]) -> bool:
    return bool(voter_sets) and all(intersects_every_majority(each.votes, nodes) for each in voter_sets)


def without_lost_node(voter_sets: Sequence[VoterSet], node_id: int) -> tuple[VoterSet, ...]:
    """The voter sets that would apply if this voter were declared lost now."""
    last = voter_sets[-1]
    after = {each: votes for each, votes in last.votes.items() if each != node_id}
    return (*(VoterSet(each.since, each.votes, half=True) for each in voter_sets), VoterSet(last.since, after))


def majority_flushed_index(electorate: Electorate, flushed: Mapping[int, int]) -> int:
    """The highest index that a majority of the votes holds; `flushed` is node id → index. 0 when there is none."""
    missing_votes = needed(electorate)
    for index, votes in sorted(
        [(flushed.get(node_id, 0), votes) for node_id, votes in electorate.items()], reverse=True
    ):
        missing_votes -= votes
        if missing_votes <= 0:
            return index
    return 0


def next_step(current: Electorate, configured: Electorate, ready: Collection[int]) -> dict[int, int] | None:
    """The next single-node step towards the configured electorate, if any. Removals come first, beginning with one
    that the `ready` nodes can commit. A new node is added only once it is ready."""
    unlisted = sorted(current.keys() - configured.keys()) if len(current) > 1 else []
    if steps := [{each: votes for each, votes in current.items() if each != node_id} for node_id in unlisted]:
        return next((each for each in steps if is_majority(each, ready)), steps[0])
    after = dict(current)
    for node_id in sorted(configured):
        votes = configured[node_id]
        if node_id in current and votes != current[node_id]:
            after[node_id] = votes
            return after
        if node_id not in current and node_id in ready:
            after[node_id] = votes
            return after
    return None
