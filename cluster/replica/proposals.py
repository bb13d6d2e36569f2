"""The proposer's window: this node's requests that have no outcome yet.

It is bounded in commands and bytes, because the engine gives a fast sender no back-pressure. Requests that arrive
while messages are in flight are batched into the next one.
"""

from __future__ import annotations

from dataclasses import dataclass

from cluster.message import Message
from cluster.replica.effects import NotSent, Reply, Unknown

COMMANDS_MAX = 64
COMMAND_BYTES_MAX = 4 << 20
BYTES_MAX = 8 << 20
BATCH_BYTES_MAX = 256 << 10
IN_FLIGHT_MAX = 2
UNCERTAIN_MAX = 4096


@dataclass(slots=True)
class Pending:
    body: bytes
    ever_sent: bool = False


class Proposals:
    def __init__(self) -> None:
        self.pending: dict[str, Pending] = {}
        self.unsent: list[str] = []
        self.in_flight = 0
        self.bytes = 0
        self._unsent_bytes = 0
        self._uncertain: dict[str, None] = {}  # IDs that were sent and then abandoned, oldest first

    def accepts(self, body: bytes) -> bool:
        return len(self.pending) < COMMANDS_MAX and (self.bytes + len(body) <= BYTES_MAX or not self.pending)

    def add(self, request_id: str, body: bytes) -> None:
        self.pending[request_id] = Pending(body, ever_sent=request_id in self._uncertain)
        self.unsent.append(request_id)
        self.bytes += len(body)
        self._unsent_bytes += len(body)

    def remove(self, request_id: str) -> Pending | None:
        pending = self.pending.pop(request_id, None)
        if pending is not None:
            self.bytes -= len(pending.body)
            if request_id in self.unsent:
                self.unsent.remove(request_id)
                self._unsent_bytes -= len(pending.body)
        return pending

    def abandon(self, request_id: str) -> Pending | None:
        """Stop waiting for a request. If it was ever sent, it may still commit."""
        pending = self.remove(request_id)
        if pending is not None and pending.ever_sent:
            self._uncertain[request_id] = None
            if len(self._uncertain) > UNCERTAIN_MAX:
                del self._uncertain[next(iter(self._uncertain))]
        return pending

    def abandon_all(self, reason: str, errno: int) -> list[Reply]:
        """Reply to all requests after a disk failure. Only those that were never sent have certainly failed."""
        not_sent = NotSent("unavailable", reason, errno)
        replies = [Reply(name, Unknown(reason) if each.ever_sent else not_sent) for name, each in self.pending.items()]
        for reply in replies:
            self.abandon(reply.request_id)
        return replies

    def reject(self, request_id: str, code: str, message: str, errno: int = 0) -> Reply:
        """The reply to a request that cannot be accepted: FAILED, unless an earlier attempt may still commit."""
        if request_id in self._uncertain:
            return Reply(
                request_id, Unknown(Message("An earlier attempt may still take effect. {reason}", reason=message))
            )
        return Reply(request_id, NotSent(code, message, errno))

    def has_full_batch(self) -> bool:
        return self._unsent_bytes >= BATCH_BYTES_MAX

    def next_batch(self) -> tuple[bytes, ...]:
        """The bodies for the next Append; empty if the window is full or nothing is waiting."""
        if self.in_flight >= IN_FLIGHT_MAX or not self.unsent:
            return ()
        batch: list[bytes] = []
        size = 0
        while self.unsent and (not batch or size + len(self.pending[self.unsent[0]].body) <= BATCH_BYTES_MAX):
            pending = self.pending[self.unsent.pop(0)]
            pending.ever_sent = True
            batch.append(pending.body)
            size += len(pending.body)
        self._unsent_bytes -= size
        self.in_flight += 1
        return tuple(batch)

    def on_delivered(self) -> None:
        """One of this node's own Appends was delivered."""
        self.in_flight = max(0, self.in_flight - 1)

    def resend_all(self) -> None:
        """Resend all pending requests in a new epoch. Their IDs prevent them from being applied twice."""
        self.in_flight = 0
        self.unsent, self._unsent_bytes = list(self.pending), self.bytes
