"""Acknowledged writes survive corosync's transitional delivery, which skips missed messages when a ring breaks up."""

from __future__ import annotations

import pytest

from cluster.replica.effects import Alarm, Done
from cluster.replica.events import Delivered, ViewLost
from cluster.replica.messages import Ack
from cluster.replica.operations import Write
from tests.replica.harness import ALPHA, BETA, DELTA, EPSILON, GAMMA, Cluster


def cluster_of(*node_ids: int) -> Cluster:
    cluster = Cluster(*node_ids)
    cluster.form()
    return cluster


def deliver(cluster: Cluster, sender: int, *receivers: int) -> None:
    """Deliver the sender's oldest message to only part of its group."""
    payload = cluster[sender].outbox.popleft()
    for node_id in receivers:
        cluster[node_id].step(Delivered(sender, payload))


def commit_without(cluster: Cluster, missing: int, *others: int) -> str:
    """Commit a change of gamma without delivering any of it to `missing`."""
    request = cluster.propose(GAMMA, Write("user.cfg", b"acknowledged"))
    deliver(cluster, GAMMA, *others)
    for node_id in others:
        cluster.flush(node_id)
        deliver(cluster, node_id, *others)
    assert isinstance(cluster[GAMMA].outcomes[request], Done)
    return request


def append_behind_gap(cluster: Cluster, node_id: int) -> None:
    """The node receives and flushes its own messages behind a gap."""
    cluster.propose(node_id, Write("datacenter.cfg", b"mine"))
    cluster.propose(node_id, Write("storage.cfg", b"mine"))
    cluster.fire_batch_timer(node_id)
    deliver(cluster, node_id, node_id)
    deliver(cluster, node_id, node_id)
    cluster.flush(node_id)


def test_an_acknowledged_write_survives_a_node_that_appended_behind_a_gap() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    commit_without(cluster, ALPHA, BETA, GAMMA)
    append_behind_gap(cluster, ALPHA)  # alpha's log is longer now than beta's, and of the same epoch
    cluster[ALPHA].outbox.clear()
    cluster.change_view((ALPHA, BETA), (GAMMA,))
    cluster.settle()
    for node_id in (ALPHA, BETA):
        assert cluster[node_id].read("user.cfg") == b"acknowledged"
    # Alpha resends its own changes, so they are not lost either.
    assert cluster[BETA].read("datacenter.cfg") == cluster[BETA].read("storage.cfg") == b"mine"
    cluster.form()
    assert cluster[GAMMA].read("datacenter.cfg") == b"mine"


def test_misplaced_entries_are_not_claimed_in_a_later_view() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    commit_without(cluster, ALPHA, BETA, GAMMA)
    append_behind_gap(cluster, ALPHA)
    cluster[ALPHA].outbox.clear()
    cluster.change_view((ALPHA,), (BETA,), (GAMMA,))
    cluster.settle()  # no quorum
    cluster.change_view((ALPHA, BETA), (GAMMA,))
    cluster.settle()
    assert cluster[ALPHA].read("user.cfg") == b"acknowledged"


def test_an_entry_is_claimed_if_its_ack_may_have_counted() -> None:
    """Beta loses its engine before it receives its own Ack, which gamma has counted."""
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    request = cluster.propose(GAMMA, Write("user.cfg", b"acknowledged"))
    deliver(cluster, GAMMA, BETA, GAMMA)
    cluster.flush(BETA)
    deliver(cluster, BETA, GAMMA)
    cluster.flush(GAMMA)
    deliver(cluster, GAMMA, GAMMA)
    assert isinstance(cluster[GAMMA].outcomes[request], Done)
    cluster[BETA].step(ViewLost("corosync has stopped."))
    cluster.change_view((ALPHA, BETA), (GAMMA,))
    cluster.settle()
    assert cluster[ALPHA].read("user.cfg") == cluster[BETA].read("user.cfg") == b"acknowledged"


def test_a_node_that_crashed_claims_all_it_holds() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    request = cluster.propose(GAMMA, Write("user.cfg", b"acknowledged"))
    deliver(cluster, GAMMA, BETA, GAMMA)
    cluster.flush(BETA)
    deliver(cluster, BETA, GAMMA)
    cluster.flush(GAMMA)
    deliver(cluster, GAMMA, GAMMA)
    assert isinstance(cluster[GAMMA].outcomes[request], Done)
    cluster[BETA].restart()
    cluster.change_view((ALPHA, BETA), (GAMMA,))
    cluster.settle()
    assert cluster[ALPHA].read("user.cfg") == b"acknowledged"


def test_acks_of_other_entries_commit_nothing_here() -> None:
    """Of five, alpha misses gamma's change and is still given the others' Acks of it, after its own change."""
    others = (BETA, GAMMA, DELTA, EPSILON)
    cluster = cluster_of(ALPHA, *others)
    cluster.propose(GAMMA, Write("user.cfg", b"acknowledged"))
    deliver(cluster, GAMMA, *others)
    append_behind_gap(cluster, ALPHA)
    cluster[ALPHA].effects.clear()
    for node_id in (BETA, DELTA, EPSILON):
        cluster.flush(node_id)
        deliver(cluster, node_id, ALPHA, *others)
    assert cluster[ALPHA].read("datacenter.cfg") is None and cluster[BETA].read("user.cfg") == b"acknowledged"
    alarms = [effect.message for effect in cluster[ALPHA].effects if isinstance(effect, Alarm)]
    assert alarms[0] == f"Node {BETA} has a different log entry at index 2."
    cluster[ALPHA].outbox.clear()
    cluster.change_view((ALPHA, *others))
    cluster.settle()
    assert {cluster[node_id].read("user.cfg") for node_id in (ALPHA, *others)} == {b"acknowledged"}


def test_an_ack_identifies_its_entry_by_hash() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    cluster.propose(ALPHA, Write("user.cfg", b"new"))
    cluster.deliver_one(ALPHA)
    cluster.flush(BETA)
    sent = cluster[BETA].unsent()[0]
    last = cluster[BETA].replica.machine.log.last
    assert isinstance(sent, Ack) and (sent.index, sent.hash) == (last.index, last.hash[:8])


def forked(*, beta_knows: str) -> Cluster:
    """Gamma's change is acknowledged with beta's help. Alpha has its own in that place, and restarts."""
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    request = cluster.propose(GAMMA, Write("user.cfg", b"acknowledged"))
    deliver(cluster, GAMMA, BETA, GAMMA)
    cluster.flush(BETA)
    deliver(cluster, BETA, BETA, GAMMA)
    cluster.flush(GAMMA)
    deliver(cluster, GAMMA, *([BETA] if beta_knows == "the commit" else []), GAMMA)
    assert isinstance(cluster[GAMMA].outcomes[request], Done)
    append_behind_gap(cluster, ALPHA)
    for node_id in (ALPHA, BETA) if beta_knows == "nothing" else (ALPHA,):
        cluster[node_id].outbox.clear()
        cluster[node_id].restart()
    cluster.change_view((ALPHA, BETA), (GAMMA,))
    cluster.settle()
    return cluster


@pytest.mark.parametrize("beta_knows", ["the commit", "the order"])
def test_misplaced_entries_do_not_win_after_a_restart(beta_knows: str) -> None:
    cluster = forked(beta_knows=beta_knows)
    assert cluster[ALPHA].read("user.cfg") == cluster[BETA].read("user.cfg") == b"acknowledged"


def test_a_fork_that_the_present_nodes_cannot_resolve_waits_for_the_missing_node() -> None:
    cluster = forked(beta_knows="nothing")
    assert not cluster[ALPHA].replica.writable and "different last changes" in cluster[BETA].replica.reason
    assert not cluster[BETA].replica.can_continue_without(GAMMA)
    cluster[GAMMA].restart()
    cluster.form()
    assert {cluster[node_id].read("user.cfg") for node_id in (ALPHA, BETA, GAMMA)} == {b"acknowledged"}
