"""A node batches its proposals, for a limited time, while its last Append is uncommitted."""

from __future__ import annotations

from cluster.replica.effects import Done, NotSent, SetTimer
from cluster.replica.events import Expired
from cluster.replica.messages import Append
from cluster.replica.operations import Write
from cluster.replica.proposals import BATCH_BYTES_MAX
from cluster.replica.writes import BATCH_DELAY_MS, BATCH_TIMER
from tests.replica.harness import ALPHA, BETA, GAMMA, Cluster


def with_uncommitted_append() -> Cluster:
    """Alpha's entry is in every log, but flushed only on alpha."""
    cluster = Cluster(ALPHA, BETA, GAMMA)
    cluster.form()
    cluster[BETA].disk_works = cluster[GAMMA].disk_works = False
    cluster.propose(ALPHA, Write("motd", b"first"))
    cluster.settle()
    return cluster


def propose(cluster: Cluster, count: int, size: int = 1) -> list[str]:
    return [cluster.propose(ALPHA, Write(f"file-{number}", bytes(size))) for number in range(count)]


def to_be_sent(cluster: Cluster) -> list[int]:
    return [len(message.bodies) for message in cluster[ALPHA].unsent() if isinstance(message, Append)]


def test_a_single_proposal_is_sent_immediately_without_a_timer() -> None:
    assert SetTimer(BATCH_TIMER, BATCH_DELAY_MS) not in with_uncommitted_append()[ALPHA].effects


def test_a_batch_is_sent_when_the_last_append_commits() -> None:
    cluster = with_uncommitted_append()
    propose(cluster, 5)
    assert to_be_sent(cluster) == []
    cluster.flush(BETA)
    cluster.deliver_one(BETA)
    assert to_be_sent(cluster) == [5]


def test_a_batch_is_sent_when_its_timer_fires() -> None:
    cluster = with_uncommitted_append()
    propose(cluster, 5)
    assert (
        cluster[ALPHA].effects.count(SetTimer(BATCH_TIMER, BATCH_DELAY_MS)) == 1
    )  # later proposals do not reset the timer
    cluster.fire_batch_timer(ALPHA)
    assert to_be_sent(cluster) == [5]


def test_a_full_batch_is_sent_immediately() -> None:
    cluster = with_uncommitted_append()
    propose(cluster, 1, BATCH_BYTES_MAX)
    assert to_be_sent(cluster) == [1]


def test_a_batch_waits_while_the_window_is_full() -> None:
    cluster = with_uncommitted_append()
    for _ in range(3):
        propose(cluster, 1)
        cluster.fire_batch_timer(ALPHA)
    assert to_be_sent(cluster) == [1, 1]
    cluster[ALPHA].effects.clear()
    cluster.settle()
    assert SetTimer(BATCH_TIMER, BATCH_DELAY_MS) in cluster[ALPHA].effects
    cluster.fire_batch_timer(ALPHA)
    assert to_be_sent(cluster) == [1]


def test_another_nodes_append_delays_nothing() -> None:
    cluster = with_uncommitted_append()
    cluster.propose(BETA, Write("motd", b"second"))
    assert len(cluster[BETA].outbox) == 1


def test_a_batch_is_sent_in_the_next_view() -> None:
    cluster = with_uncommitted_append()
    asked = propose(cluster, 3)
    cluster[BETA].disk_works = True
    cluster.form(ALPHA, BETA)
    assert all(isinstance(cluster[ALPHA].outcomes[request_id], Done) for request_id in asked)


def test_a_proposal_that_expires_unsent_has_failed() -> None:
    cluster = with_uncommitted_append()
    (request_id,) = propose(cluster, 1)
    cluster[ALPHA].step(Expired(request_id))
    cluster.fire_batch_timer(ALPHA)
    assert isinstance(cluster[ALPHA].outcomes[request_id], NotSent) and to_be_sent(cluster) == []
