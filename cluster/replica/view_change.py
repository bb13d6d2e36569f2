"""The view change: the members exchange their States, promise an epoch and install the log that `sync.py` chooses."""

from __future__ import annotations

from cluster.errors import StoreRefusal
from cluster.message import Message
from cluster.replica import electorate as votes
from cluster.replica.effects import (
    Alarm,
    Effect,
    Fetch,
    InstallRecord,
    LeaveGroup,
    Multicast,
    NotSent,
    Persist,
    PromiseRecord,
    Publish,
    Record,
    Reply,
    SetTimer,
)
from cluster.replica.events import DeclaredLost, FetchFailed, HistoryFetched, ViewChanged, ViewLost
from cluster.replica.log import Entry
from cluster.replica.machine import DurableState, Nodelist, StateMachine
from cluster.replica.messages import HASH_PREFIX_BYTES, NodeLost, Point, Proceed, Promise, State, encode, view_id
from cluster.replica.operations import ElectorateChange, EpochStart, encode_body
from cluster.replica.phases import REPLICATING, Phase, ViewState
from cluster.replica.snapshot import Snapshot
from cluster.replica.sync import Choice, NoChoice, choose, is_valid_history

AGREEING = Message("The nodes are agreeing on the latest state.")
STATE_TIMEOUT_MS = 2000
FETCH_RETRY_MS = 500

Entries = tuple[Entry, ...]


class ViewChange:
    """The base of `Replica`: its state, and the phases up to INSTALLING."""

    def __init__(self, durable: DurableState, nodelist: Nodelist, contact: str = "") -> None:
        self.node_id = durable.node_id
        self.uuid = durable.uuid
        self.blank = durable.blank
        self.promised = durable.promised
        self.contact = contact  # the opaque address at which other nodes fetch this node's log
        self.machine = StateMachine(durable, nodelist)
        self.phase = Phase.OFFLINE
        self.reason: str = Message("The configuration store is starting.")
        self.present_votes, self.needed_votes = 0, 0
        self.view = ViewState()
        self._last_ticket = self._flushed_ticket = 0
        self.claimed_index = self.machine.log.last.index  # any Ack from before a restart may have counted
        self.ordered_index = 0  # see `State.ordered`

    @property
    def claimed(self) -> Point:
        """The last entry for which this node's Ack may have counted towards a commit.

        The engine delivers an Ack that any member counted to its sender in the same view. No commit depends on this
        node's later entries, and they may be misplaced behind a gap, so they must not affect the choice of the log.
        """
        log = self.machine.log
        return log.point_at(max(self.claimed_index, log.commit.index))

    # --- COLLECTING and READ_ONLY -----------------------------------------------------------------------------------

    def _on_view_changed(self, event: ViewChanged, effects: list[Effect]) -> None:
        name = view_id(event.ring, event.members)
        members = tuple(member.node_id for member in event.members)
        self.view = ViewState(name, name + self.uuid.encode()[:8], event.ring.sequence, members)
        self._become(Phase.COLLECTING, AGREEING)
        effects.append(SetTimer(self._state_timer(), STATE_TIMEOUT_MS))
        self._drop_unclaimed(effects)
        self._send_state(effects)

    def _drop_unclaimed(self, effects: list[Effect]) -> None:
        """Truncate the log on disk too, because a restarted node claims all its entries."""
        machine, index = self.machine, self.claimed.index
        if machine.log.last.index > index:
            dropped = tuple(filter(machine.is_unapplied_command, machine.log.replace_after(index, ())))
            self._persist(InstallRecord(self.promised, index, None, (), dropped), effects)

    def _send_state(self, effects: list[Effect]) -> None:
        """The reported log and promise must survive a crash, so this waits until all pending records are flushed."""
        if self.view.election.state_sent or self._flushed_ticket < self._last_ticket:
            return
        self.view.election.state_sent = True
        log, claimed = self.machine.log, self.claimed
        state = State(
            view=self.view.id,
            uuid=self.uuid,
            blank=self.blank,
            last=claimed,
            promised=self.promised,
            commit=log.commit,
            electorates=tuple(voters for voters in self.machine.electorates() if voters.since <= claimed.index),
            contact=self.contact,
            hashes=b"".join(point.hash[:HASH_PREFIX_BYTES] for point in log.points() if point.index <= claimed.index),
            ordered=self.ordered_index,
        )
        effects.append(Multicast(encode(state)))

    def _receive_state(self, sender: int, message: State, effects: list[Effect]) -> None:
        self.view.election.states[sender] = message
        if len(self.view.election.states) == len(self.view.members):
            self._choose(effects)

    def _state_timer(self) -> str:
        return f"state {self.view.id.hex()}"

    def _on_state_timer(self, effects: list[Effect]) -> None:
        """The timeout takes effect through a message, so that all members choose from the same States."""
        states = self.view.election.states
        if states and self.node_id == min(states):
            effects.append(Multicast(encode(Proceed(self.view.id))))
        effects.append(SetTimer(self._state_timer(), STATE_TIMEOUT_MS))

    def _receive_proceed(self, sender: int, message: Proceed, effects: list[Effect]) -> None:
        self._choose(effects)

    def _receive_late_state(self, sender: int, message: State, effects: list[Effect]) -> None:
        """A State that missed the timeout may complete a quorum."""
        if sender not in self.view.election.states:
            self.view.election.states[sender] = message
            self._choose(effects)

    def can_continue_without(self, node_id: int) -> bool:
        """Whether declaring this voter lost would make a read-only view writable."""
        if self.phase is not Phase.READ_ONLY:
            return False
        return isinstance(choose(self.view.election.states, self.uuid, self.view.ring_sequence, node_id), Choice)

    def _on_declared_lost(self, event: DeclaredLost, effects: list[Effect]) -> None:
        if self.phase is Phase.READ_ONLY:
            effects.append(Multicast(encode(NodeLost(self.view.session, event.node_id))))

    def _receive_node_lost(self, sender: int, message: NodeLost, effects: list[Effect]) -> None:
        self._choose(effects, message.node_id)

    def _choose(self, effects: list[Effect], lost_node: int = 0) -> None:
        """Called only on a delivery, so every member has the same States and reaches the same result."""
        view = self.view
        choice = choose(view.election.states, self.uuid, view.ring_sequence, lost_node)
        self.present_votes, self.needed_votes = choice.present_votes, choice.needed_votes
        if isinstance(choice, NoChoice):
            self._become(Phase.READ_ONLY, choice.reason)
            self._fail_unsent(effects)
        elif self.promised >= choice.epoch:  # this node's State, with its higher promise, missed the timeout
            self._leave_group(Message("This node stopped responding and is resynchronizing."), effects)
        else:
            view.election.choice = choice
            view.epoch = self.promised = choice.epoch
            view.progress.delivered_index = choice.want.index + (2 if choice.lost_node else 1)  # `_first_entries`
            view.election.promise_ticket = self._persist(PromiseRecord(self.promised), effects)
            self._become(Phase.PROMISING, AGREEING)

    # --- PROMISING --------------------------------------------------------------------------------------------------

    def _send_promise(self, effects: list[Effect]) -> None:
        election = self.view.election
        if not election.promise_sent and self._flushed_ticket >= election.promise_ticket:
            election.promise_sent = True
            effects.append(Multicast(encode(Promise(self.view.session, self.view.epoch))))

    def _receive_promise(self, sender: int, message: Promise, effects: list[Effect]) -> None:
        if message.epoch != self.view.epoch:
            return
        self.view.election.promises.add(sender)
        if votes.is_quorum(self._choice.electorates, self.view.election.promises):
            self._adopt_log(effects)

    @property
    def _choice(self) -> Choice:
        """Valid from PROMISING to ACTIVE."""
        assert self.view.election.choice is not None
        return self.view.election.choice

    # --- FETCHING and INSTALLING ------------------------------------------------------------------------------------

    def _adopt_log(self, effects: list[Effect]) -> None:
        """Make this node's log equal to the chosen one, by truncating it or by fetching."""
        want, log = self._choice.want, self.machine.log
        if want in log.points() and not self.blank:
            dropped = log.replace_after(want.index, ())
            self._install(want.index, None, (), dropped, effects)
        else:
            self._become(Phase.FETCHING, Message("This node is synchronizing."))
            self._fetch(effects)

    def _fetch(self, effects: list[Effect]) -> None:
        choice = self._choice
        have = () if self.blank else self.machine.log.points()
        effects.append(Fetch(choice.epoch, choice.source, choice.contact, have, choice.want))

    def _on_fetched(self, event: HistoryFetched, effects: list[Effect]) -> None:
        if self.phase is not Phase.FETCHING or event.epoch != self.view.epoch:
            return
        log = self.machine.log
        if not is_valid_history(event, self._choice.want, event.epoch, () if self.blank else log.points()):
            self._reject_history("a history that does not match", effects)
        elif event.snapshot is not None:
            dropped = log.after(log.commit.index)
            try:
                self.machine.adopt(event.snapshot, event.entries)
            except StoreRefusal as refusal:
                self._reject_history(f"an inconsistent store ({refusal.message})", effects)
                return
            effects.append(Publish((), whole=True))
            self._install(event.snapshot.point.index, event.snapshot, event.entries, dropped, effects)
        elif event.common is not None:
            dropped = log.replace_after(event.common.index, event.entries)
            self._install(event.common.index, None, event.entries, dropped, effects)

    def _reject_history(self, problem: str, effects: list[Effect]) -> None:
        effects.append(Alarm(f"Node {self._choice.source} sent {problem}; retrying."))
        effects.append(SetTimer(f"fetch {self.view.epoch}", FETCH_RETRY_MS))

    def _on_fetch_failed(self, event: FetchFailed, effects: list[Effect]) -> None:
        if self.phase is Phase.FETCHING and event.epoch == self.view.epoch:
            self._become(Phase.FETCHING, Message("Synchronization failed ({reason}); retrying.", reason=event.reason))
            effects.append(SetTimer(f"fetch {event.epoch}", FETCH_RETRY_MS))

    def _install(
        self, keep_index: int, snapshot: Snapshot | None, entries: Entries, dropped: Entries, effects: list[Effect]
    ) -> None:
        """Persist the chosen log, already in memory, and the epoch's first entries in one atomic record."""
        log, epoch = self.machine.log, self.view.epoch
        if log.last.epoch != epoch:  # a snapshot may include them
            entries = (*entries, *(log.append(epoch, encode_body(body)) for body in self._first_entries()))
        dropped = tuple(filter(self.machine.is_unapplied_command, dropped))
        self.blank = False
        self.claimed_index = self.ordered_index = log.last.index
        record = InstallRecord(epoch, keep_index, snapshot, entries, dropped)
        self.view.election.install_ticket = self._persist(record, effects)
        self._become(Phase.INSTALLING, AGREEING)

    def _first_entries(self) -> list[EpochStart | ElectorateChange]:
        """Every member generates the same entries from the choice, so they are never sent."""
        lost_node = self._choice.lost_node
        before = self.machine.electorates()[-1].votes
        after = {node_id: count for node_id, count in before.items() if node_id != lost_node}
        removal = [ElectorateChange(before, after, declared=True)] if lost_node else []
        return [EpochStart(self.view.epoch), *removal]

    # --- any phase --------------------------------------------------------------------------------------------------

    def _persist(self, record: Record, effects: list[Effect]) -> int:
        self._last_ticket += 1
        effects.append(Persist(self._last_ticket, record))
        return self._last_ticket

    def _become(self, phase: Phase, reason: str) -> None:
        self.phase, self.reason = phase, reason

    def _on_view_lost(self, event: ViewLost, effects: list[Effect]) -> None:
        self._go_offline(event.reason)
        self._fail_unsent(effects)

    def _leave_group(self, reason: str, effects: list[Effect]) -> None:
        self._go_offline(reason)
        effects.append(LeaveGroup(reason))

    def _go_offline(self, reason: str) -> None:
        if self.phase in REPLICATING:  # Acks in flight may count, although this node will not receive them
            self.claimed_index = self.machine.log.last.index
        self.view = ViewState()
        self._become(Phase.OFFLINE, reason)

    def _fail_unsent(self, effects: list[Effect]) -> None:
        """Requests that were sent stay pending, because another partition may commit them."""
        proposals = self.machine.proposals
        outcome = NotSent("no-quorum", Message("The store is read-only: {reason}", reason=self.reason))
        for request_id in [name for name, pending in proposals.pending.items() if not pending.ever_sent]:
            proposals.remove(request_id)
            effects.append(Reply(request_id, outcome))
