"""Acknowledges the entries on this node's disk, and commits those that a majority has acknowledged.

A node counts its own disk immediately. It sends an Ack immediately if a commit may depend on it, and once per epoch to
show that it is up to date. Other Acks are delayed and batched.
"""

from __future__ import annotations

from cluster.replica import electorate as votes
from cluster.replica.effects import Alarm, Effect, Multicast, SetTimer
from cluster.replica.messages import MARK_BYTES, Ack, AnyMessage, Append, encode
from cluster.replica.operations import ElectorateChange, encode_body
from cluster.replica.phases import Phase
from cluster.replica.proposing import Proposing

ACK_LATER_MS = 20


class Committing(Proposing):
    """A replica that acknowledges, and commits what a majority has acknowledged."""

    def _count_own(self, now: list[Effect]) -> None:
        """Count what has come to this node's disk in this epoch, and see that the others hear of it."""
        work, before = self.work, self.work.held
        while work.unacked and work.unacked[0][0] <= self._persisted:
            work.held = work.unacked.pop(0)[1]
        if work.held == before:
            return
        work.acked[self.node_id] = work.held.index
        if work.held.index > self.machine.log.commit.index or not work.sent_index:
            self._send_ack(now)
        elif not work.ack_waits:
            work.ack_waits = True
            now.append(SetTimer(self._ack_timer(), ACK_LATER_MS))

    def _send_ack(self, now: list[Effect]) -> None:
        work, held = self.work, self.work.held
        work.sent_index = held.index
        now.append(Multicast(encode(Ack(work.session, work.epoch, held.index, held.hash[:MARK_BYTES]))))

    def _on_ack_timer(self, now: list[Effect]) -> None:
        work, self.work.ack_waits = self.work, False
        if work.held.index > work.sent_index:
            self._send_ack(now)

    def _ack_timer(self) -> str:
        return f"ack {self.work.view.hex()}"

    def _receive_ack(self, sender: int, message: AnyMessage, now: list[Effect]) -> None:
        assert isinstance(message, Ack)
        if message.epoch != self.work.epoch:
            return
        writing = self.phase in (Phase.INSTALLED, Phase.ACTIVE)
        if writing and not self._agrees(message):
            now.append(Alarm(f"Node {sender} has a different log entry at index {message.index}."))
            return
        self.work.acked[sender] = max(self.work.acked.get(sender, 0), message.index)
        if sender == self.node_id:
            self.sure_index = max(self.sure_index, message.index)
            self.ordered_index = max(self.ordered_index, message.index)
        if writing:
            self._commit(now)

    def _agrees(self, ack: Ack) -> bool:
        """Does this Ack speak of the entry that this node has there?"""
        log = self.machine.log
        return ack.index <= log.commit.index or log.point_at(ack.index).hash[:MARK_BYTES] == ack.hash

    def _commit(self, now: list[Effect]) -> None:
        choice = self.work.choice
        self.machine.commit(self.work.acked, now, choice.committed if choice is not None else None)
        if self.phase is Phase.INSTALLED and choice and self.machine.log.commit.index > choice.want.index:
            self._become(Phase.ACTIVE, "")
            self.machine.proposals.start_again()
        self._send_proposals(now)
        self._reform(now)

    def _reform(self, now: list[Effect]) -> None:
        """Bring the electorate one step closer to the committed nodelist; the lowest voter that is up to date asks."""
        work, current = self.work, self.machine.electorate
        if self.phase is not Phase.ACTIVE or self.machine.configured_votes() == current:
            return
        ready = [node_id for node_id in work.acked if node_id in current]
        if not ready or self.node_id != min(ready):
            return
        if len(self.machine.electorates()) > 1 or (work.asked is not None and work.asked.before == current):
            return
        after = votes.next_step(current, self.machine.configured_votes(), work.acked)
        if after is not None and votes.is_majority(after, work.acked):
            work.asked = ElectorateChange(dict(current), after)
            now.append(Multicast(encode(Append(work.session, work.epoch, (encode_body(work.asked),)))))
            self.machine.proposals.in_flight += 1
