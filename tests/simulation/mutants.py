"""Mutants of the replica, each without one safety rule. `properties/` must detect all of them.

`MUTANTS` also lists the history checkers that can observe each one from the clients' side.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from typing import Any
from unittest.mock import patch

from cluster.model import Revision
from cluster.replica import electorate, sync, view_change
from cluster.replica.effects import Done, Effect, ReadReady, Reply
from cluster.replica.events import Persisted, PersistFailed
from cluster.replica.log import Entry
from cluster.replica.machine import StateMachine, body_of
from cluster.replica.messages import AnyMessage, Append, Promise, State, VoterSet
from cluster.replica.operations import AnyOperation, Command, Holding
from cluster.replica.replica import EVENT_HANDLERS, MESSAGE_HANDLERS, Phase, Replica
from cluster.replica.sync import EPOCHS_PER_RING, Choice, NoChoice, choose
from cluster.replica.tree import Tree
from cluster.replica.view_change import ViewChange
from tests.simulation.witness import witness_vote_counts, witness_vote_counts_out_of_a_writable_view

Mutation = Callable[[ExitStack], None]
WRITING = (Phase.INSTALLED, Phase.ACTIVE)


def ack_before_fsync(stack: ExitStack) -> None:
    def append(self: Replica, sender: int, message: AnyMessage, effects: list[Effect]) -> None:
        Replica._receive_append(self, sender, message, effects)
        self._flushed_ticket = self._last_ticket
        self._acknowledge(effects)
        self._commit(effects)

    for phase in WRITING:
        stack.enter_context(patch.dict(MESSAGE_HANDLERS[phase], {Append: append}))


def ack_on_local_delivery(stack: ExitStack) -> None:
    """Like pmxcfs, acknowledge a write as soon as it is delivered back to its proposer."""

    def append(self: Replica, sender: int, message: AnyMessage, effects: list[Effect]) -> None:
        before = self.machine.log.last.index
        Replica._receive_append(self, sender, message, effects)
        for entry in self.machine.log.after(before) if sender == self.node_id else ():
            body = body_of(entry)
            if isinstance(body, Command) and self.machine.proposals.remove(body.request_id) is not None:
                effects.append(Reply(body.request_id, Done(Revision(entry.point.epoch, entry.point.index))))

    for phase in WRITING:
        stack.enter_context(patch.dict(MESSAGE_HANDLERS[phase], {Append: append}))


def skip_epoch_check(stack: ExitStack) -> None:
    """Derive the epoch from the ring sequence alone, ignoring earlier promises."""

    def of_the_ring(
        states: Mapping[int, State], uuid: str, ring_sequence: int, lost_node: int = 0
    ) -> Choice | NoChoice:
        choice = choose(states, uuid, ring_sequence, lost_node)
        return replace(choice, epoch=ring_sequence * EPOCHS_PER_RING) if isinstance(choice, Choice) else choice

    original_choose = ViewChange._choose

    def unchecked(self: ViewChange, effects: list[Effect], lost_node: int = 0) -> None:
        self.promised = 0
        original_choose(self, effects, lost_node)

    _set(stack, view_change, "choose", of_the_ring)
    _set(stack, ViewChange, "_choose", unchecked)


def drop_while_installing(stack: ExitStack) -> None:
    for phase in (Phase.FETCHING, Phase.INSTALLING):
        without = {kind: handler for kind, handler in MESSAGE_HANDLERS[phase].items() if kind is not Append}
        stack.enter_context(patch.dict(MESSAGE_HANDLERS, {phase: without}))


def merge_by_mtime(stack: ExitStack) -> None:
    """Choose the log with the latest timestamp."""
    send_state = ViewChange._send_state

    def with_mtime(self: ViewChange, effects: list[Effect]) -> None:
        bodies = [body_of(entry) for entry in self.machine.log.suffix]
        times = [body.time_ms for body in bodies if isinstance(body, Command)]
        remembered = list(self.machine.remembered.values())
        self.contact = str(max(times + [one.time_ms for one in remembered[-1:]], default=0))
        send_state(self, effects)

    _set(stack, ViewChange, "_send_state", with_mtime)
    _prefer(stack, lambda state: int(state.contact))


def merge_by_length(stack: ExitStack) -> None:
    """Choose the longest log, regardless of its epoch."""
    _prefer(stack, lambda state: state.last.index)


def stale_read(stack: ExitStack) -> None:
    def at_once(self: Replica, effects: list[Effect]) -> None:
        effects.append(ReadReady(self.reads.take_all()))

    _set(stack, Replica, "_advance_reads", at_once)


def double_apply(stack: ExitStack) -> None:
    """Apply a retried request again."""
    apply = StateMachine._apply_command

    def again(self: StateMachine, entry: Entry, command: Command, effects: list[Effect]) -> Any:
        self.remembered.pop(command.request_id, None)
        return apply(self, entry, command, effects)

    _set(stack, StateMachine, "_apply_command", again)


def lock_without_fencing(stack: ExitStack) -> None:
    check = Tree._check

    def careless(self: Tree, condition: AnyOperation) -> None:
        if not isinstance(condition, Holding):
            check(self, condition)

    _set(stack, Tree, "_check", careless)


def half_of_the_votes(stack: ExitStack) -> None:
    _set(stack, electorate, "needed", lambda votes: sum(votes.values()) // 2)


def epoch_is_max_plus_one(stack: ExitStack) -> None:
    """Use the highest installed epoch plus one, without promises."""

    def counting(states: Mapping[int, State], uuid: str, ring_sequence: int, lost_node: int = 0) -> Choice | NoChoice:
        choice = choose(states, uuid, 0, lost_node)
        if isinstance(choice, Choice):
            ours = [state for state in states.values() if state.uuid == uuid]
            return replace(choice, epoch=max(state.last.epoch for state in ours) + 1)
        return choice

    original_choose = ViewChange._choose

    def unpromised(self: ViewChange, effects: list[Effect], lost_node: int = 0) -> None:
        self.promised = 0
        original_choose(self, effects, lost_node)
        if self.phase is Phase.PROMISING and self.view.election.choice is not None:
            self.view.election.promise_sent = True
            self._adopt_log(effects)

    _set(stack, view_change, "choose", counting)
    _set(stack, ViewChange, "_choose", unpromised)
    without = {kind: handler for kind, handler in MESSAGE_HANDLERS[Phase.PROMISING].items() if kind is not Promise}
    stack.enter_context(patch.dict(MESSAGE_HANDLERS, {Phase.PROMISING: without}))


def electorate_without_the_new_majority(stack: ExitStack) -> None:
    def index_to_commit(self: StateMachine, held: dict[int, int]) -> int:
        return min(electorate.majority_flushed_index(self.electorate, held), self.log.last.index)

    _set(stack, StateMachine, "index_to_commit", index_to_commit)


def whoever_is_left_goes_on(stack: ExitStack) -> None:
    """A forced mode: any number of nodes may continue once one is declared lost."""
    enough, all_see = electorate.is_quorum, electorate.covers_committed_entries

    def is_quorum(in_force: Sequence[VoterSet], nodes: Collection[int]) -> bool:
        return any(one.half for one in in_force) or enough(in_force, nodes)

    def all_have_seen(in_force: Sequence[VoterSet], nodes: Collection[int]) -> bool:
        return any(one.half for one in in_force) or all_see(in_force, nodes)

    _set(stack, electorate, "is_quorum", is_quorum)
    _set(stack, electorate, "covers_committed_entries", all_have_seen)


def forgetting_request_ids(stack: ExitStack) -> None:
    _set(stack, StateMachine, "_remember", lambda self, one: None)


def going_on_after_a_failed_fsync(stack: ExitStack) -> None:
    def as_if_written(self: Replica, event: PersistFailed, effects: list[Effect]) -> None:
        self._on_persisted(Persisted(self._last_ticket), effects)

    persist = ViewChange._persist

    def persist_without_flush(self: Any, record: Any, effects: list[Effect]) -> int:
        ticket = persist(self, record, effects)
        if getattr(self, "failed_before", False):
            self._flushed_ticket = ticket
        return ticket

    def remember(self: Any, event: PersistFailed, effects: list[Effect]) -> None:
        self.failed_before = True
        as_if_written(self, event, effects)

    _set(stack, ViewChange, "_persist", persist_without_flush)
    stack.enter_context(patch.dict(EVENT_HANDLERS, {PersistFailed: remember}))


def dropping_silently(stack: ExitStack) -> None:
    """Do not journal discarded entries."""
    _set(stack, StateMachine, "is_unapplied_command", lambda self, entry: False)


def ignoring_forks(stack: ExitStack) -> None:
    _set(stack, sync, "safe_sources", lambda holders: holders)


BOTH = frozenset({"trusting", "black box"})
MUTANTS: dict[str, tuple[Mutation, frozenset[str]]] = {
    mutation.__name__.replace("_", "-"): (mutation, seen_by)
    for mutation, seen_by in (
        (ack_before_fsync, BOTH),
        (ack_on_local_delivery, BOTH),
        (skip_epoch_check, BOTH),
        (drop_while_installing, BOTH),
        (merge_by_mtime, BOTH),
        (merge_by_length, BOTH),
        (stale_read, BOTH),
        (double_apply, BOTH),
        (lock_without_fencing, frozenset({"black box"})),
        (half_of_the_votes, BOTH),
        (epoch_is_max_plus_one, BOTH),
        (electorate_without_the_new_majority, frozenset()),
        (whoever_is_left_goes_on, frozenset({"trusting"})),
        (forgetting_request_ids, BOTH),
        (going_on_after_a_failed_fsync, BOTH),
        (dropping_silently, frozenset()),
        (ignoring_forks, frozenset()),
        (witness_vote_counts, BOTH),
        (witness_vote_counts_out_of_a_writable_view, frozenset()),
    )
}


@contextmanager
def mutated(name: str) -> Iterator[None]:
    """Apply a mutant within the block. An empty name applies none."""
    with ExitStack() as stack:
        if name:
            MUTANTS[name][0](stack)
        yield


def _set(stack: ExitStack, owner: Any, name: str, value: Any) -> None:
    stack.enter_context(patch.object(owner, name, value))


def _prefer(stack: ExitStack, rank: Callable[[State], int]) -> None:
    """Choose the source by another ranking."""

    def by_rank(states: Mapping[int, State], uuid: str, ring_sequence: int, lost_node: int = 0) -> Choice | NoChoice:
        choice = choose(states, uuid, ring_sequence, lost_node)
        if isinstance(choice, NoChoice):
            return choice
        holders = [node_id for node_id, state in states.items() if not state.blank and state.uuid == uuid]
        first = max(sorted(holders), key=lambda node_id: rank(states[node_id]))
        return replace(choice, source=first, contact=states[first].contact, want=states[first].last)

    _set(stack, view_change, "choose", by_rank)
