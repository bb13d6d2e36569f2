"""The replication protocol: writes, view changes, reconfiguration, catch-up, disk failures and invalid messages."""

from __future__ import annotations

import errno

import pytest
from msgspec.structs import replace

from cluster.model import Member, Revision, RingId
from cluster.replica.effects import (
    AppendRecord,
    Done,
    Effect,
    InstallRecord,
    LeaveGroup,
    Multicast,
    NotSent,
    Persist,
    PromiseRecord,
    Publish,
    Refused,
    Reply,
    SaveApplied,
    SetTimer,
    Unknown,
)
from cluster.replica.events import (
    Expired,
    FetchFailed,
    HistoryFetched,
    PersistFailed,
    Proposed,
    TimerFired,
    ViewChanged,
    ViewLost,
)
from cluster.replica.log import chained
from cluster.replica.machine import CONFIGURATION
from cluster.replica.messages import Ack, Append, Fragment, Point, Promise, State, VoterSet, decode, encode, split
from cluster.replica.operations import EpochStart, Touch, Write, encode_body
from cluster.replica.replica import Phase
from cluster.replica.snapshot import Snapshot
from cluster.store.memory import MemoryDisk
from tests.replica.harness import ALPHA, BETA, DELTA, EPSILON, GAMMA, LINEAGE, Cluster, body_of_request, left_group


def kinds(effects: list[Effect]) -> list[type]:
    return [type(effect) for effect in effects]


def cluster_of(*node_ids: int) -> Cluster:
    cluster = Cluster(*node_ids)
    cluster.form()
    return cluster


# --- one node ---------------------------------------------------------------------------------------------------------


def test_a_node_alone_becomes_writable_in_these_steps() -> None:
    cluster = Cluster(ALPHA)
    alpha = cluster[ALPHA]
    view = alpha.step(ViewChanged(RingId(4, ALPHA), (alpha.member,)))
    assert kinds(view) == [SetTimer, Multicast]
    cluster.groups = [(ALPHA,)]
    state = alpha.unsent()[0]
    assert isinstance(state, State) and (state.uuid, state.blank, state.promised) == (LINEAGE, False, 0)

    alpha.effects.clear()
    cluster.deliver_one(ALPHA)
    assert alpha.effects == [Persist(1, PromiseRecord(4 << 20))] and alpha.phase is Phase.PROMISING
    alpha.effects.clear()
    cluster.flush(ALPHA)
    assert [decode(effect.payload) for effect in alpha.effects if isinstance(effect, Multicast)] == [
        Promise(alpha.replica.view.session, 4 << 20)
    ]
    alpha.effects.clear()
    cluster.deliver_one(ALPHA)
    start = chained(state.last, 4 << 20, encode_body(EpochStart(4 << 20)))
    assert alpha.effects == [Persist(2, InstallRecord(4 << 20, 0, None, (start,), ()))]
    alpha.effects.clear()
    cluster.flush(ALPHA)
    ack = Ack(alpha.replica.view.session, 4 << 20, 1, start.point.hash[:8])
    assert alpha.unsent() == [ack] and alpha.replica.writable
    assert kinds(alpha.effects) == [Multicast, SaveApplied]


def test_a_write_is_ordered_then_flushed_then_acknowledged_then_published() -> None:
    cluster = cluster_of(ALPHA)
    alpha = cluster[ALPHA]
    alpha.effects.clear()
    cluster.propose(ALPHA, Write("motd", b"hello"), request_id="alice-1")
    assert kinds(alpha.effects) == [Multicast]
    cluster.deliver_one(ALPHA)
    assert kinds(alpha.effects) == [Multicast, Persist] and alpha.read("motd") is None
    cluster.flush(ALPHA)
    assert kinds(alpha.effects) == [Multicast, Persist, Multicast, Reply, SaveApplied, Publish]
    assert alpha.outcomes == {"alice-1": Done(Revision(4 << 20, 2))} and alpha.read("motd") == b"hello"


def test_a_refused_change_is_answered_with_its_errno_and_changes_nothing() -> None:
    cluster = cluster_of(ALPHA)
    assert cluster.write(ALPHA, "no/such/directory", b"") == Refused(2, "no/such does not exist")
    assert len(cluster[ALPHA].replica.machine.tree.entries) == 2


def test_a_restarted_single_node_has_every_acknowledged_write() -> None:
    cluster = cluster_of(ALPHA)
    assert isinstance(cluster.write(ALPHA, "motd", b"hello"), Done)
    cluster[ALPHA].restart()
    assert cluster[ALPHA].read("motd") is None  # in the log, and not yet known to be committed
    cluster.form()
    assert cluster[ALPHA].read("motd") == b"hello"


# --- acknowledging --------------------------------------------------------------------------------------------------


def with_unflushed_write() -> tuple[Cluster, str]:
    """Three nodes have appended alpha's write, and none has flushed it."""
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    for node in cluster.nodes.values():
        node.disk_works = False
    request_id = cluster.propose(ALPHA, Write("motd", b"hello"))
    cluster.settle()
    return cluster, request_id


def test_a_node_counts_its_own_flush_before_its_ack_is_delivered() -> None:
    cluster, request_id = with_unflushed_write()
    cluster.flush(BETA)
    cluster.deliver_one(BETA)
    assert request_id not in cluster[ALPHA].outcomes
    cluster.flush(ALPHA)
    assert isinstance(cluster[ALPHA].outcomes[request_id], Done)
    assert [type(message) for message in cluster[ALPHA].unsent()] == [Ack]


def test_two_other_disks_commit_a_write_while_the_proposers_is_slow() -> None:
    cluster, request_id = with_unflushed_write()
    for node_id in (BETA, GAMMA):
        cluster.flush(node_id)
        assert request_id not in cluster[ALPHA].outcomes
        cluster.deliver_one(node_id)
    assert isinstance(cluster[ALPHA].outcomes[request_id], Done)


def test_one_disk_of_three_commits_nothing() -> None:
    cluster, request_id = with_unflushed_write()
    cluster.flush(ALPHA)
    cluster.settle()
    assert request_id not in cluster[ALPHA].outcomes


def test_an_ack_that_commits_nothing_is_delayed() -> None:
    cluster, _ = with_unflushed_write()
    for node_id in (ALPHA, BETA):
        cluster.flush(node_id)
    cluster.settle()
    gamma, session = cluster[GAMMA], cluster[GAMMA].replica.view.session
    cluster.flush(GAMMA)
    assert gamma.unsent() == [] and isinstance(gamma.effects[-1], SetTimer)
    gamma.step(TimerFired(gamma.effects[-1].name))
    mark = gamma.replica.machine.log.commit.hash[:8]
    assert gamma.unsent() == [Ack(session, 4 << 20, 2, mark)]


def test_a_delayed_ack_is_replaced_by_the_next_one() -> None:
    cluster, _ = with_unflushed_write()
    for node_id in (ALPHA, BETA):
        cluster.flush(node_id)
    cluster.settle()
    gamma = cluster[GAMMA]
    cluster.flush(GAMMA)
    timer = gamma.effects[-1]
    cluster.propose(GAMMA, Write("motd", b"again"))
    cluster.settle()
    cluster.flush(GAMMA)
    assert [(type(one), one.index) for one in gamma.unsent() if isinstance(one, Ack)] == [(Ack, 3)]
    assert isinstance(timer, SetTimer)
    cluster.settle()
    assert gamma.step(TimerFired(timer.name)) == []


def test_a_delayed_ack_names_the_flushed_entry_and_not_the_commit_point() -> None:
    cluster, _ = with_unflushed_write()
    for node_id in (ALPHA, BETA):
        cluster.flush(node_id)
    cluster.settle()
    gamma = cluster[GAMMA]
    cluster.flush(GAMMA)
    timer, mark = gamma.effects[-1], gamma.replica.machine.log.commit.hash[:8]
    cluster.write(ALPHA, "motd", b"again")
    for node_id in (ALPHA, BETA):
        cluster.flush(node_id)
    cluster.settle()
    assert isinstance(timer, SetTimer) and gamma.replica.machine.log.commit.index == 3
    gamma.step(TimerFired(timer.name))
    assert gamma.unsent() == [Ack(gamma.replica.view.session, 4 << 20, 2, mark)]


# --- three nodes ------------------------------------------------------------------------------------------------------


def test_three_nodes_form_and_a_write_through_any_is_read_on_all() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    for node_id in (ALPHA, BETA, GAMMA):
        assert isinstance(cluster.write(node_id, f"from-{node_id}", b"x"), Done)
    digests = {node.replica.machine.log.commit for node in cluster.nodes.values()}
    trees = [node.replica.machine.tree.entries for node in cluster.nodes.values()]
    assert len(digests) == 1 and trees[0] == trees[1] == trees[2]
    assert {node.read("from-2") for node in cluster.nodes.values()} == {b"x"}


def test_a_write_is_not_acknowledged_before_a_majority_has_flushed_it() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    for node in cluster.nodes.values():
        node.disk_works = False
    request_id = cluster.propose(ALPHA, Write("motd", b"hello"))
    cluster.settle()
    assert request_id not in cluster[ALPHA].outcomes
    cluster[GAMMA].disk_works = True
    cluster.settle()
    assert request_id not in cluster[ALPHA].outcomes
    cluster[BETA].disk_works = True
    cluster.settle()
    assert isinstance(cluster[ALPHA].outcomes[request_id], Done)
    assert cluster[ALPHA].disk.waiting == 1  # only its own disk is still pending


def test_the_window_of_a_proposer_is_bounded() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    cluster[BETA].disk_works = cluster[GAMMA].disk_works = False
    asked = [cluster.propose(ALPHA, Write("motd", b"%d" % number)) for number in range(70)]
    busy = [cluster[ALPHA].outcomes[request_id] for request_id in asked[64:]]
    assert {type(outcome) for outcome in busy} == {NotSent} and {outcome.code for outcome in busy} == {"busy"}
    assert len(cluster[ALPHA].outbox) == 1  # the rest is batched
    cluster[BETA].disk_works = cluster[GAMMA].disk_works = True
    cluster.settle()
    assert all(isinstance(cluster[ALPHA].outcomes[request_id], Done) for request_id in asked[:64])


def test_no_epoch_begins_before_a_majority_has_promised_it_on_disk() -> None:
    cluster = Cluster(ALPHA, BETA, GAMMA)
    for node in cluster.nodes.values():
        node.disk_works = False
    cluster.change_view((ALPHA, BETA, GAMMA))
    cluster.settle()
    assert {node.phase for node in cluster.nodes.values()} == {Phase.PROMISING}
    cluster[GAMMA].disk_works = True
    cluster.settle()
    assert {node.phase for node in cluster.nodes.values()} == {Phase.PROMISING}
    assert all(node.replica.machine.log.last.index == 0 for node in cluster.nodes.values())
    cluster[BETA].disk_works = True
    cluster.settle()
    assert cluster[BETA].replica.writable and cluster[ALPHA].phase is Phase.INSTALLING


def test_a_state_waits_for_all_pending_flushes() -> None:
    cluster = cluster_of(ALPHA, BETA)
    cluster.propose(BETA, Write("motd", b"x"))
    cluster.deliver_one(BETA)
    cluster.change_view((ALPHA, BETA))
    assert not cluster[ALPHA].outbox and not cluster[BETA].outbox
    cluster.flush(ALPHA)
    assert [type(message) for message in cluster[ALPHA].unsent()] == [State] and not cluster[BETA].outbox


# --- views ------------------------------------------------------------------------------------------------------------


def test_a_minority_is_read_only_and_reports_the_missing_votes() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    cluster.write(ALPHA, "motd", b"hello")
    cluster.form(GAMMA)
    gamma = cluster[GAMMA]
    assert gamma.phase is Phase.READ_ONLY and gamma.replica.reason == "1 of the 2 votes needed to write are present."
    assert gamma.read("motd") == b"hello"
    outcome = cluster.write(GAMMA, "motd", b"alone")
    assert outcome == NotSent("no-quorum", f"The store is read-only: {gamma.replica.reason}")


def test_a_minoritys_uncommitted_entries_are_journalled_at_the_merge() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    cluster.groups = [(ALPHA,), (BETA, GAMMA)]  # the partition is not detected yet
    lost = [cluster.propose(ALPHA, Write("motd", b"minority %d" % number)) for number in range(3)]
    cluster.fire_batch_timer(ALPHA)
    cluster.settle()
    assert cluster[ALPHA].replica.machine.log.last.index == 4 and not cluster[ALPHA].outcomes
    cluster.change_view((ALPHA,), (BETA, GAMMA))
    cluster.settle()
    assert isinstance(cluster.write(BETA, "motd", b"majority"), Done)
    cluster[ALPHA].restart()  # otherwise it would resend its writes
    cluster.form()
    assert {node.read("motd") for node in cluster.nodes.values()} == {b"majority"}
    assert len({node.replica.machine.log.commit for node in cluster.nodes.values()}) == 1
    dropped = [conflict.entry.body for conflict in cluster[ALPHA].disk.conflicts()]
    assert len(dropped) == 3 and all(any(name.encode() in body for body in dropped) for name in lost)


def test_a_longer_log_of_an_older_epoch_loses_against_a_shorter_one_of_a_newer() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    cluster.groups = [(ALPHA,), (BETA, GAMMA)]
    for number in range(9):
        cluster.propose(ALPHA, Write("motd", b"%d" % number))
    cluster.fire_batch_timer(ALPHA)
    cluster.settle()
    cluster.form(BETA, GAMMA)
    longer, shorter = cluster[ALPHA].replica.machine.log.last, cluster[BETA].replica.machine.log.last
    assert longer.index > shorter.index and longer.epoch < shorter.epoch
    cluster[ALPHA].restart()
    cluster.form()
    assert cluster[ALPHA].replica.machine.log.commit.index == shorter.index + 1
    assert cluster[ALPHA].read("motd") is None


def test_a_write_that_reached_one_survivor_is_adopted_by_the_next_epoch() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    cluster[ALPHA].disk_works = cluster[GAMMA].disk_works = False
    cluster.propose(ALPHA, Write("motd", b"adopted"))
    cluster.settle()
    assert cluster[BETA].read("motd") is None
    cluster[GAMMA].restart()
    cluster[GAMMA].disk_works = True
    cluster.form(BETA, GAMMA)
    assert cluster[BETA].read("motd") == cluster[GAMMA].read("motd") == b"adopted"


def test_two_partitions_with_the_same_ring_sequence_merge() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    cluster.change_view((ALPHA, BETA), (GAMMA,))
    cluster.settle()
    cluster.write(ALPHA, "motd", b"hello")
    cluster.form()
    assert cluster[GAMMA].read("motd") == b"hello" and all(node.replica.writable for node in cluster.nodes.values())


def test_a_process_that_restarts_within_one_ring_makes_a_new_epoch() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    cluster.write(ALPHA, "motd", b"before")
    first = cluster[ALPHA].replica.promised
    cluster[GAMMA].restart()
    cluster.change_view((ALPHA, BETA), new_ring=False)
    cluster.settle()
    assert cluster[ALPHA].replica.promised == first + 1
    cluster.change_view((ALPHA, BETA, GAMMA), new_ring=False)
    cluster.settle()
    assert {node.replica.promised for node in cluster.nodes.values()} == {first + 2}
    assert cluster[GAMMA].read("motd") == b"before" and isinstance(cluster.write(GAMMA, "motd", b"after"), Done)


def test_epochs_increase_even_if_the_ring_sequence_decreases() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    promised = cluster[ALPHA].replica.promised
    cluster.sequence = 0 - 4
    cluster.form()
    assert cluster[ALPHA].replica.promised == promised + 1 and isinstance(cluster.write(BETA, "motd", b"x"), Done)


def test_messages_of_an_earlier_view_are_ignored() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    cluster.propose(ALPHA, Write("motd", b"late"))
    cluster.change_view((ALPHA, BETA, GAMMA))  # what alpha sent is delivered after the view has changed
    logs = [node.replica.machine.log.last for node in cluster.nodes.values()]
    cluster.deliver_one(ALPHA)
    assert [node.replica.machine.log.last for node in cluster.nodes.values()] == logs
    cluster.settle()
    assert {node.read("motd") for node in cluster.nodes.values()} == {b"late"}  # alpha sent it again, once


def test_appends_are_queued_during_an_install() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    cluster[GAMMA].disk_works = False
    cluster.change_view((ALPHA, BETA, GAMMA))
    cluster.fire_state_timer(ALPHA)
    cluster.settle()
    assert cluster[GAMMA].phase is Phase.INSTALLING and cluster[ALPHA].replica.writable
    assert isinstance(cluster.write(ALPHA, "motd", b"meanwhile"), Done)
    cluster[GAMMA].disk_works = True
    cluster.settle()
    assert cluster[GAMMA].read("motd") == b"meanwhile"
    assert cluster[GAMMA].replica.machine.log.last == cluster[ALPHA].replica.machine.log.last


def test_writes_fail_without_the_engine() -> None:
    cluster = cluster_of(ALPHA)
    cluster[ALPHA].step(ViewLost("corosync has stopped."))
    assert cluster[ALPHA].phase is Phase.OFFLINE
    assert cluster.write(ALPHA, "motd", b"x") == NotSent("no-quorum", "The store is read-only: corosync has stopped.")


# --- unresponsive members ---------------------------------------------------------------------------------------------


def test_a_view_proceeds_without_an_unresponsive_member() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    cluster.propose(GAMMA, Write("motd", b"x"))
    cluster.deliver_one(GAMMA)
    cluster[GAMMA].disk_works = False
    cluster.change_view((ALPHA, BETA, GAMMA))
    cluster.settle()
    assert cluster[ALPHA].phase is Phase.COLLECTING
    cluster.fire_state_timer(ALPHA, BETA, GAMMA)
    cluster.settle()
    assert cluster[ALPHA].replica.writable and not cluster[GAMMA].replica.writable
    cluster[GAMMA].disk_works = True
    cluster.settle()
    assert cluster[GAMMA].replica.writable and cluster[GAMMA].read("motd") == b"x"


def test_only_one_member_sends_proceed() -> None:
    cluster = Cluster(ALPHA, BETA, GAMMA)
    cluster[GAMMA].disk_works = False
    cluster.change_view((ALPHA, BETA, GAMMA))
    cluster[GAMMA].outbox.clear()
    cluster.deliver_one(ALPHA)
    cluster.deliver_one(BETA)
    cluster.fire_state_timer(ALPHA, BETA, GAMMA)
    assert [len(cluster[node_id].outbox) for node_id in (ALPHA, BETA, GAMMA)] == [1, 0, 0]


def test_a_late_state_can_complete_a_quorum() -> None:
    cluster = cluster_of(ALPHA, BETA)
    cluster.propose(BETA, Write("motd", b"x"))
    cluster.deliver_one(BETA)
    cluster[BETA].disk_works = False
    cluster.change_view((ALPHA, BETA))
    cluster.settle()
    cluster.fire_state_timer(ALPHA)
    cluster.settle()
    assert cluster[ALPHA].phase is cluster[BETA].phase is Phase.READ_ONLY
    cluster[BETA].disk_works = True
    cluster.settle()
    assert cluster[ALPHA].replica.writable and cluster[BETA].replica.writable


def test_a_late_member_with_a_higher_promise_rejoins() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    cluster[GAMMA].replica.promised += 5
    cluster.propose(GAMMA, Write("motd", b"x"))
    cluster.deliver_one(GAMMA)
    cluster[GAMMA].disk_works = False
    cluster.change_view((ALPHA, BETA, GAMMA), new_ring=False)
    cluster[GAMMA].effects.clear()
    cluster.settle()
    cluster.fire_state_timer(ALPHA)
    cluster.settle()
    assert left_group(cluster[GAMMA].effects) and cluster[GAMMA].phase is Phase.OFFLINE
    assert cluster[ALPHA].replica.writable
    cluster[GAMMA].disk_works = True
    cluster.settle()
    cluster.change_view((ALPHA, BETA, GAMMA), new_ring=False)
    cluster.settle()
    assert all(node.replica.writable for node in cluster.nodes.values())


# --- reconfiguration --------------------------------------------------------------------------------------------------


def test_a_blank_node_synchronizes_and_then_votes() -> None:
    cluster = cluster_of(ALPHA, BETA)
    cluster.write(ALPHA, "motd", b"hello")
    cluster.configure(ALPHA, ALPHA, BETA, GAMMA)
    assert cluster[ALPHA].replica.machine.electorate == {ALPHA: 1, BETA: 1}
    cluster.add(MemoryDisk.blank(LINEAGE, GAMMA, at_once=False))
    cluster.form()
    gamma = cluster[GAMMA]
    assert gamma.read("motd") == b"hello" and gamma.replica.writable and not gamma.replica.blank
    assert [node.replica.machine.electorate for node in cluster.nodes.values()] == [{ALPHA: 1, BETA: 1, GAMMA: 1}] * 3
    gamma.restart()
    assert not gamma.replica.blank and gamma.read("motd") == b"hello"


def test_a_blank_node_does_not_vote_before_it_has_synchronized() -> None:
    cluster = cluster_of(ALPHA, BETA)
    cluster.configure(ALPHA, ALPHA, BETA, GAMMA)
    cluster.add(MemoryDisk.blank(LINEAGE, GAMMA, at_once=False))
    cluster.form(ALPHA, GAMMA)
    assert cluster[ALPHA].phase is cluster[GAMMA].phase is Phase.READ_ONLY


def test_a_newcomer_that_takes_a_snapshot_past_the_beginning_of_the_epoch_loses_nothing() -> None:
    cluster = cluster_of(ALPHA, BETA)
    cluster.configure(ALPHA, ALPHA, BETA, GAMMA)
    cluster.add(MemoryDisk.blank(LINEAGE, GAMMA, at_once=False))
    cluster.change_view((ALPHA, BETA, GAMMA))
    while not cluster[GAMMA].fetches:
        for node_id in cluster.nodes:
            if cluster[node_id].outbox:
                cluster.deliver_one(node_id)
            cluster.flush(node_id)
    wanted = cluster[GAMMA].fetches.pop()
    cluster.settle()
    for number in range(3):
        assert isinstance(cluster.write(ALPHA, f"file-{number}", b"x"), Done)
    cluster.serve(cluster[GAMMA], wanted)
    cluster.settle()
    assert cluster[GAMMA].replica.machine.tree.entries == cluster[ALPHA].replica.machine.tree.entries
    assert isinstance(cluster.write(GAMMA, "motd", b"hello"), Done)
    assert cluster[GAMMA].replica.machine.log.commit == cluster[BETA].replica.machine.log.commit


def test_blank_nodes_alone_cannot_begin_an_epoch() -> None:
    cluster = Cluster(blank=(ALPHA, BETA))
    cluster.form()
    assert cluster[ALPHA].phase is Phase.READ_ONLY
    assert cluster[ALPHA].replica.reason == "No node that is present has the cluster's store yet."


def test_a_removed_node_no_longer_counts() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    cluster.configure(ALPHA, ALPHA, BETA)
    assert cluster[ALPHA].replica.machine.electorate == {ALPHA: 1, BETA: 1}
    cluster.form(ALPHA, GAMMA)
    assert cluster[ALPHA].phase is Phase.READ_ONLY
    cluster.form(ALPHA, BETA)
    assert isinstance(cluster.write(ALPHA, "motd", b"x"), Done)


def test_a_dead_node_can_be_removed_by_the_majority_that_is_left() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    cluster.form(ALPHA, BETA)
    assert isinstance(cluster.configure(BETA, ALPHA, BETA), Done)
    assert cluster[BETA].replica.machine.electorate == {ALPHA: 1, BETA: 1}


def test_a_removal_waits_for_a_majority_of_the_remaining_voters() -> None:
    """Otherwise the uncommittable entry would block all later writes."""
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    cluster.form(ALPHA, BETA)
    assert isinstance(cluster.configure(ALPHA, ALPHA, GAMMA), Done)
    assert isinstance(cluster.write(ALPHA, "motd", b"x"), Done)
    assert cluster[ALPHA].replica.machine.electorate == {ALPHA: 1, BETA: 1, GAMMA: 1}
    cluster.form(ALPHA, BETA, GAMMA)
    assert cluster[GAMMA].replica.machine.electorate == {ALPHA: 1, GAMMA: 1}


def test_depends_on_includes_an_undelivered_electorate_change() -> None:
    """Alpha proposes to add delta's vote, and commits delta's removal before that proposal is delivered."""
    cluster = cluster_of(ALPHA)
    cluster.add(MemoryDisk.blank(LINEAGE, DELTA, at_once=False))
    cluster.form()
    cluster.propose(ALPHA, Write(CONFIGURATION, b"1 4"))
    cluster.propose(ALPHA, Write(CONFIGURATION, b"1"))
    while cluster[ALPHA].replica.view.proposed_change is None:
        cluster.flush(ALPHA)
        cluster.deliver_one(ALPHA)
    alpha = cluster[ALPHA].replica
    assert len(alpha.machine.electorates()) == 1 and alpha.depends_on(DELTA) and not alpha.depends_on(GAMMA)
    cluster.settle()
    assert not alpha.depends_on(DELTA) and alpha.machine.electorate == {ALPHA: 1}


def test_nodes_are_added_to_the_voters_one_at_a_time() -> None:
    cluster = cluster_of(ALPHA)
    cluster.configure(ALPHA, ALPHA, BETA, GAMMA)
    for node_id in (BETA, GAMMA):
        cluster.add(MemoryDisk.blank(LINEAGE, node_id, at_once=False))
    cluster.form()
    changes = [
        one.electorate
        for effect in cluster[ALPHA].effects_of(SaveApplied)
        if isinstance(effect, SaveApplied)
        for one in effect.committed
        if one.electorate is not None
    ]
    assert changes == [{ALPHA: 1, BETA: 1}, {ALPHA: 1, BETA: 1, GAMMA: 1}]


def test_a_change_of_voters_needs_a_majority_of_the_new_ones_as_well() -> None:
    cluster = cluster_of(ALPHA)
    cluster.configure(ALPHA, ALPHA, BETA)
    cluster.add(MemoryDisk.blank(LINEAGE, BETA, at_once=False))
    cluster.change_view((ALPHA, BETA))
    while cluster[BETA].phase is not Phase.ACTIVE:
        for node_id in cluster.nodes:
            if cluster[node_id].outbox:
                cluster.deliver_one(node_id)
            cluster.flush(node_id)
            if cluster[node_id].fetches:
                cluster.serve(cluster[node_id], cluster[node_id].fetches.pop())
    cluster[BETA].disk_works = False
    cluster.settle()
    assert cluster[ALPHA].replica.machine.electorate == {ALPHA: 1}
    cluster[BETA].disk_works = True
    cluster.settle()
    assert cluster[ALPHA].replica.machine.electorate == {ALPHA: 1, BETA: 1}


def test_nodes_of_another_cluster_do_not_count_and_are_not_copied() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    cluster.write(ALPHA, "motd", b"ours")
    stranger = Cluster(DELTA, lineage="another-lineage")[DELTA]
    cluster.nodes[DELTA] = stranger
    cluster.form(ALPHA, DELTA)
    assert cluster[ALPHA].phase is Phase.READ_ONLY
    cluster.form()
    assert all(cluster[node_id].replica.writable for node_id in (ALPHA, BETA, GAMMA))
    assert isinstance(cluster.write(BETA, "motd", b"still ours"), Done)
    assert stranger.read("motd") is None and stranger.replica.machine.log.last.index == 2


# --- catching up ------------------------------------------------------------------------------------------------------


def behind() -> Cluster:
    """Gamma lacks entries of alpha and beta, and has requested them."""
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    cluster.form(ALPHA, BETA)
    for number in range(3):
        cluster.write(ALPHA, "motd", b"%d" % number)
    cluster.change_view((ALPHA, BETA, GAMMA))
    while not cluster[GAMMA].fetches:
        for node_id in cluster.nodes:
            if cluster[node_id].outbox:
                cluster.deliver_one(node_id)
            cluster.flush(node_id)
    return cluster


def test_a_returning_node_fetches_the_missing_entries() -> None:
    cluster = behind()
    wanted = cluster[GAMMA].fetches[0]
    assert (wanted.source, wanted.contact) == (ALPHA, "node 1")
    assert wanted.want == cluster[ALPHA].disk.log[4].point and wanted.have[0].index == 1
    cluster.settle()
    assert cluster[GAMMA].read("motd") == b"2"


def test_a_failed_fetch_is_retried() -> None:
    cluster = behind()
    gamma, wanted = cluster[GAMMA], cluster[GAMMA].fetches.pop()
    effects = gamma.step(FetchFailed(wanted.epoch, "connection refused"))
    assert effects == [SetTimer(f"fetch {wanted.epoch}", 500)]
    gamma.step(TimerFired(f"fetch {wanted.epoch}"))
    assert gamma.fetches == [wanted]


def test_an_invalid_history_is_rejected_and_fetched_again() -> None:
    cluster = behind()
    gamma, wanted = cluster[GAMMA], cluster[GAMMA].fetches.pop()
    found = cluster[ALPHA].disk.history(wanted.have, wanted.want)
    assert found is not None
    common, entries = found
    forged = (*entries[:-1], chained(entries[-2].point, entries[-1].point.epoch, b"forged"))
    for event in (
        HistoryFetched(wanted.epoch, common, None, entries[:-1]),
        HistoryFetched(wanted.epoch, common, None, entries[1:]),
        HistoryFetched(wanted.epoch, common, None, forged),
        HistoryFetched(wanted.epoch, entries[0].point, None, entries[1:]),
        HistoryFetched(wanted.epoch, None, None, entries),
    ):
        before = gamma.replica.machine.log.last
        assert SetTimer(f"fetch {wanted.epoch}", 500) in gamma.step(event)
        assert gamma.replica.machine.log.last == before and gamma.phase is Phase.FETCHING


def test_a_node_can_return_after_all_other_voters_were_replaced() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    cluster.form(ALPHA, BETA)
    cluster.configure(ALPHA, ALPHA, BETA, GAMMA, DELTA, EPSILON)
    for node_id in (DELTA, EPSILON):
        cluster.add(MemoryDisk.blank(LINEAGE, node_id, at_once=False))
    cluster.form(ALPHA, BETA, DELTA, EPSILON)
    cluster.configure(DELTA, GAMMA, DELTA, EPSILON)
    assert cluster[EPSILON].replica.machine.electorate == {GAMMA: 1, DELTA: 1, EPSILON: 1}
    cluster.form(GAMMA, DELTA, EPSILON)  # alpha and beta never return
    assert cluster[GAMMA].replica.writable and isinstance(cluster.write(GAMMA, "motd", b"back"), Done)


def test_removed_voters_do_not_count_if_any_member_has_committed_their_removal() -> None:
    """Delta is the source, and has restarted with an outdated commit point."""
    cluster = cluster_of(ALPHA, BETA, DELTA, EPSILON)
    cluster.configure(ALPHA, DELTA, EPSILON)
    cluster[DELTA].disk = delta = MemoryDisk.create(LINEAGE, DELTA, 1, at_once=False)
    known = cluster[ALPHA].disk
    delta.base, delta.log, delta._promised = known.base, list(known.log), cluster[DELTA].replica.promised
    delta._tree, delta._version = dict(known._tree), 2
    delta._kept, delta._electorate = known.base, dict.fromkeys((ALPHA, BETA, DELTA, EPSILON), 1)
    cluster[DELTA].restart()
    cluster.form(DELTA, EPSILON)
    assert cluster[DELTA].replica.writable and cluster[DELTA].replica.machine.electorate == {DELTA: 1, EPSILON: 1}


def test_a_history_for_another_epoch_is_ignored() -> None:
    cluster = behind()
    gamma, wanted = cluster[GAMMA], cluster[GAMMA].fetches.pop()
    found = cluster[ALPHA].disk.history(wanted.have, wanted.want)
    assert found is not None
    assert gamma.step(HistoryFetched(wanted.epoch + 1, found[0], None, found[1])) == []


def test_a_snapshot_of_a_later_epoch_waits_for_the_later_view() -> None:
    """The source is already in a later view, so its log is not the one that this view chose."""
    cluster = behind()
    gamma, wanted = cluster[GAMMA], cluster[GAMMA].fetches.pop()
    cluster.form(ALPHA, BETA)
    cluster.write(ALPHA, "motd", b"later")
    effects = gamma.step(HistoryFetched(wanted.epoch, None, cluster[ALPHA].replica.machine.snapshot(), ()))
    assert gamma.phase is Phase.FETCHING and SetTimer(f"fetch {wanted.epoch}", 500) in effects
    cluster.form()
    assert gamma.read("motd") == b"later"


def test_an_inconsistent_snapshot_is_rejected() -> None:
    cluster = behind()
    gamma, wanted = cluster[GAMMA], cluster[GAMMA].fetches.pop()
    good = cluster[ALPHA].replica.machine.snapshot()
    twice = (*good.entries, replace(good.entries[0], inode=99))
    broken = Snapshot(good.point, good.version, 0, twice, good.electorate)
    gamma.step(HistoryFetched(wanted.epoch, None, broken, ()))
    assert gamma.phase is Phase.FETCHING and gamma.read("corosync.conf") is not None


def test_entries_that_a_snapshot_includes_are_not_journalled() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    cluster[GAMMA].disk.trim(keep_entries=0)
    for number in range(3):
        cluster.write(ALPHA, "motd", b"%d" % number)
    cluster.propose(GAMMA, Write("mine", b"nobody else has it"))
    cluster.groups = [(GAMMA,), (ALPHA, BETA)]
    cluster.settle()
    cluster[GAMMA].restart()
    assert cluster[GAMMA].replica.machine.log.suffix
    cluster.form(ALPHA, BETA)
    for number in range(3):
        cluster.write(BETA, "motd", b"%d" % number)
    for node_id in (ALPHA, BETA):
        cluster[node_id].disk.trim(keep_entries=0)
    cluster.form()
    assert cluster[GAMMA].read("motd") == b"2"
    conflicts = cluster[GAMMA].disk.conflicts()
    assert [b"nobody else has it" in conflict.entry.body for conflict in conflicts] == [True]


# --- retries and timeouts ---------------------------------------------------------------------------------------------


def test_a_duplicate_request_is_applied_once_with_the_same_outcome() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    first = cluster.propose(ALPHA, Write("motd", b"once"), request_id="bob-1")
    cluster.propose(ALPHA, Write("motd", b"once"), request_id="bob-1")
    cluster.propose(BETA, Write("motd", b"once"), request_id="bob-1")
    cluster.settle()
    versions = cluster[GAMMA].replica.machine.tree.version
    again = cluster.propose(GAMMA, Write("motd", b"once"), request_id="bob-1")
    assert cluster[ALPHA].outcomes[first] == cluster[BETA].outcomes[first] == cluster[GAMMA].outcomes[again]
    assert cluster[GAMMA].replica.machine.tree.version == versions == 3


def test_a_retry_after_a_change_of_view_is_applied_once() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    cluster.propose(ALPHA, Write("motd", b"once"), request_id="bob-1")
    cluster.deliver_one(ALPHA)
    cluster.change_view((ALPHA, BETA, GAMMA))
    cluster.settle()
    assert isinstance(cluster[ALPHA].outcomes["bob-1"], Done)
    assert cluster[BETA].replica.machine.tree.version == 3


def test_a_request_that_was_sent_and_expires_is_unknown_and_one_that_was_not_has_failed() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    sent = cluster.propose(ALPHA, Write("motd", b"1"))
    cluster.change_view((ALPHA, BETA, GAMMA))
    unsent = cluster.propose(ALPHA, Write("motd", b"2"))
    cluster[ALPHA].step(Expired(sent))
    cluster[ALPHA].step(Expired(unsent))
    assert isinstance(cluster[ALPHA].outcomes[sent], Unknown) and isinstance(cluster[ALPHA].outcomes[unsent], NotSent)
    assert cluster[ALPHA].step(Expired(unsent)) == []


def test_losing_quorum_fails_only_unsent_requests() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    sent = cluster.propose(ALPHA, Write("motd", b"1"))
    cluster[ALPHA].outbox.clear()  # sent, with an unknown outcome
    cluster.change_view((ALPHA, BETA, GAMMA))
    unsent = cluster.propose(ALPHA, Write("motd", b"2"))
    cluster.form(ALPHA)
    assert list(cluster[ALPHA].outcomes) == [unsent] and isinstance(cluster[ALPHA].outcomes[unsent], NotSent)
    cluster.form()
    assert isinstance(cluster[ALPHA].outcomes[sent], Done)


@pytest.mark.parametrize("expired", [False, True], ids=["still waiting", "expired"])
def test_a_retry_of_a_sent_request_never_reports_failure(expired: bool) -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    cluster.propose(ALPHA, Write("motd", b"1"), request_id="bob-1")
    cluster.deliver_one(ALPHA)
    if expired:
        cluster[ALPHA].step(Expired("bob-1"))
        cluster[ALPHA].outcomes.clear()
    cluster.form(ALPHA)
    cluster.propose(ALPHA, Write("motd", b"1"), request_id="bob-1")
    assert not isinstance(cluster[ALPHA].outcomes.get("bob-1"), NotSent)
    cluster[ALPHA].step(Expired("bob-1"))
    assert isinstance(cluster[ALPHA].outcomes["bob-1"], Unknown)
    cluster.form()
    cluster.propose(ALPHA, Write("motd", b"1"), request_id="bob-1")
    cluster.settle()
    assert isinstance(cluster[ALPHA].outcomes["bob-1"], Done)


# --- disk failures ----------------------------------------------------------------------------------------------------


def test_a_node_whose_disk_fails_leaves_the_group_and_replies_to_its_clients() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    sent = cluster.propose(ALPHA, Write("motd", b"1"))
    effects = cluster[ALPHA].step(PersistFailed("The disk is full."))
    assert effects == [LeaveGroup("The disk is full."), Reply(sent, Unknown("The disk is full."))]
    assert cluster[ALPHA].phase is Phase.FAILED
    assert cluster.write(ALPHA, "motd", b"2") == NotSent("unavailable", "The disk is full.", errno.EIO)
    assert cluster[ALPHA].step(ViewChanged(RingId(99, ALPHA), (Member(ALPHA, 101),))) == []


def test_clients_receive_the_errno_of_a_failed_disk() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    cluster[ALPHA].step(PersistFailed("The disk is full.", errno.ENOSPC))
    assert cluster.write(ALPHA, "motd", b"2") == NotSent("unavailable", "The disk is full.", errno.ENOSPC)


def test_one_of_two_nodes_resynchronizes_after_losing_its_disk() -> None:
    cluster = cluster_of(ALPHA, BETA)
    cluster.write(ALPHA, "motd", b"kept by both")
    cluster.add(MemoryDisk.blank(LINEAGE, BETA, at_once=False))
    cluster.form()
    assert cluster[BETA].read("motd") == b"kept by both"
    assert isinstance(cluster.write(BETA, "motd", b"goes on"), Done)


def test_one_of_three_nodes_cannot_restore_two_lost_disks() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    cluster.write(ALPHA, "motd", b"perhaps not the last")
    for lost in (BETA, GAMMA):
        cluster.add(MemoryDisk.blank(LINEAGE, lost, at_once=False))
    cluster.form()
    assert {cluster[one].phase for one in (ALPHA, BETA, GAMMA)} == {Phase.READ_ONLY}


def test_a_node_whose_disk_failed_acknowledges_nothing_more() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    cluster[GAMMA].disk.fail()
    cluster[GAMMA].outbox.clear()
    cluster.write(ALPHA, "motd", b"1")
    assert not cluster[GAMMA].outbox and cluster[GAMMA].replica.machine.log.last.index == 1
    assert isinstance(cluster.write(ALPHA, "motd", b"2"), Done)  # two of three is enough


# --- malformed and forged messages ------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "payload",
    [b"", b"\x00", b"\x01", b"\x01\x91", b"\x02" + b"\x90", b"\x01" + b"\x91" * 100_000, b"\xff" * 50],
    ids=["empty", "zero", "only the version", "half", "a later version", "deep", "noise"],
)
def test_a_malformed_message_raises_an_alarm_and_nothing_else(payload: bytes) -> None:
    cluster = cluster_of(ALPHA, BETA)
    cluster[BETA].outbox.append(payload)
    cluster[ALPHA].effects.clear()
    cluster.deliver_one(BETA)
    assert [type(effect).__name__ for effect in cluster[ALPHA].effects] == ["Alarm"]
    assert isinstance(cluster.write(ALPHA, "motd", b"x"), Done)


def test_a_node_cannot_put_entries_in_the_log_in_the_name_of_another() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    view = cluster[BETA].replica.view
    cluster.inject(BETA, Append(view.session, view.epoch, (body_of_request("x", ALPHA, Write("motd", b"forged")),)))
    cluster.inject(BETA, Append(view.session, view.epoch, (encode_body(EpochStart(view.epoch)),)))
    cluster.inject(BETA, Append(view.session, view.epoch, (b"\xc1",)))
    last = cluster[ALPHA].replica.machine.log.last
    cluster.settle()
    assert {node.replica.machine.log.last for node in cluster.nodes.values()} == {last}
    assert isinstance(cluster.write(GAMMA, "motd", b"real"), Done)


def test_one_node_cannot_acknowledge_or_promise_for_others() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    for node in cluster.nodes.values():
        node.disk_works = False
    request_id = cluster.propose(ALPHA, Write("motd", b"x"))
    cluster.settle()
    view = cluster[BETA].replica.view
    for _ in range(5):
        cluster.inject(BETA, Ack(view.session, view.epoch, 2))
        cluster.inject(BETA, Promise(view.session, view.epoch))
    cluster.settle()
    assert request_id not in cluster[ALPHA].outcomes


def test_an_ack_beyond_the_log_commits_only_existing_entries() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    view = cluster[BETA].replica.view
    for node_id in (BETA, GAMMA):
        cluster.inject(node_id, Ack(view.session, view.epoch, 1 << 40))
    cluster.settle()
    assert cluster[ALPHA].replica.machine.log.commit.index == 1


def test_messages_from_outside_the_view_are_ignored() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA)
    cluster.form(ALPHA, BETA)
    view = cluster[ALPHA].replica.view
    cluster.inject(GAMMA, Append(view.session, view.epoch, (body_of_request("x", GAMMA, Write("motd", b"x")),)))
    cluster.groups = [(ALPHA, BETA, GAMMA)]
    cluster.deliver_one(GAMMA)
    assert cluster[ALPHA].replica.machine.log.last.index == 2


@pytest.mark.parametrize(
    "change",
    [
        {"electorates": ()},
        {"promised": 1 << 63},
        {"promised": -1},
        {"electorates": (VoterSet(0, {BETA: -1}),)},
        {"electorates": (VoterSet(0, {1 << 70: 1}),)},
        {"commit": Point(0, 1 << 60, b"nowhere")},
    ],
    ids=[
        "no electorate",
        "promised beyond all bounds",
        "promised nothing",
        "negative votes",
        "no node id",
        "a commit nobody has",
    ],
)
def test_a_state_with_impossible_values_is_harmless(change: dict[str, object]) -> None:
    cluster = Cluster(ALPHA, BETA, GAMMA)
    cluster.change_view((ALPHA, BETA, GAMMA))
    honest = cluster[BETA].unsent()[0]
    assert isinstance(honest, State)
    values = {name: getattr(honest, name) for name in honest.__struct_fields__} | change
    cluster[BETA].outbox.clear()
    try:
        cluster.inject(BETA, State(**values))
    except OverflowError:
        return  # it cannot even be encoded
    cluster.settle()
    cluster.fire_state_timer(ALPHA)
    cluster.settle()
    assert cluster[ALPHA].replica.writable and cluster[GAMMA].replica.writable


def test_a_deeply_nested_body_is_ignored() -> None:
    cluster = cluster_of(ALPHA, BETA)
    view = cluster[BETA].replica.view
    honest = body_of_request("x", BETA, Write("motd", b"x"))
    assert honest[0] == 0x97
    deep = b"\x98" + honest[1:] + b"\x91" * 200_000 + b"\xc0"
    cluster.inject(BETA, Append(view.session, view.epoch, (deep,)))
    cluster.settle()
    assert cluster[ALPHA].replica.machine.log.last.index == 1
    assert isinstance(cluster.write(ALPHA, "motd", b"x"), Done)


def test_a_large_change_is_sent_in_fragments() -> None:
    cluster = cluster_of(ALPHA, BETA)
    operations = [Write(f"file-{number}", bytes([number]) * 700_000) for number in range(3)]
    request_id = cluster.propose(ALPHA, *operations)
    assert [type(message) for message in cluster[ALPHA].unsent()] == [Fragment] * 3
    cluster.settle()
    assert isinstance(cluster[ALPHA].outcomes[request_id], Done) and cluster[BETA].read("file-2") == b"\x02" * 700_000


def test_a_change_that_is_too_large_is_refused_before_it_is_sent() -> None:
    cluster = cluster_of(ALPHA)
    request_id = cluster.propose(ALPHA, *(Write(f"file-{number}", bytes(900_000)) for number in range(5)))
    outcome = cluster[ALPHA].outcomes[request_id]
    assert isinstance(outcome, Refused) and outcome.errno == errno.EFBIG
    assert isinstance(cluster.write(ALPHA, "motd", b"x"), Done)


def test_a_change_that_no_node_would_accept_is_refused_before_it_is_sent() -> None:
    cluster = cluster_of(ALPHA)
    cluster[ALPHA].step(Proposed("x", body_of_request("x", BETA, Write("motd", b"in another's name"))))
    cluster[ALPHA].step(Proposed("y", b"noise"))
    cluster[ALPHA].step(Proposed("z", body_of_request("z", ALPHA, Touch("corosync.conf", 1 << 60))))
    assert cluster[ALPHA].outcomes == {name: Refused(errno.EINVAL, "The change is malformed.") for name in "xyz"}
    assert isinstance(cluster.write(ALPHA, "motd", b"x"), Done)


def test_nested_fragments_are_ignored() -> None:
    cluster = cluster_of(ALPHA, BETA)
    session = cluster[BETA].replica.view.session
    inner = encode(Fragment(session, b"", True))
    for _ in range(3000):
        inner = encode(Fragment(session, inner, True))
    cluster[BETA].outbox.append(inner)
    cluster.settle()
    assert isinstance(cluster.write(ALPHA, "motd", b"x"), Done)


def test_an_endless_fragmented_message_is_discarded() -> None:
    cluster = cluster_of(ALPHA, BETA)
    session = cluster[BETA].replica.view.session
    for _ in range(9):
        cluster.inject(BETA, Fragment(session, bytes(1 << 20), False))
    cluster.settle()
    assert len(cluster[ALPHA].replica.view.fragments.get(BETA, b"")) <= 5 << 20
    cluster[BETA].outbox.extend(split(Fragment(session, b"", True)))
    cluster.settle()
    assert isinstance(cluster.write(BETA, "motd", b"x"), Done)


# --- five nodes -------------------------------------------------------------------------------------------------------


def test_any_three_of_five_can_write_and_two_cannot() -> None:
    cluster = cluster_of(ALPHA, BETA, GAMMA, DELTA, EPSILON)
    cluster.change_view((ALPHA, BETA), (GAMMA, DELTA, EPSILON))
    cluster.settle()
    assert isinstance(cluster.write(ALPHA, "motd", b"two"), NotSent)
    assert isinstance(cluster.write(EPSILON, "motd", b"three"), Done)
    cluster.change_view((ALPHA, BETA, GAMMA), (DELTA, EPSILON))
    cluster.settle()
    assert cluster[ALPHA].read("motd") == b"three" and isinstance(cluster.write(ALPHA, "motd", b"again"), Done)
    cluster.form()
    assert {node.read("motd") for node in cluster.nodes.values()} == {b"again"}


def test_appended_entries_are_persisted_together() -> None:
    cluster = cluster_of(ALPHA)
    cluster[ALPHA].effects.clear()
    for number in range(5):
        cluster.propose(ALPHA, Write("motd", b"%d" % number))
    cluster.settle()
    records = [effect.record for effect in cluster[ALPHA].effects if isinstance(effect, Persist)]
    assert [len(record.entries) for record in records if isinstance(record, AppendRecord)] == [1, 4]
