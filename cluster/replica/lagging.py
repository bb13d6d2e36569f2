"""Reports members that lag, and makes them resynchronize once their backlog is too large.

The engine gives a fast sender no back-pressure, so unread messages pile up on a slow member.
"""

from __future__ import annotations

from cluster.message import Message
from cluster.replica.committing import Committing
from cluster.replica.effects import Effect, Multicast
from cluster.replica.events import Looked
from cluster.replica.lag import Behind
from cluster.replica.messages import AnyMessage, StartAgain, encode
from cluster.replica.phases import Phase

BACKLOG_BYTES_MAX = 64 << 20


class Lagging(Committing):
    """A replica that watches how the others keep up. `behind` is who did not, at the last look."""

    behind: tuple[Behind, ...] = ()

    def _on_looked(self, event: Looked, now: list[Effect]) -> None:
        work = self.work
        if self.phase is not Phase.ACTIVE:
            self.behind = ()
            return
        others = {node_id: index for node_id, index in work.acked.items() if node_id != self.node_id}
        self.behind = work.lag.look(event.now_ms, others, self.machine.log.last.index)
        late = {one.node_id for one in self.behind}
        if self.node_id != min(node_id for node_id in (self.node_id, *others) if node_id not in late):
            return  # one asks, the lowest of those who keep up
        for one in self.behind:
            if one.bytes > BACKLOG_BYTES_MAX and one.node_id not in work.restarted:
                work.restarted.add(one.node_id)
                now.append(Multicast(encode(StartAgain(work.session, work.epoch, one.node_id))))

    def _receive_start_again(self, sender: int, message: AnyMessage, now: list[Effect]) -> None:
        assert isinstance(message, StartAgain)
        if message.epoch == self.work.epoch and message.node_id == self.node_id:
            self._resign(
                Message(
                    "This node is more than {size} MiB behind the others and is resynchronizing.",
                    size=BACKLOG_BYTES_MAX >> 20,
                ),
                now,
            )
