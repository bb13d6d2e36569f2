"""A node that never comes back: somebody says so, and half of the votes go on without it. Less than half never do."""

from __future__ import annotations

import pytest

from cluster.replica.effects import Done, NotSent
from cluster.replica.events import DeclaredLost
from cluster.replica.operations import ElectorateChange, encode_body, may_propose
from cluster.replica.replica import Phase
from tests.replica.table import ALPHA, BETA, DELTA, EPSILON, GAMMA, Table


def declare(table: Table, asked: int, gone: int) -> None:
    table[asked].step(DeclaredLost(gone))
    table.settle()


def voters(table: Table, node_id: int) -> set[int]:
    return set(table[node_id].replica.machine.electorate)


@pytest.fixture
def two() -> Table:
    """alpha is left, with everything that was acknowledged."""
    table = Table(ALPHA, BETA)
    table.form()
    assert isinstance(table.write(BETA, "user.cfg", b"kept"), Done)
    table.seat((ALPHA,))
    table.settle()
    return table


def test_the_survivor_of_two_writes_once_the_other_is_declared_gone(two: Table) -> None:
    assert isinstance(two.write(ALPHA, "new", b"1"), NotSent)
    assert two[ALPHA].replica.can_continue_without(BETA)
    declare(two, ALPHA, BETA)
    assert isinstance(two.write(ALPHA, "new", b"2"), Done)
    assert (two[ALPHA].read("user.cfg"), voters(two, ALPHA)) == (b"kept", {ALPHA})


def test_a_survivor_that_loses_power_goes_on_by_itself(two: Table) -> None:
    declare(two, ALPHA, BETA)
    two.write(ALPHA, "new", b"2")
    two[ALPHA].sit_down()
    two.form(ALPHA)
    assert two[ALPHA].phase is Phase.ACTIVE and two[ALPHA].read("new") == b"2"


def test_a_survivor_that_is_killed_at_once_goes_on_by_itself(two: Table) -> None:
    """Then its disk has what was declared, and not yet that it is committed."""
    two[ALPHA].step(DeclaredLost(BETA))
    while two[ALPHA].phase is not Phase.ACTIVE:
        if two[ALPHA].outbox:
            two.deliver_one(ALPHA)
        two.flush(ALPHA)
    two[ALPHA].sit_down()
    assert voters(two, ALPHA) == {ALPHA, BETA}
    two.form(ALPHA)
    assert two[ALPHA].phase is Phase.ACTIVE and voters(two, ALPHA) == {ALPHA}


def test_half_of_four_go_on_and_the_other_absent_one_counts_as_before() -> None:
    table = Table(ALPHA, BETA, GAMMA, DELTA)
    table.form()
    table.form(ALPHA, BETA)
    declare(table, BETA, DELTA)
    assert isinstance(table.write(ALPHA, "new", b"1"), Done)
    assert voters(table, ALPHA) == voters(table, BETA) == {ALPHA, BETA, GAMMA}
    table.form(ALPHA)
    assert isinstance(table.write(ALPHA, "new", b"2"), NotSent)


@pytest.mark.parametrize(
    ("nodes", "here", "gone"),
    [
        ((ALPHA, BETA, GAMMA), (ALPHA,), BETA),
        ((ALPHA, BETA, GAMMA, DELTA, EPSILON), (ALPHA, BETA), GAMMA),
        ((ALPHA, BETA, GAMMA, DELTA), (ALPHA,), DELTA),
    ],
)
def test_less_than_half_may_lack_what_was_acknowledged_and_does_not_go_on(
    nodes: tuple[int, ...], here: tuple[int, ...], gone: int
) -> None:
    table = Table(*nodes)
    table.form()
    table.form(*here)
    assert not table[ALPHA].replica.can_continue_without(gone)
    declare(table, ALPHA, gone)
    assert table[ALPHA].phase is Phase.READ_ONLY and voters(table, ALPHA) == set(nodes)


def test_a_node_that_is_here_or_unknown_is_not_gone() -> None:
    table = Table(ALPHA, BETA, GAMMA, DELTA)
    table.form()
    table.form(ALPHA, BETA)
    for other in (ALPHA, BETA, EPSILON):
        assert not table[ALPHA].replica.can_continue_without(other)
        declare(table, ALPHA, other)
        assert table[ALPHA].phase is Phase.READ_ONLY


def test_where_a_majority_is_here_nothing_is_declared() -> None:
    table = Table(ALPHA, BETA, GAMMA)
    table.form()
    table.form(ALPHA, BETA)
    assert not table[ALPHA].replica.can_continue_without(GAMMA)
    declare(table, ALPHA, GAMMA)
    assert voters(table, ALPHA) == {ALPHA, BETA, GAMMA}


def test_one_that_was_not_gone_after_all_takes_the_others_history_and_votes_again(two: Table) -> None:
    """It is in the nodelist still: who removes it takes it out there as well."""
    declare(two, ALPHA, BETA)
    two.write(ALPHA, "new", b"2")
    two.form()
    assert two[BETA].read("new") == b"2" and two[BETA].phase is Phase.ACTIVE
    assert voters(two, ALPHA) == voters(two, BETA) == {ALPHA, BETA}


def test_no_node_can_declare_another_gone_by_an_entry_of_its_own() -> None:
    change = ElectorateChange({1: 1, 2: 1}, {1: 1}, declared=True)
    assert not may_propose(encode_body(change), ALPHA)
    assert may_propose(encode_body(ElectorateChange({1: 1, 2: 1}, {1: 1})), ALPHA)
