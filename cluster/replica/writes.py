"""The path of a write: propose, append, flush, acknowledge and commit.

Every Append costs each node a flush and an Ack, so a node batches its proposals while its last one is uncommitted. A
batch waits at most BATCH_DELAY_MS, which keeps several messages in flight on slow links and disks.
"""

from __future__ import annotations

import errno

from cluster.message import Message
from cluster.replica import electorate as votes
from cluster.replica.effects import Alarm, AppendRecord, Effect, Multicast, NotSent, Refused, Reply, SetTimer, Unknown
from cluster.replica.events import Expired, Proposed
from cluster.replica.machine import outcome_of
from cluster.replica.messages import HASH_PREFIX_BYTES, Ack, Append, encode, split
from cluster.replica.operations import ElectorateChange, encode_body, may_propose
from cluster.replica.phases import REPLICATING, UNAVAILABLE, Phase
from cluster.replica.proposals import COMMAND_BYTES_MAX
from cluster.replica.view_change import ViewChange

BATCH_DELAY_MS = 10
BATCH_TIMER = "batch"
ACK_DELAY_MS = 20
QUEUE_BYTES_MAX = 64 << 20


class WritePath(ViewChange):
    """The part of `Replica` that replicates the log within an epoch."""

    failed_errno = 0  # the disk's error in phase FAILED

    # --- propose ----------------------------------------------------------------------------------------------------

    def _on_proposed(self, event: Proposed, effects: list[Effect]) -> None:
        proposals, request_id = self.machine.proposals, event.request_id
        result = self.machine.remembered.get(request_id)
        if result is not None:
            effects.append(Reply(request_id, outcome_of(result)))
        elif request_id in proposals.pending:
            return
        elif len(event.body) > COMMAND_BYTES_MAX:
            refusal = Refused(errno.EFBIG, f"A change is limited to {COMMAND_BYTES_MAX} bytes.")
            effects.append(Reply(request_id, refusal))
        elif not may_propose(event.body, self.node_id):
            effects.append(Reply(request_id, Refused(errno.EINVAL, "The change is malformed.")))
        elif self.phase is Phase.FAILED:
            effects.append(proposals.reject(request_id, "unavailable", self.reason, self.failed_errno))
        elif self.phase in UNAVAILABLE:
            reason = Message("The store is read-only: {reason}", reason=self.reason)
            effects.append(proposals.reject(request_id, "no-quorum", reason))
        elif not proposals.accepts(event.body):
            effects.append(proposals.reject(request_id, "busy", Message("Too many changes are waiting on this node.")))
        else:
            proposals.add(request_id, event.body)
            self._send_proposals(effects)

    def _on_expired(self, event: Expired, effects: list[Effect]) -> None:
        pending = self.machine.proposals.abandon(event.request_id)
        if pending is not None and pending.ever_sent:
            reason = Message("The nodes have not confirmed the change in time.")
            effects.append(Reply(event.request_id, Unknown(reason)))
        elif pending is not None:
            reason = Message("The change was not sent: {reason}", reason=self.reason)
            effects.append(Reply(event.request_id, NotSent("no-quorum", reason)))

    def _send_proposals(self, effects: list[Effect]) -> None:
        progress, proposals = self.view.progress, self.machine.proposals
        while proposals.unsent and self.phase is Phase.ACTIVE:
            awaits_commit = proposals.in_flight > 0 or progress.proposed_index > self.machine.log.commit.index
            if awaits_commit and not proposals.has_full_batch():
                if not progress.batch_timer_set:
                    progress.batch_timer_set = True
                    effects.append(SetTimer(BATCH_TIMER, BATCH_DELAY_MS))
                return
            if not self._send_batch(effects):
                return

    def _on_batch_timer(self, effects: list[Effect]) -> None:
        """If the window is full, the delivery of this node's next Append restarts the timer."""
        if self.view.progress.batch_timer_set:
            self.view.progress.batch_timer_set = False
            self._send_batch(effects)

    def _send_batch(self, effects: list[Effect]) -> bool:
        batch = self.machine.proposals.next_batch() if self.phase is Phase.ACTIVE else ()
        if batch:
            self.view.progress.batch_timer_set = False
            effects.extend([Multicast(payload) for payload in split(Append(self.view.session, self.view.epoch, batch))])
        return bool(batch)

    # --- append -----------------------------------------------------------------------------------------------------

    def _receive_append(self, sender: int, message: Append, effects: list[Effect]) -> None:
        """An Append carries no index: the order of delivery assigns the same one on every member."""
        view, progress, log = self.view, self.view.progress, self.machine.log
        if message.epoch != view.epoch:
            return
        if not all(may_propose(body, sender) for body in message.bodies):
            effects.append(Alarm(f"Node {sender} sent entries in another node's name; they are ignored."))
            return
        appended = []
        for body in message.bodies:
            progress.delivered_index += 1
            if progress.delivered_index > log.last.index:
                appended.append(log.append(view.epoch, body))
        view.lag.appended(progress.delivered_index, sum(map(len, message.bodies)))
        if appended:
            progress.unflushed.append((self._persist(AppendRecord(tuple(appended)), effects), log.last))
        if sender == self.node_id:
            progress.proposed_index = progress.delivered_index
            self.machine.proposals.on_delivered()
            self._send_proposals(effects)

    def _queue_append(self, sender: int, message: Append, effects: list[Effect]) -> None:
        """Faster members write while this node installs. Dropping an Append would shift all later indexes."""
        election = self.view.election
        election.backlog.append((sender, message))
        election.backlog_bytes += sum(map(len, message.bodies))
        if election.backlog_bytes > QUEUE_BYTES_MAX:
            self._leave_group(Message("This node fell too far behind and is resynchronizing."), effects)

    def _finish_install(self, effects: list[Effect]) -> None:
        election = self.view.election
        self._become(Phase.INSTALLED, Message("Waiting until a majority of the votes holds the latest state."))
        self.view.progress.unflushed = [(election.install_ticket, self.machine.log.last)]
        self._acknowledge(effects)
        for sender, message in election.backlog:
            self._receive_append(sender, message, effects)
        election.backlog, election.backlog_bytes = [], 0
        self._commit(effects)

    # --- acknowledge ------------------------------------------------------------------------------------------------

    def _acknowledge(self, effects: list[Effect]) -> None:
        """Count this node's newly flushed entries, and report them. The Ack is delayed unless a commit may depend on
        it or it is the epoch's first, which shows that this node is up to date."""
        progress = self.view.progress
        previous = progress.flushed
        while progress.unflushed and progress.unflushed[0][0] <= self._flushed_ticket:
            _, progress.flushed = progress.unflushed.pop(0)
        if progress.flushed == previous:
            return
        self.view.acked[self.node_id] = progress.flushed.index
        if progress.flushed.index > self.machine.log.commit.index or not progress.ack_sent_index:
            self._send_ack(effects)
        elif not progress.ack_timer_set:
            progress.ack_timer_set = True
            effects.append(SetTimer(self._ack_timer(), ACK_DELAY_MS))

    def _send_ack(self, effects: list[Effect]) -> None:
        view, point = self.view, self.view.progress.flushed
        view.progress.ack_sent_index = point.index
        effects.append(Multicast(encode(Ack(view.session, view.epoch, point.index, point.hash[:HASH_PREFIX_BYTES]))))

    def _ack_timer(self) -> str:
        return f"ack {self.view.id.hex()}"

    def _on_ack_timer(self, effects: list[Effect]) -> None:
        progress = self.view.progress
        progress.ack_timer_set = False
        if progress.flushed.index > progress.ack_sent_index:
            self._send_ack(effects)

    # --- commit -----------------------------------------------------------------------------------------------------

    def _receive_ack(self, sender: int, message: Ack, effects: list[Effect]) -> None:
        if message.epoch != self.view.epoch:
            return
        is_installed = self.phase in REPLICATING
        if is_installed and not self._matches_log(message):
            effects.append(Alarm(f"Node {sender} has a different log entry at index {message.index}."))
            return
        self.view.acked[sender] = max(self.view.acked.get(sender, 0), message.index)
        if sender == self.node_id:
            self.claimed_index = max(self.claimed_index, message.index)
            self.ordered_index = max(self.ordered_index, message.index)
        if is_installed:
            self._commit(effects)

    def _matches_log(self, ack: Ack) -> bool:
        log = self.machine.log
        return ack.index <= log.commit.index or log.point_at(ack.index).hash[:HASH_PREFIX_BYTES] == ack.hash

    def _commit(self, effects: list[Effect]) -> None:
        choice = self._choice
        self.machine.commit(self.view.acked, effects, choice.committed)
        if self.phase is Phase.INSTALLED and self.machine.log.commit.index > choice.want.index:  # EpochStart
            self._become(Phase.ACTIVE, "")
            self.machine.proposals.resend_all()
        self._send_proposals(effects)
        self._reconfigure(effects)

    def _reconfigure(self, effects: list[Effect]) -> None:
        """Move the electorate one step towards the committed nodelist. The lowest up-to-date voter proposes the step,
        and only if a majority of the new voters is present: a step that cannot commit would block all writes."""
        view, current = self.view, self.machine.electorate
        if self.phase is not Phase.ACTIVE or self.machine.configured_votes() == current:
            return
        ready = [node_id for node_id in view.acked if node_id in current]
        if not ready or self.node_id != min(ready):
            return
        is_proposed = view.proposed_change is not None and view.proposed_change.before == current
        if is_proposed or len(self.machine.electorates()) > 1:
            return
        after = votes.next_step(current, self.machine.configured_votes(), view.acked)
        if after is not None and votes.is_majority(after, view.acked):
            view.proposed_change = ElectorateChange(dict(current), after)
            effects.append(Multicast(encode(Append(view.session, view.epoch, (encode_body(view.proposed_change),)))))
            self.machine.proposals.in_flight += 1
