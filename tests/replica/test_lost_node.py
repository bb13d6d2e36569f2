"""Half of the votes, but never fewer, may continue without a node that is declared permanently lost."""

from __future__ import annotations

import pytest

from cluster.replica.effects import Done, NotSent
from cluster.replica.events import DeclaredLost
from cluster.replica.machine import CONFIGURATION
from cluster.replica.operations import ElectorateChange, Write, encode_body, may_propose
from cluster.replica.replica import Phase
from tests.replica.harness import ALPHA, BETA, DELTA, EPSILON, GAMMA, Cluster


def declare(cluster: Cluster, asked: int, gone: int) -> None:
    cluster[asked].step(DeclaredLost(gone))
    cluster.settle()


def voters(cluster: Cluster, node_id: int) -> set[int]:
    return set(cluster[node_id].replica.machine.electorate)


@pytest.fixture
def two() -> Cluster:
    """Alpha survives, with every acknowledged write."""
    cluster = Cluster(ALPHA, BETA)
    cluster.form()
    assert isinstance(cluster.write(BETA, "user.cfg", b"kept"), Done)
    cluster.change_view((ALPHA,))
    cluster.settle()
    return cluster


def test_the_survivor_of_two_writes_once_the_other_is_declared_lost(two: Cluster) -> None:
    assert isinstance(two.write(ALPHA, "new", b"1"), NotSent)
    assert two[ALPHA].replica.can_continue_without(BETA)
    declare(two, ALPHA, BETA)
    assert isinstance(two.write(ALPHA, "new", b"2"), Done)
    assert (two[ALPHA].read("user.cfg"), voters(two, ALPHA)) == (b"kept", {ALPHA})


def test_the_declaration_survives_a_power_failure(two: Cluster) -> None:
    declare(two, ALPHA, BETA)
    two.write(ALPHA, "new", b"2")
    two[ALPHA].restart()
    two.form(ALPHA)
    assert two[ALPHA].phase is Phase.ACTIVE and two[ALPHA].read("new") == b"2"


def test_the_declaration_survives_an_immediate_crash(two: Cluster) -> None:
    """The removal is in its log, but is not yet saved as committed."""
    two[ALPHA].step(DeclaredLost(BETA))
    while two[ALPHA].phase is not Phase.ACTIVE:
        if two[ALPHA].outbox:
            two.deliver_one(ALPHA)
        two.flush(ALPHA)
    two[ALPHA].restart()
    assert voters(two, ALPHA) == {ALPHA, BETA}
    two.form(ALPHA)
    assert two[ALPHA].phase is Phase.ACTIVE and voters(two, ALPHA) == {ALPHA}


def test_a_node_can_be_declared_lost_while_the_removal_of_its_vote_is_pending() -> None:
    cluster = Cluster(ALPHA, BETA)
    cluster.form()
    cluster.propose(ALPHA, Write(CONFIGURATION, str(ALPHA).encode()))
    while len(cluster[ALPHA].replica.machine.electorates()) == 1:
        for node_id in (ALPHA, BETA):
            cluster.flush(node_id)
        cluster.deliver_one(ALPHA if cluster[ALPHA].outbox else BETA)
    cluster.flush(ALPHA)
    cluster[ALPHA].restart()
    cluster.form(ALPHA)
    assert cluster[ALPHA].phase is Phase.READ_ONLY
    declare(cluster, ALPHA, BETA)
    assert isinstance(cluster.write(ALPHA, "new", b"1"), Done) and voters(cluster, ALPHA) == {ALPHA}


def test_half_of_four_continue_and_the_other_absent_node_keeps_its_vote() -> None:
    cluster = Cluster(ALPHA, BETA, GAMMA, DELTA)
    cluster.form()
    cluster.form(ALPHA, BETA)
    declare(cluster, BETA, DELTA)
    assert isinstance(cluster.write(ALPHA, "new", b"1"), Done)
    assert voters(cluster, ALPHA) == voters(cluster, BETA) == {ALPHA, BETA, GAMMA}
    cluster.form(ALPHA)
    assert isinstance(cluster.write(ALPHA, "new", b"2"), NotSent)


@pytest.mark.parametrize(
    ("nodes", "here", "gone"),
    [
        ((ALPHA, BETA, GAMMA), (ALPHA,), BETA),
        ((ALPHA, BETA, GAMMA, DELTA, EPSILON), (ALPHA, BETA), GAMMA),
        ((ALPHA, BETA, GAMMA, DELTA), (ALPHA,), DELTA),
    ],
)
def test_fewer_than_half_cannot_continue(nodes: tuple[int, ...], here: tuple[int, ...], gone: int) -> None:
    cluster = Cluster(*nodes)
    cluster.form()
    cluster.form(*here)
    assert not cluster[ALPHA].replica.can_continue_without(gone)
    declare(cluster, ALPHA, gone)
    assert cluster[ALPHA].phase is Phase.READ_ONLY and voters(cluster, ALPHA) == set(nodes)


def test_a_present_or_unknown_node_cannot_be_declared_lost() -> None:
    cluster = Cluster(ALPHA, BETA, GAMMA, DELTA)
    cluster.form()
    cluster.form(ALPHA, BETA)
    for other in (ALPHA, BETA, EPSILON):
        assert not cluster[ALPHA].replica.can_continue_without(other)
        declare(cluster, ALPHA, other)
        assert cluster[ALPHA].phase is Phase.READ_ONLY


def test_a_majority_ignores_a_declaration() -> None:
    cluster = Cluster(ALPHA, BETA, GAMMA)
    cluster.form()
    cluster.form(ALPHA, BETA)
    assert not cluster[ALPHA].replica.can_continue_without(GAMMA)
    declare(cluster, ALPHA, GAMMA)
    assert voters(cluster, ALPHA) == {ALPHA, BETA, GAMMA}


def test_a_node_that_was_wrongly_declared_lost_resynchronizes_and_votes_again(two: Cluster) -> None:
    """It is still in the nodelist, from which a real removal would delete it."""
    declare(two, ALPHA, BETA)
    two.write(ALPHA, "new", b"2")
    two.form()
    assert two[BETA].read("new") == b"2" and two[BETA].phase is Phase.ACTIVE
    assert voters(two, ALPHA) == voters(two, BETA) == {ALPHA, BETA}


def test_an_append_cannot_declare_a_node_lost() -> None:
    change = ElectorateChange({1: 1, 2: 1}, {1: 1}, declared=True)
    assert not may_propose(encode_body(change), ALPHA)
    assert may_propose(encode_body(ElectorateChange({1: 1, 2: 1}, {1: 1})), ALPHA)
