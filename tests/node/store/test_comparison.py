"""Nodes whose trees differ at one revision determine the faulty one by majority."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field

import pytest

from cluster.node.status.messages import Compared
from cluster.node.store import comparison
from cluster.node.store.comparison import Comparison, Digests
from cluster.replica.effects import Committed
from cluster.replica.machine import DurableState, StateMachine
from cluster.replica.operations import Command, Mkdir, Remove, Write, encode_body
from cluster.replica.snapshot import Snapshot
from cluster.replica.tree import AnyOperation
from tests.store.scribe import EPOCH

VOTES = {1: 1, 2: 1, 3: 1}


def machine() -> StateMachine:
    return StateMachine(DurableState("lineage", 1, snapshot=Snapshot(electorate={1: 1})), lambda text: {})


def commit(one: StateMachine, *operations: AnyOperation) -> tuple[Committed, ...]:
    from cluster.replica.effects import Effect, SaveApplied

    name = f"request-{one.log.last.index}"
    one.log.append(EPOCH, encode_body(Command(name, 1, 1000, "alice@pve", "api", operations)))
    effects: list[Effect] = []
    one.commit({1: one.log.last.index}, effects)
    return tuple(each for effect in effects if isinstance(effect, SaveApplied) for each in effect.committed)


def test_the_incremental_digest_equals_the_full_one() -> None:
    one, kept = machine(), Digests()
    kept.reset(one.tree, 0)
    steps: list[tuple[AnyOperation, ...]] = [
        (Mkdir("a"), Write("a/b", b"1")), (Write("a/b", b"2"), Write("c", b"3")), (Remove("c"),), (Remove("no"),),
        (Write("a/b", b"2"),),
    ]  # fmt: skip
    found = []
    for number, step in enumerate(steps, 1):
        for each in commit(one, *step):
            kept.add(each)
        anew = Digests()
        anew.reset(one.tree, number)
        assert kept.at(number) == anew.at(number)
        found.append(kept.at(number))
    assert [kept.at(number) for number in range(1, 6)] == found and len(set(found)) == 4  # one step was refused
    assert kept.at(0) is not None and Digests().at(0) is None


@dataclass
class Node:
    node_id: int
    cluster: Cluster
    reached: int = 7
    verdicts: list[tuple[str, bool]] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.comparison = Comparison(
            lambda: self.node_id, lambda: self.reached, lambda: VOTES, self.send, self.cluster.call_later,
            lambda reason, outvoted: self.verdicts.append((reason, outvoted)),
        )  # fmt: skip

    def has(self, *contents: bytes) -> None:
        one = machine()
        commit(one, *(Write(f"file-{number}", content) for number, content in enumerate(contents)))
        self.comparison.digests.reset(one.tree, 5)

    def send(self, message: Compared) -> None:
        for node in self.cluster.nodes:
            node.comparison.on_digest(self.node_id, message)


@dataclass
class Cluster:
    nodes: list[Node] = field(default_factory=list)
    timers: list[tuple[float, Callable[[], None]]] = field(default_factory=list)

    def call_later(self, delay_s: float, call: Callable[[], None]) -> None:
        self.timers.append((delay_s, call))

    def pass_time(self) -> None:
        while self.timers:
            self.timers.sort(key=lambda timer: timer[0])
            self.timers.pop(0)[1]()


@pytest.fixture
def cluster() -> Cluster:
    made = Cluster()
    made.nodes = [Node(node_id, made) for node_id in VOTES]
    return made


def verdicts(cluster: Cluster) -> list[list[bool]]:
    cluster.nodes[0].comparison.start_round()
    cluster.pass_time()
    return [[outvoted for _, outvoted in node.verdicts] for node in cluster.nodes]


def test_equal_trees_report_no_mismatch(cluster: Cluster) -> None:
    for node in cluster.nodes:
        node.has(b"same")
    assert verdicts(cluster) == [[], [], []]


@pytest.mark.parametrize("wrong", [0, 1, 2])
def test_a_node_that_differs_from_the_majority_is_outvoted(cluster: Cluster, wrong: int) -> None:
    for number, node in enumerate(cluster.nodes):
        node.has(b"forged" if number == wrong else b"same")
    assert verdicts(cluster) == [[True] if number == wrong else [] for number in range(3)]


@pytest.mark.parametrize("wrong", [1, 2])
def test_a_node_that_missed_a_digest_retries_instead_of_stopping(cluster: Cluster, wrong: int) -> None:
    for number, node in enumerate(cluster.nodes):
        node.has(b"forged" if number == wrong else b"same")
    late = cluster.nodes.pop()
    cluster.nodes[0].comparison.start_round()
    cluster.nodes.append(late)
    assert list(map(set, verdicts(cluster))) == [{True} if number == wrong else set() for number in range(3)]


def test_where_no_majority_agrees_all_stop(cluster: Cluster) -> None:
    for number, node in enumerate(cluster.nodes):
        node.has(b"%d" % number)
    assert verdicts(cluster) == [[False], [False], [False]]


def test_two_of_three_that_differ_have_no_majority(cluster: Cluster) -> None:
    cluster.nodes.pop()
    for number, node in enumerate(cluster.nodes):
        node.has(b"%d" % number)
    assert verdicts(cluster) == [[False], [False]]


def test_a_lagging_or_read_only_node_is_not_compared(cluster: Cluster) -> None:
    for number, node in enumerate(cluster.nodes):
        node.has(b"%d" % number)
    cluster.nodes[1].reached, cluster.nodes[2].reached = 6, -1
    assert verdicts(cluster) == [[], [], []]


def test_a_forged_counter_is_a_difference(cluster: Cluster) -> None:
    for node in cluster.nodes:
        node.has(b"same")
    one = machine()
    commit(one, Write("file-0", b"same"))
    one.tree.version += 1000
    cluster.nodes[2].comparison.digests.reset(one.tree, 5)
    assert verdicts(cluster) == [[], [], [True]]


def test_the_number_of_rounds_is_bounded(cluster: Cluster) -> None:
    for index in range(1000):
        cluster.nodes[0].comparison.on_digest(2, Compared(index, b"x"))
    assert len(cluster.nodes[0].comparison._rounds) <= comparison.ROUNDS_MAX
