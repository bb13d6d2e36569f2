"""A member whose Acks are late is reported, and must resynchronize once its backlog is too large."""

from __future__ import annotations

import pytest

from cluster.replica import replica
from cluster.replica.events import Tick, TimerFired
from cluster.replica.lag import LATE_MS, SAMPLES_MAX, LagTracker, LateMember
from cluster.replica.messages import Resync
from cluster.replica.operations import Write
from cluster.replica.replica import Phase
from tests.replica.harness import ALPHA, BETA, GAMMA, Cluster, left_group


def test_a_member_is_late_once_it_has_not_confirmed_for_ten_seconds() -> None:
    lag = LagTracker()
    assert lag.late_members(1_000, {ALPHA: 5, BETA: 4}, 5) == ()
    assert lag.late_members(1_000 + LATE_MS - 1, {ALPHA: 9, BETA: 4}, 9) == ()
    assert lag.late_members(1_000 + LATE_MS, {ALPHA: 9, BETA: 4}, 9) == (LateMember(BETA, LATE_MS, 0),)


def test_a_member_that_keeps_acknowledging_is_never_late() -> None:
    lag = LagTracker()
    for second in range(60):
        assert lag.late_members(second * 1000, {BETA: second * 100}, second * 100 + 150) == ()


def test_a_member_that_has_confirmed_everything_is_not_late() -> None:
    lag = LagTracker()
    lag.late_members(0, {BETA: 4}, 5)
    assert lag.late_members(60_000, {BETA: 5}, 5) == ()


def test_a_member_that_has_confirmed_nothing_yet_is_catching_up() -> None:
    assert LagTracker().late_members(0, {}, 5) == LagTracker().late_members(60_000, {}, 5) == ()


def test_the_backlog_is_counted_in_bytes_and_remembered_coarsely() -> None:
    lag = LagTracker()
    for index in range(1, 101):
        lag.appended(index, 100_000)
    assert lag.bytes_after(100) == 0 and lag.bytes_after(90) == 1_000_000 and lag.bytes_after(0) == 10_000_000
    for index in range(101, 100_000):
        lag.appended(index, 100)
    assert lag.bytes_after(99_999) < 1 << 17 and len(lag._samples) <= SAMPLES_MAX


def late_beta(monkeypatch: pytest.MonkeyPatch, backlog: int) -> Cluster:
    """Beta's disk stalls while the others continue to write."""
    monkeypatch.setattr(replica, "BACKLOG_BYTES_MAX", backlog)
    cluster = Cluster(ALPHA, BETA, GAMMA)
    cluster.form()
    cluster[BETA].disk_works = False
    for number in range(3):
        cluster.write(ALPHA, f"file-{number}", bytes(100_000))
    for node in cluster.nodes.values():
        node.step(Tick(1_000))
        node.step(Tick(1_000 + LATE_MS))
    return cluster


def test_a_late_member_with_a_small_backlog_is_only_reported(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    cluster = late_beta(monkeypatch, 64 << 20)
    assert [one.node_id for one in cluster[ALPHA].replica.behind] == [BETA]
    assert [one.node_id for one in cluster[GAMMA].replica.behind] == [BETA]
    assert not any(node.outbox for node in cluster.nodes.values())
    cluster[BETA].disk_works = True
    cluster.settle()
    cluster[BETA].step(
        TimerFired(f"ack {cluster[BETA].replica.view.id.hex()}")
    )  # an Ack that commits nothing comes later
    cluster.settle()
    cluster[ALPHA].step(Tick(60_000))
    assert cluster[ALPHA].replica.behind == ()


def test_a_large_backlog_causes_exactly_one_resync(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = late_beta(monkeypatch, 250_000)
    epoch = cluster[ALPHA].replica.view.epoch
    sent = [message for node in cluster.nodes.values() for message in node.unsent()]
    assert sent == [Resync(cluster[ALPHA].replica.view.session, epoch, BETA)]
    cluster[ALPHA].step(Tick(30_000))
    assert len(cluster[ALPHA].outbox) == 1
    cluster.settle()
    assert cluster[BETA].phase is Phase.OFFLINE and left_group(cluster[BETA].effects)
    assert cluster[ALPHA].replica.writable and not left_group(cluster[ALPHA].effects)

    cluster[BETA].disk_works = True
    cluster.flush(BETA)
    cluster.form()
    assert cluster[BETA].read("file-2") == bytes(100_000)


def test_a_resync_applies_only_to_its_node_and_epoch() -> None:
    cluster = Cluster(ALPHA, BETA, GAMMA)
    cluster.form()
    session, epoch = cluster[ALPHA].replica.view.session, cluster[ALPHA].replica.view.epoch
    cluster.inject(ALPHA, Resync(session, epoch - 1, BETA))
    cluster.inject(ALPHA, Resync(session, epoch, 77))
    cluster.propose(ALPHA, Write("a", b""))
    cluster.settle()
    assert all(node.phase is Phase.ACTIVE for node in cluster.nodes.values())


def test_an_inactive_node_reports_no_late_members() -> None:
    cluster = Cluster(ALPHA, BETA, GAMMA)
    cluster.form(ALPHA)
    cluster[ALPHA].step(Tick(1))
    assert cluster[ALPHA].replica.behind == () and not cluster[ALPHA].outbox
