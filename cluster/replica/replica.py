"""The replica's entry point: dispatches events and messages, serves linearizable reads and watches for lag.

The package's docstring describes the protocol, and `effects.py` the driver's obligations.
"""

from __future__ import annotations

from collections.abc import Callable

from cluster.errors import InvalidInput
from cluster.message import Message
from cluster.replica import electorate as votes
from cluster.replica import events, messages
from cluster.replica.effects import Alarm, Effect, LeaveGroup, Multicast, Outcome, ReadReady, ReadRefused, Unknown
from cluster.replica.lag import LateMember
from cluster.replica.machine import DurableState, Nodelist, outcome_of
from cluster.replica.messages import MESSAGE_BYTES_MAX, decode, encode
from cluster.replica.phases import REPLICATING, UNAVAILABLE, Phase
from cluster.replica.reads import ReadQueue
from cluster.replica.writes import BATCH_TIMER, WritePath

BACKLOG_BYTES_MAX = 64 << 20

__all__ = ["EVENT_HANDLERS", "MESSAGE_HANDLERS", "Phase", "Replica"]


class Replica(WritePath):
    """One node's replica. Only `step` changes it."""

    def __init__(self, durable: DurableState, nodelist: Nodelist, contact: str = "") -> None:
        super().__init__(durable, nodelist, contact)
        self.reads = ReadQueue()
        self.behind: tuple[LateMember, ...] = ()  # as of the last Tick

    def step(self, event: events.Event) -> list[Effect]:
        """Handle one event, and return the effects in the order in which they must be performed."""
        effects: list[Effect] = []
        if self.phase is not Phase.FAILED or isinstance(event, CLIENT_EVENTS):
            EVENT_HANDLERS[type(event)](self, event, effects)
        if self.reads:
            self._advance_reads(effects)
        return effects

    @property
    def writable(self) -> bool:
        return self.phase is Phase.ACTIVE

    @property
    def members(self) -> tuple[int, ...]:
        return self.view.members

    def outcome(self, request_id: str) -> Outcome | None:
        """None if this node has no record of the request."""
        result = self.machine.remembered.get(request_id)
        if result is not None:
            return outcome_of(result)
        is_pending = request_id in self.machine.proposals.pending
        return Unknown("The change is in progress on this node.") if is_pending else None

    def depends_on(self, node_id: int) -> bool:
        """Whether the node votes in the current or a pending electorate. If so, it must not be powered off yet."""
        change = self.view.proposed_change
        if change is not None and change.before == self.machine.electorate and node_id in change.after:
            return True
        return any(node_id in voters.votes for voters in self.machine.electorates())

    # --- dispatch ---------------------------------------------------------------------------------------------------

    def _on_delivered(self, event: events.Delivered, effects: list[Effect]) -> None:
        self._receive(event.sender, event.payload, effects)

    def _receive(self, sender: int, payload: bytes, effects: list[Effect], *, reassembled: bool = False) -> None:
        try:
            message = decode(payload)
        except InvalidInput as error:
            effects.append(Alarm(f"Node {sender} sent {error.message}."))
            return
        if reassembled and isinstance(message, messages.Fragment):
            effects.append(Alarm(f"Node {sender} sent nested fragments; they are ignored."))
            return
        handler = MESSAGE_HANDLERS.get(self.phase, {}).get(type(message))
        expected = self.view.id if isinstance(message, (messages.State, messages.Proceed)) else self.view.session
        if handler is not None and message.view == expected and sender in self.view.members:
            handler(self, sender, message, effects)

    def _receive_fragment(self, sender: int, message: messages.Fragment, effects: list[Effect]) -> None:
        payload = self.view.fragments.pop(sender, b"") + message.data
        if message.last:
            self._receive(sender, payload, effects, reassembled=True)
        elif len(payload) <= MESSAGE_BYTES_MAX:
            self.view.fragments[sender] = payload
        else:
            effects.append(Alarm(f"Node {sender} sent an oversized message; it is ignored."))

    def _on_persisted(self, event: events.Persisted, effects: list[Effect]) -> None:
        self._flushed_ticket = max(self._flushed_ticket, event.ticket)
        if self.phase in REPLICATING:
            self._acknowledge(effects)
            self._commit(effects)
        elif self.phase in (Phase.COLLECTING, Phase.READ_ONLY):
            self._send_state(effects)
        elif self.phase is Phase.PROMISING:
            self._send_promise(effects)
        elif self.phase is Phase.INSTALLING and self._flushed_ticket >= self.view.election.install_ticket:
            self._finish_install(effects)

    def _on_persist_failed(self, event: events.PersistFailed, effects: list[Effect]) -> None:
        """The disk's content is unknown after a failed flush, so this replica never acknowledges again."""
        self._become(Phase.FAILED, event.reason)
        self.failed_errno = event.errno
        effects.append(LeaveGroup(event.reason))
        effects += self.machine.proposals.abandon_all(event.reason, event.errno)

    def _on_timer(self, event: events.TimerFired, effects: list[Effect]) -> None:
        if self.phase is Phase.COLLECTING and event.name == self._state_timer():
            self._on_state_timer(effects)
        elif self.phase is Phase.FETCHING and event.name == f"fetch {self.view.epoch}":
            self._fetch(effects)
        elif self.phase in REPLICATING and event.name == self._ack_timer():
            self._on_ack_timer(effects)
        elif event.name == BATCH_TIMER:
            self._on_batch_timer(effects)

    # --- linearizable reads; `reads.py` has the argument ------------------------------------------------------------

    def _on_read_requested(self, event: events.ReadRequested, effects: list[Effect]) -> None:
        if self.reads.accepts():
            self.reads.add(event.read_id)
        else:
            effects.append(ReadRefused((event.read_id,), "busy", "Too many reads are waiting on this node."))

    def _on_read_cancelled(self, event: events.ReadCancelled, effects: list[Effect]) -> None:
        self.reads.cancel(event.read_id)

    def _receive_barrier(self, sender: int, message: messages.Barrier, effects: list[Effect]) -> None:
        view = self.view
        if message.epoch == view.epoch and sender != self.node_id:  # the sender has counted itself
            confirm = messages.Confirm(view.session, view.epoch, sender, message.number, view.progress.flushed.index)
            effects.append(Multicast(encode(confirm)))

    def _receive_confirm(self, sender: int, message: messages.Confirm, effects: list[Effect]) -> None:
        round_ = self.reads.round
        if round_ is not None and message.node_id == self.node_id and round_.matches(message.epoch, message.number):
            round_.confirmed[sender] = message.index

    def _advance_reads(self, effects: list[Effect]) -> None:
        """Complete the current round if possible, and start the next. Reads wait during a view change."""
        if self.phase in UNAVAILABLE:
            reason = Message("This node cannot confirm that its state is current: {reason}", reason=self.reason)
            effects.append(ReadRefused(self.reads.take_all(), "no-quorum", reason))
        elif self.phase is not Phase.ACTIVE:
            self.reads.requeue()
        else:
            if self.reads.round is not None and self.reads.round.epoch != self.view.epoch:
                self.reads.requeue()
            self._complete_round(effects)
            if (round_ := self.reads.begin(self.view.epoch)) is not None:
                round_.confirmed[self.node_id] = self.view.progress.flushed.index
                if not self._complete_round(effects):
                    effects.append(Multicast(encode(messages.Barrier(self.view.session, round_.epoch, round_.number))))

    def _complete_round(self, effects: list[Effect]) -> bool:
        round_ = self.reads.round
        if round_ is None or self.machine.log.commit.index < max(round_.confirmed.values()):
            return False
        if not votes.is_quorum(self.machine.electorates(), round_.confirmed):
            return False
        self.reads.round = None
        effects.append(ReadReady(round_.read_ids))
        return True

    # --- lagging members --------------------------------------------------------------------------------------------

    def _on_tick(self, event: events.Tick, effects: list[Effect]) -> None:
        """The engine has no back-pressure, so messages pile up on a slow member until it resynchronizes."""
        view = self.view
        if self.phase is not Phase.ACTIVE:
            self.behind = ()
            return
        others = {node_id: index for node_id, index in view.acked.items() if node_id != self.node_id}
        self.behind = view.lag.late_members(event.now_ms, others, self.machine.log.last.index)
        late = {member.node_id for member in self.behind}
        if self.node_id != min({self.node_id, *others} - late):
            return  # one sender is enough
        for member in self.behind:
            if member.bytes > BACKLOG_BYTES_MAX and member.node_id not in view.resync_sent:
                view.resync_sent.add(member.node_id)
                effects.append(Multicast(encode(messages.Resync(view.session, view.epoch, member.node_id))))

    def _receive_resync(self, sender: int, message: messages.Resync, effects: list[Effect]) -> None:
        if message.epoch == self.view.epoch and message.node_id == self.node_id:
            size = BACKLOG_BYTES_MAX >> 20
            reason = Message("This node is more than {size} MiB behind the others and is resynchronizing.", size=size)
            self._leave_group(reason, effects)


CLIENT_EVENTS = (
    events.Proposed,
    events.Expired,
    events.ReadRequested,
    events.ReadCancelled,
)  # handled even when FAILED

Handlers = dict[type, Callable[..., None]]

_BEFORE_INSTALL: Handlers = {
    messages.Append: Replica._queue_append,
    messages.Ack: Replica._receive_ack,
    messages.Fragment: Replica._receive_fragment,
}
_AFTER_INSTALL: Handlers = {
    **_BEFORE_INSTALL,
    messages.Append: Replica._receive_append,
    messages.Barrier: Replica._receive_barrier,
    messages.Resync: Replica._receive_resync,
}
# A phase ignores every message that it does not list.
MESSAGE_HANDLERS: dict[Phase, Handlers] = {
    Phase.COLLECTING: {messages.State: Replica._receive_state, messages.Proceed: Replica._receive_proceed},
    Phase.READ_ONLY: {messages.State: Replica._receive_late_state, messages.NodeLost: Replica._receive_node_lost},
    Phase.PROMISING: {messages.Promise: Replica._receive_promise},
    Phase.FETCHING: _BEFORE_INSTALL,
    Phase.INSTALLING: _BEFORE_INSTALL,
    Phase.INSTALLED: _AFTER_INSTALL,
    Phase.ACTIVE: {**_AFTER_INSTALL, messages.Confirm: Replica._receive_confirm},
}

EVENT_HANDLERS: Handlers = {
    events.ViewChanged: Replica._on_view_changed,
    events.ViewLost: Replica._on_view_lost,
    events.Delivered: Replica._on_delivered,
    events.Persisted: Replica._on_persisted,
    events.PersistFailed: Replica._on_persist_failed,
    events.HistoryFetched: Replica._on_fetched,
    events.FetchFailed: Replica._on_fetch_failed,
    events.Proposed: Replica._on_proposed,
    events.Expired: Replica._on_expired,
    events.ReadRequested: Replica._on_read_requested,
    events.ReadCancelled: Replica._on_read_cancelled,
    events.DeclaredLost: Replica._on_declared_lost,
    events.Tick: Replica._on_tick,
    events.TimerFired: Replica._on_timer,
}
