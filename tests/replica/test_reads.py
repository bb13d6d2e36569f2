"""A linearizable read proceeds only once this node has every write that was acknowledged before it."""

from __future__ import annotations

from cluster.model import RingId
from cluster.replica.effects import Alarm, Done, Persist, ReadReady, ReadRefused
from cluster.replica.events import Delivered, PersistFailed, ReadCancelled, ReadRequested, ViewChanged, ViewLost
from cluster.replica.messages import Ack, Barrier, Confirm
from cluster.replica.operations import Write
from cluster.replica.reads import WAITING_MAX
from cluster.replica.replica import Phase
from tests.replica.harness import ALPHA, BETA, DELTA, EPSILON, GAMMA, Cluster


def cluster_of(*node_ids: int) -> Cluster:
    cluster = Cluster(*node_ids)
    cluster.form()
    return cluster


def is_ready(cluster: Cluster, node_id: int, reader: str) -> bool:
    return isinstance(cluster[node_id].readers.get(reader), ReadReady)


def test_a_single_node_serves_reads_immediately() -> None:
    cluster = cluster_of(ALPHA)
    reader = cluster.request_read(ALPHA)
    assert is_ready(cluster, ALPHA, reader) and not cluster[ALPHA].outbox


def test_a_reader_waits_for_a_majority_and_no_longer() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    reader = cluster.request_read(ALPHA)
    assert [type(message) for message in cluster[ALPHA].unsent()] == [Barrier]
    cluster.deliver_one(ALPHA)
    assert not is_ready(cluster, ALPHA, reader) and not cluster[ALPHA].outbox
    assert [type(message) for message in cluster[BETA].unsent()] == [Confirm]
    cluster.deliver_one(BETA)
    assert is_ready(cluster, ALPHA, reader)
    cluster.settle()


def test_a_read_writes_nothing_to_disk() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    for node in cluster.nodes.values():
        node.effects.clear()
    reader = cluster.request_read(GAMMA)
    cluster.settle()
    assert is_ready(cluster, GAMMA, reader)
    assert not any(node.effects_of(Persist) for node in cluster.nodes.values())


def test_a_node_in_an_undetected_partition_serves_no_read() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    alpha = cluster[ALPHA]
    cluster.groups = [(ALPHA,)]  # alpha still has its view of three, but its messages are lost
    cluster.sequence += 4
    members = tuple(cluster[node_id].member for node_id in (BETA, GAMMA))

    for node_id in (BETA, GAMMA):
        cluster[node_id].step(ViewChanged(RingId(cluster.sequence, BETA), members))
    cluster.groups = [(ALPHA,), (BETA, GAMMA)]
    assert isinstance(cluster.write(BETA, "user.cfg", b"new"), Done)

    reader = cluster.request_read(ALPHA)
    cluster.settle()
    assert alpha.phase is Phase.ACTIVE and alpha.read("user.cfg") is None
    assert reader not in alpha.readers
    alpha.step(ViewLost("The engine is gone."))
    assert isinstance(alpha.readers[reader], ReadRefused)


def test_a_read_waits_until_the_highest_confirmed_index_is_committed() -> None:
    """The Acks that committed a change elsewhere may not have reached this node yet."""
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    cluster[ALPHA].disk_works = False  # so alpha's own Ack cannot help
    request = cluster.propose(BETA, Write("user.cfg", b"new"))
    cluster.deliver_one(BETA)
    cluster.flush(BETA)
    cluster.flush(GAMMA)
    acks = [cluster[BETA].outbox.popleft(), cluster[GAMMA].outbox.popleft()]
    for ack, sender in zip(acks, (BETA, GAMMA), strict=True):
        cluster[BETA].step(Delivered(sender, ack))
        if sender == BETA:
            cluster[ALPHA].step(Delivered(sender, ack))
    assert isinstance(cluster[BETA].outcomes[request], Done)

    reader = cluster.request_read(ALPHA)
    cluster.settle()
    assert not is_ready(cluster, ALPHA, reader) and cluster[ALPHA].read("user.cfg") is None
    cluster[ALPHA].step(Delivered(GAMMA, acks[1]))
    assert is_ready(cluster, ALPHA, reader) and cluster[ALPHA].read("user.cfg") == b"new"


def test_reads_that_arrive_during_a_round_share_the_next_one() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    first = cluster.request_read(ALPHA)
    later = [cluster.request_read(ALPHA) for _ in range(50)]
    assert len(cluster[ALPHA].outbox) == 1
    cluster.deliver_one(ALPHA)
    cluster.deliver_one(BETA)
    assert is_ready(cluster, ALPHA, first) and not any(is_ready(cluster, ALPHA, reader) for reader in later)
    assert [type(message) for message in cluster[ALPHA].unsent()] == [Barrier]
    cluster.settle()
    assert all(is_ready(cluster, ALPHA, reader) for reader in later)


def test_a_confirm_for_another_round_or_node_is_ignored() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    first, second = cluster.request_read(ALPHA), cluster.request_read(BETA)
    session, epoch = cluster[ALPHA].replica.view.session, cluster[ALPHA].replica.view.epoch
    cluster[ALPHA].outbox.clear()
    cluster[BETA].outbox.clear()
    for forged in (
        Confirm(session, epoch, BETA, 7, 0),
        Confirm(session, epoch, ALPHA, 7, 0),
        Confirm(session, epoch - 1, ALPHA, 1, 0),
        Confirm(b"another", epoch, ALPHA, 1, 0),
    ):
        cluster.inject(GAMMA, forged)
    cluster.settle()
    assert not is_ready(cluster, ALPHA, first) and not is_ready(cluster, BETA, second)
    cluster.inject(GAMMA, Confirm(session, epoch, ALPHA, 1, 0))
    cluster.settle()
    assert is_ready(cluster, ALPHA, first) and not is_ready(cluster, BETA, second)


def test_readers_outlive_a_change_of_view_that_keeps_a_majority() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    reader = cluster.request_read(ALPHA)
    cluster[ALPHA].outbox.clear()  # the Barrier is lost with the view
    late = cluster.request_read(ALPHA)
    cluster.change_view((ALPHA, BETA), (GAMMA,))
    while_agreeing = cluster.request_read(ALPHA)
    assert not cluster[ALPHA].readers
    cluster.settle()
    assert all(is_ready(cluster, ALPHA, each) for each in (reader, late, while_agreeing))


def test_without_a_majority_readers_are_refused_with_the_reason() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    waiting = cluster.request_read(GAMMA)
    cluster.change_view((ALPHA, BETA), (GAMMA,))
    cluster.settle()
    asked_later = cluster.request_read(GAMMA)
    for reader in (waiting, asked_later):
        refused = cluster[GAMMA].readers[reader]
        assert isinstance(refused, ReadRefused) and refused.code == "no-quorum"
        assert "1 of the 2 votes" in refused.message


def test_a_failed_disk_refuses_readers_too() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    cluster[ALPHA].step(PersistFailed("The disk is full."))
    reader = cluster.request_read(ALPHA)
    assert isinstance(cluster[ALPHA].readers[reader], ReadRefused)


def test_only_voters_count() -> None:
    """Of four voters left, three are a majority; the fifth answers as well and has no vote any more."""
    cluster = cluster_of(ALPHA, BETA, GAMMA, DELTA, EPSILON)
    cluster.propose(ALPHA, Write("corosync.conf", b"1 2 3 4"))
    cluster.settle()
    assert len(cluster[ALPHA].replica.machine.electorate) == 4
    reader = cluster.request_read(BETA)
    cluster.deliver_one(BETA)
    cluster.deliver_one(EPSILON)
    cluster.deliver_one(ALPHA)
    assert not is_ready(cluster, BETA, reader)
    cluster.deliver_one(GAMMA)
    assert is_ready(cluster, BETA, reader)


def test_a_read_waits_for_flushed_but_uncommitted_entries() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    cluster[BETA].disk_works = cluster[GAMMA].disk_works = False
    cluster.propose(ALPHA, Write("user.cfg", b"not acknowledged"))
    cluster.settle()
    reader = cluster.request_read(ALPHA)
    cluster.settle()
    # Alpha has acknowledged the entry, so another node may have committed it.
    assert not is_ready(cluster, ALPHA, reader)
    cluster[BETA].disk_works = True
    cluster.settle()
    assert is_ready(cluster, ALPHA, reader)


def test_excess_reads_are_refused() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    readers = [cluster.request_read(ALPHA) for _ in range(WAITING_MAX + 2)]
    refused = cluster[ALPHA].readers[readers[-1]]
    assert isinstance(refused, ReadRefused) and refused.code == "busy"
    cluster[ALPHA].step(ReadCancelled(readers[5]))
    cluster[ALPHA].step(ReadRequested("another"))
    assert "another" not in cluster[ALPHA].readers
    cluster.settle()
    assert is_ready(cluster, ALPHA, "another") and is_ready(cluster, ALPHA, readers[4])
    assert readers[5] not in cluster[ALPHA].readers


def test_a_node_that_is_not_up_to_date_yet_confirms_nothing() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    session, epoch = cluster[ALPHA].replica.view.session, cluster[ALPHA].replica.view.epoch
    cluster[GAMMA].replica.phase = Phase.FETCHING
    cluster.inject(ALPHA, Barrier(session, epoch, 1))
    cluster.deliver_one(ALPHA)
    assert not cluster[GAMMA].outbox and [type(message) for message in cluster[BETA].unsent()] == [Confirm]


def test_barriers_of_another_view_or_epoch_are_ignored() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    epoch = cluster[ALPHA].replica.view.epoch
    cluster.inject(GAMMA, Barrier(b"another view", epoch, 1))
    cluster.inject(GAMMA, Barrier(cluster[ALPHA].replica.view.session, epoch - 1, 1))
    cluster.settle()
    assert not any(isinstance(effect, Alarm) for effect in cluster[ALPHA].effects)
    assert not any(isinstance(message, Confirm | Ack) for message in cluster[ALPHA].unsent())
