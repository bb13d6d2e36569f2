"""Votes are counted exactly, and change one node at a time."""

from __future__ import annotations

from itertools import combinations

import pytest

from cluster.replica.electorate import (
    is_majority,
    is_quorum,
    majority_flushed_index,
    needed,
    next_step,
    present,
    without_lost_node,
)
from cluster.replica.messages import VoterSet


@pytest.mark.parametrize(("votes", "majority"), [(1, 1), (2, 2), (3, 2), (4, 3), (5, 3), (6, 4), (7, 4)])
def test_a_majority_is_more_than_half(votes: int, majority: int) -> None:
    electorate = dict.fromkeys(range(1, votes + 1), 1)
    assert needed(electorate) == majority
    assert is_majority(electorate, range(1, majority + 1)) and not is_majority(electorate, range(1, majority))


def test_votes_are_weighted_and_non_voters_have_none() -> None:
    electorate = {1: 3, 2: 1, 3: 1}
    assert present(electorate, {1, 9}) == 3 and is_majority(electorate, {1})
    assert not is_majority(electorate, {2, 3, 4, 5, 6})


def test_an_empty_set_is_no_majority() -> None:
    assert not is_majority({}, {1}) and not is_quorum([], {1}) and not is_quorum([VoterSet(0, {})], {1})


def test_a_quorum_needs_a_majority_of_every_pending_electorate() -> None:
    both = [VoterSet(0, {1: 1, 2: 1}), VoterSet(5, {1: 1, 2: 1, 3: 1})]
    assert is_quorum(both, {1, 2})
    assert not is_quorum(both, {1, 3})


@pytest.mark.parametrize("count", range(1, 7))
def test_any_two_quorums_intersect(count: int) -> None:
    """This includes a half that removes a lost node, whether or not the other quorum has seen that removal."""
    nodes = range(1, count + 1)
    weights = [dict.fromkeys(nodes, 1), {node_id: 2 if node_id == 1 else 1 for node_id in nodes}]
    groups = [set(some) for size in nodes for some in combinations(nodes, size)]
    for electorate in weights:
        before = [VoterSet(0, electorate)]
        ways = [before, without_lost_node(before, count)] if count > 1 else [before]
        may = [group for way in ways for group in groups if is_quorum(way, group)]
        assert may and all(one & other for one, other in combinations(may, 2))


@pytest.mark.parametrize(
    ("electorate", "held", "index"),
    [
        ({1: 1}, {1: 7}, 7),
        ({1: 1, 2: 1, 3: 1}, {1: 9, 2: 5, 3: 7}, 7),
        ({1: 1, 2: 1, 3: 1}, {1: 9, 3: 7}, 7),
        ({1: 1, 2: 1, 3: 1}, {1: 9}, 0),
        ({1: 1, 2: 1, 3: 1}, {1: 9, 4: 9, 5: 9}, 0),
        ({1: 3, 2: 1, 3: 1}, {1: 4, 2: 9, 3: 9}, 4),
        ({1: 1, 2: 1}, {1: 9, 2: 3}, 3),
        ({}, {1: 9}, 0),
    ],
)
def test_the_majority_index_is_weighted_by_votes(electorate: dict[int, int], held: dict[int, int], index: int) -> None:
    assert majority_flushed_index(electorate, held) == index


def test_removals_precede_weight_changes_and_additions() -> None:
    configured = {1: 2, 3: 1, 4: 1, 5: 1}
    step: dict[int, int] | None = {1: 1, 2: 1, 3: 1}
    seen = []
    while step is not None:
        seen.append(step)
        step = next_step(step, configured, ready={1, 3, 5})
    assert seen == [{1: 1, 2: 1, 3: 1}, {1: 1, 3: 1}, {1: 2, 3: 1}, {1: 2, 3: 1, 5: 1}]


def test_a_node_whose_vote_is_needed_is_removed_after_the_absent_one() -> None:
    assert next_step({1: 2, 2: 1, 3: 1}, {2: 1}, ready={1, 2}) == {1: 2, 2: 1}


def test_the_last_voter_is_never_removed() -> None:
    assert next_step({1: 1}, {2: 1}, ready={1}) is None
    assert next_step({1: 1}, {2: 1}, ready={1, 2}) == {1: 1, 2: 1}
    assert next_step({1: 1, 2: 1}, {2: 1}, ready={1, 2}) == {2: 1}


def test_every_majority_before_a_step_meets_every_majority_after_it() -> None:
    """This is why single-node changes are safe with equal votes."""
    nodes = range(1, 7)
    for size in range(1, 6):
        before = dict.fromkeys(range(1, size + 1), 1)
        for configured in (dict.fromkeys(range(1, size + 2), 1), dict.fromkeys(range(1, size), 1)):
            after = next_step(before, configured, ready=nodes)
            if after is None:
                continue
            groups = [set(group) for count in nodes for group in combinations(nodes, count)]
            assert not any(
                is_majority(before, one) and is_majority(after, other) and not one & other
                for one in groups
                for other in groups
            )
