"""A large cluster's metrics are batched; other changes are pushed at once."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from cluster.control.request import as_plain
from cluster.model import Change, ClusterState, Revision, Sample, StoreState
from datacenter.live.batching import INTERVAL_S, Batch
from datacenter.live.snapshot import Snapshot, apply_change
from tests.datacenter.fake_daemon import node_state, votes

SMALL, LARGE = 9, 10
WRITABLE = StoreState(True, "", Revision(1, 1), "")


class BatchHarness:
    """A snapshot and a batch. The test passes the time."""

    def __init__(self, count: int) -> None:
        nodes = tuple(node_state(f"n{number}", number, 1e9) for number in range(1, count + 1))
        self.snapshot = Snapshot("life", 7, ClusterState("n1", "office", 2, nodes, votes(count, count), store=WRITABLE))
        self.batch = Batch()

    def change(self, topic: str, value: Any, at_s: float) -> float | None:
        change = Change(self.snapshot.number + 1, topic, as_plain(value), at_s)
        before, self.snapshot = self.snapshot, apply_change(self.snapshot, change)
        self.batch.add(before, self.snapshot, change, at_s)
        return self.batch.remaining_s(at_s)

    def metrics(self, number: int, at_s: float) -> float | None:
        node = self.snapshot.cluster.nodes[number]
        return self.change("node", replace(node, sample=Sample(at_s, {"cpu": 0.5})), at_s)


def test_a_small_cluster_is_not_batched() -> None:
    harness = BatchHarness(SMALL)
    for turn in range(3):
        assert harness.metrics(turn, 100.0 + turn / 100) == 0
        before, changes = harness.batch.take(100.0 + turn / 100)
        assert before is not None and [change.number for change in changes] == [8 + turn]


def test_a_large_cluster_batches_metrics_after_the_first_report() -> None:
    harness = BatchHarness(LARGE)
    assert harness.metrics(0, 100.0) == 0
    harness.batch.take(100.0)
    assert harness.metrics(1, 100.125) == pytest.approx(INTERVAL_S - 0.125)
    assert harness.metrics(2, 100.25) == pytest.approx(INTERVAL_S - 0.25)
    before, changes = harness.batch.take(100.0 + INTERVAL_S)
    assert before is not None and before.number == 8 and [change.number for change in changes] == [9, 10]
    assert harness.batch.remaining_s(101.0) is None


@pytest.mark.parametrize("topic", ["node", "store", "task"])
def test_an_urgent_change_flushes_the_batch(topic: str) -> None:
    harness = BatchHarness(LARGE)
    harness.metrics(0, 100.0)
    harness.batch.take(100.0)
    harness.metrics(1, 100.01)
    value = {
        "node": replace(harness.snapshot.cluster.nodes[3], online=False),
        "store": replace(WRITABLE, writable=False, reason="no quorum"),
        "task": {"upid": "UPID:n1:1", "node": "n1", "pid": 1, "pstart": 1, "start_time_s": 100, "type": "leave",
                 "id": "", "user": "root@pam"},
    }[topic]  # fmt: skip
    assert harness.change(topic, value, 100.02) == 0
    assert len(harness.batch.take(100.02)[1]) == 2


def test_single_commits_are_pushed_at_once_and_a_stream_of_commits_is_batched() -> None:
    harness = BatchHarness(LARGE)

    def is_pushed_at_once(number: int, at_s: float) -> bool:
        remaining_s = harness.change("store", replace(WRITABLE, revision=Revision(1, number)), at_s)
        harness.batch.take(at_s)
        return remaining_s == 0

    stream = [is_pushed_at_once(number, 100 + number / 10) for number in range(2, 8)]
    assert stream == [True, True, True, True, False, False]
    assert is_pushed_at_once(8, 101.1) is False and is_pushed_at_once(9, 101.3)


def test_a_resync_drops_the_batch() -> None:
    harness = BatchHarness(LARGE)
    harness.metrics(0, 100.0)
    harness.batch.drop()
    assert harness.batch.remaining_s(100.0) is None
