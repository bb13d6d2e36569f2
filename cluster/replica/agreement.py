"""How the members of a view agree on an epoch and a history: COLLECTING, PROMISING, FETCHING, INSTALLING.

This is the first half of the state machine; `replica.py` adds writing. `sync.py` chooses the history.
"""

from __future__ import annotations

from cluster.errors import StoreRefusal
from cluster.message import Message
from cluster.replica import electorate as votes
from cluster.replica.effects import (
    Alarm,
    AppendRecord,
    Effect,
    Expose,
    Fetch,
    InstallRecord,
    Multicast,
    NotDone,
    Persist,
    PromiseRecord,
    Reply,
    Resign,
    SetTimer,
)
from cluster.replica.events import Declared, FetchFailed, HistoryFetched
from cluster.replica.log import Entry
from cluster.replica.machine import Durable, Machine, Nodelist
from cluster.replica.messages import MARK_BYTES, AnyMessage, Gone, Point, Promise, State, encode
from cluster.replica.operations import ElectorateChange, EpochStart, encode_body
from cluster.replica.phases import Phase, Work
from cluster.replica.snapshot import Snapshot
from cluster.replica.sync import Choice, Impasse, choose, fits

AGREEING = Message("The nodes are agreeing on the latest state.")
FETCH_RETRY_MS = 500

Entries = tuple[Entry, ...]


class Agreement:
    """A replica up to the point where it may write.

    `contact` is how the others can fetch history from this node; what it says is not looked at here."""

    def __init__(self, durable: Durable, nodelist: Nodelist, contact: str = "") -> None:
        self.node_id = durable.node_id
        self.uuid = durable.uuid
        self.blank = durable.blank
        self.promised = durable.promised
        self.contact = contact
        self.machine = Machine(durable, nodelist)
        self.phase = Phase.OFFLINE
        self.reason: str = Message("The configuration store is starting.")
        self.present_votes, self.needed_votes = 0, 0
        self.work = Work()
        self.failed_errno = 0
        self._ticket = self._persisted = 0
        self.sure_index = self.machine.log.last.index
        self.ordered_index = 0

    # --- choosing an epoch and a history ----------------------------------------------------------------------------

    def depends_on(self, node_id: int) -> bool:
        """Does that node's vote count, or would it if what is under way became committed? A removed node may be
        switched off when no voter answers yes."""
        machine, asked = self.machine, self.work.asked
        if asked is not None and asked.before == machine.electorate and node_id in asked.after:
            return True
        return any(node_id in one.votes for one in machine.electorates())

    def _send_state(self, now: list[Effect]) -> None:
        """Say where we stand, once, and only what is on disk."""
        if self.work.state_sent or self._persisted < self._ticket:
            return
        self.work.state_sent = True
        log, claimed = self.machine.log, self.claimed
        electorates = tuple(one for one in self.machine.electorates() if one.since <= claimed.index)
        hashes = b"".join(point.hash[:MARK_BYTES] for point in log.points() if point.index <= claimed.index)
        state = State(
            self.work.view,
            self.uuid,
            self.blank,
            claimed,
            self.promised,
            log.commit,
            electorates,
            self.contact,
            hashes,
            self.ordered_index,
        )
        now.append(Multicast(encode(state)))

    def _drop_unclaimed(self, now: list[Effect]) -> None:
        """On disk too, before anything is claimed: a node that starts again could not tell those entries any more."""
        log, claimed = self.machine.log, self.claimed
        if log.last.index > claimed.index:
            dropped = tuple(entry for entry in log.replace_after(claimed.index, ()) if self.machine.would_lose(entry))
            self._persist(InstallRecord(self.promised, claimed.index, None, (), dropped), now)

    @property
    def claimed(self) -> Point:
        """How far this node's log may decide what the cluster's history is: where an Ack of its own may have counted.

        When a ring breaks up, the engine may leave out what this node missed and still deliver what its own side sent
        after it: such entries stand in a wrong place. They are told by this: the node's own Ack of them, which would
        have come back before the view's end had anybody counted it, did not."""
        log = self.machine.log
        return log.point_at(max(self.sure_index, log.commit.index))

    def _receive_state(self, sender: int, message: AnyMessage, now: list[Effect]) -> None:
        assert isinstance(message, State)
        self.work.states[sender] = message
        if len(self.work.states) == len(self.work.members):
            self._choose(now)

    def _receive_proceed(self, sender: int, message: AnyMessage, now: list[Effect]) -> None:
        self._choose(now)

    def _receive_late_state(self, sender: int, message: AnyMessage, now: list[Effect]) -> None:
        """Somebody who was silent speaks after all: perhaps now there is a majority."""
        assert isinstance(message, State)
        if sender not in self.work.states:
            self.work.states[sender] = message
            self._choose(now)

    def _choose(self, now: list[Effect], gone: int = 0) -> None:
        """Choose from the States heard so far: a place in the order, so the outcome is the same on all members. `gone`
        is a voter that was declared never to come back."""
        outcome = choose(self.work.states, self.uuid, self.work.ring_sequence, gone)
        self.present_votes, self.needed_votes = outcome.present_votes, outcome.needed_votes
        if isinstance(outcome, Impasse):
            self._become(Phase.READ_ONLY, outcome.reason)
            self._fail_unsent(now)
        elif self.promised >= outcome.epoch:
            self._resign(Message("This node stopped responding and is resynchronizing."), now)
        else:
            self.work.choice, self.promised = outcome, outcome.epoch
            self.work.position = outcome.want.index + (2 if outcome.gone else 1)
            self.work.promise_ticket = self._persist(PromiseRecord(self.promised), now)
            self._become(Phase.PROMISING, AGREEING)

    def _receive_promise(self, sender: int, message: AnyMessage, now: list[Effect]) -> None:
        assert isinstance(message, Promise) and self.work.choice is not None
        if message.epoch != self.work.epoch:
            return
        self.work.promises.add(sender)
        if votes.are_enough(self.work.choice.electorates, self.work.promises):
            self._take_history(self.work.choice, now)

    def _take_history(self, choice: Choice, now: list[Effect]) -> None:
        """Make our log equal to the source's: as it is, by dropping what is too much, or by fetching."""
        if choice.want in self.machine.log.points() and not self.blank:
            dropped = self.machine.log.replace_after(choice.want.index, ())
            self._install(choice.want.index, None, (), dropped, now)
        else:
            self._become(Phase.FETCHING, Message("This node is synchronizing."))
            self._fetch(now)

    def _fetch(self, now: list[Effect]) -> None:
        choice = self.work.choice
        if choice is not None:
            have = () if self.blank else self.machine.log.points()
            now.append(Fetch(choice.epoch, choice.source, choice.contact, have, choice.want))

    def _on_fetched(self, event: HistoryFetched, now: list[Effect]) -> None:
        choice, log = self.work.choice, self.machine.log
        if self.phase is not Phase.FETCHING or choice is None or event.epoch != choice.epoch:
            return
        if not fits(event, choice.want, choice.epoch, () if self.blank else log.points()):
            self._refuse_history("a history that does not match", choice, now)
        elif event.snapshot is not None:
            dropped = log.after(log.commit.index)
            try:
                self.machine.adopt(event.snapshot, event.entries)
            except StoreRefusal as refusal:
                self._refuse_history(f"an inconsistent store ({refusal.message})", choice, now)
                return
            now.append(Expose((), whole=True))
            self._install(event.snapshot.point.index, event.snapshot, event.entries, dropped, now)
        elif event.common is not None:
            dropped = log.replace_after(event.common.index, event.entries)
            self._install(event.common.index, None, event.entries, dropped, now)

    def _refuse_history(self, what: str, choice: Choice, now: list[Effect]) -> None:
        now.append(Alarm(f"Node {choice.source} sent {what}; retrying."))
        now.append(SetTimer(f"fetch {choice.epoch}", FETCH_RETRY_MS))

    def _on_fetch_failed(self, event: FetchFailed, now: list[Effect]) -> None:
        if self.phase is Phase.FETCHING and event.epoch == self.work.epoch:
            self._become(Phase.FETCHING, Message("Synchronization failed ({reason}); retrying.", reason=event.reason))
            now.append(SetTimer(f"fetch {event.epoch}", FETCH_RETRY_MS))

    def _install(
        self, keep: int, snapshot: Snapshot | None, entries: Entries, dropped: Entries, now: list[Effect]
    ) -> None:
        """The log in memory is the chosen one; begin the epoch in it and have both put on disk."""
        log, epoch = self.machine.log, self.work.epoch
        if log.last.epoch != epoch:
            entries = (*entries, *(log.append(epoch, encode_body(body)) for body in self._beginning()))
        dropped = tuple(entry for entry in dropped if self.machine.would_lose(entry))
        self.blank, self.sure_index, self.ordered_index = False, log.last.index, log.last.index
        self.work.install_ticket = self._persist(InstallRecord(epoch, keep, snapshot, entries, dropped), now)
        self._become(Phase.INSTALLING, AGREEING)

    def _beginning(self) -> list[EpochStart | ElectorateChange]:
        """What every member writes first into the epoch, each for itself."""
        gone = self.work.choice.gone if self.work.choice is not None else 0
        before = self.machine.electorates()[-1].votes
        after = {node_id: count for node_id, count in before.items() if node_id != gone}
        change = [ElectorateChange(before, after, declared=True)] if gone else []
        return [EpochStart(self.work.epoch), *change]

    # --- a node that never comes back -------------------------------------------------------------------------------

    def may_go_on_without(self, node_id: int) -> bool:
        """Would half of the votes be enough here, were that voter declared gone for good?"""
        if self.phase is not Phase.READ_ONLY:
            return False
        return isinstance(choose(self.work.states, self.uuid, self.work.ring_sequence, node_id), Choice)

    def _on_declared(self, event: Declared, now: list[Effect]) -> None:
        if self.phase is Phase.READ_ONLY:
            now.append(Multicast(encode(Gone(self.work.session, event.node_id))))

    def _receive_gone(self, sender: int, message: AnyMessage, now: list[Effect]) -> None:
        assert isinstance(message, Gone)
        self._choose(now, message.node_id)

    # --- small things -----------------------------------------------------------------------------------------------

    def _persist(self, record: PromiseRecord | AppendRecord | InstallRecord, now: list[Effect]) -> int:
        self._ticket += 1
        now.append(Persist(self._ticket, record))
        return self._ticket

    def _become(self, phase: Phase, reason: str) -> None:
        self.phase, self.reason = phase, reason

    def _resign(self, reason: str, now: list[Effect]) -> None:
        """Leave the group, to come back and be brought up to date."""
        self._be_sure_of_all()
        self.work = Work()
        self._become(Phase.OFFLINE, reason)
        now.append(Resign(reason))

    def _be_sure_of_all(self) -> None:
        """This node will not hear which of its Acks came to pass: any may have been counted."""
        if self.phase in (Phase.INSTALLED, Phase.ACTIVE):
            self.sure_index = self.machine.log.last.index

    def _fail_unsent(self, now: list[Effect]) -> None:
        """Nobody here can write: what was never sent has certainly not happened."""
        proposals = self.machine.proposals
        for request_id in [name for name, pending in proposals.pending.items() if not pending.ever_sent]:
            proposals.remove(request_id)
            now.append(
                Reply(request_id, NotDone("no-quorum", Message("The store is read-only: {reason}", reason=self.reason)))
            )
