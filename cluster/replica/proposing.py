"""Accepts this node's changes and sends them, within the limits of `proposals.py`.

Every message costs each node a flush and an Ack, so changes are batched while the node's last message is uncommitted.
A batch waits at most GATHER_MS, which keeps several messages in flight on slow links and disks.
"""

from __future__ import annotations

import errno

from cluster.message import Message
from cluster.replica.effects import Effect, Multicast, NotDone, Outcome, Refused, Reply, SetTimer, Unknown
from cluster.replica.events import Expired, Proposed
from cluster.replica.machine import outcome_of
from cluster.replica.messages import Append, split
from cluster.replica.operations import may_come_from
from cluster.replica.phases import Phase
from cluster.replica.proposals import COMMAND_BYTES_MAX
from cluster.replica.reading import CANNOT_TELL, Reading

GATHER_MS = 10
GATHER_TIMER = "gather"


class Proposing(Reading):
    """A replica that takes on changes, and sends them while it may write."""

    def outcome(self, request_id: str) -> Outcome | None:
        """What became of a request, as far as this node knows; None when it never heard of it, or too long ago."""
        known = self.machine.remembered.get(request_id)
        if known is not None:
            return outcome_of(known)
        under_way = request_id in self.machine.proposals.pending
        return Unknown("The change is in progress on this node.") if under_way else None

    def _on_proposed(self, event: Proposed, now: list[Effect]) -> None:
        proposals = self.machine.proposals
        known = self.machine.remembered.get(event.request_id)
        if known is not None:
            now.append(Reply(event.request_id, outcome_of(known)))
        elif event.request_id in proposals.pending:
            return
        elif len(event.body) > COMMAND_BYTES_MAX:
            now.append(
                Reply(event.request_id, Refused(errno.EFBIG, f"A change is limited to {COMMAND_BYTES_MAX} bytes."))
            )
        elif not may_come_from(event.body, self.node_id):
            now.append(Reply(event.request_id, Refused(errno.EINVAL, "The change is malformed.")))
        elif self.phase is Phase.FAILED:
            now.append(proposals.not_done(event.request_id, "unavailable", self.reason, self.failed_errno))
        elif self.phase in CANNOT_TELL:
            now.append(
                proposals.not_done(
                    event.request_id, "no-quorum", Message("The store is read-only: {reason}", reason=self.reason)
                )
            )
        elif not proposals.accepts(event.body):
            now.append(
                proposals.not_done(event.request_id, "busy", Message("Too many changes are waiting on this node."))
            )
        else:
            proposals.add(event.request_id, event.body)
            self._send_proposals(now)

    def _on_expired(self, event: Expired, now: list[Effect]) -> None:
        pending = self.machine.proposals.give_up(event.request_id)
        if pending is not None and pending.ever_sent:
            now.append(Reply(event.request_id, Unknown(Message("The nodes have not confirmed the change in time."))))
        elif pending is not None:
            now.append(
                Reply(
                    event.request_id,
                    NotDone("no-quorum", Message("The change was not sent: {reason}", reason=self.reason)),
                )
            )

    def _send_proposals(self, now: list[Effect]) -> None:
        work, proposals = self.work, self.machine.proposals
        while self.phase is Phase.ACTIVE and proposals.unsent:
            under_way = proposals.in_flight > 0 or work.own_index > self.machine.log.commit.index
            if under_way and not proposals.fill_a_message():
                self._gather(now)
                return
            if not self._send_batch(now):
                return

    def _gather(self, now: list[Effect]) -> None:
        if not self.work.gathers:
            self.work.gathers = True
            now.append(SetTimer(GATHER_TIMER, GATHER_MS))

    def _on_gathered(self, now: list[Effect]) -> None:
        """The time for gathering is over. Should the engine have enough already, a message that returns begins anew."""
        if self.work.gathers:
            self.work.gathers = False
            self._send_batch(now)

    def _send_batch(self, now: list[Effect]) -> bool:
        batch = self.machine.proposals.next_batch() if self.phase is Phase.ACTIVE else ()
        if batch:
            self.work.gathers = False
            now.extend([Multicast(payload) for payload in split(Append(self.work.session, self.work.epoch, batch))])
        return bool(batch)
