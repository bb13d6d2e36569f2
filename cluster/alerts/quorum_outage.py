"""Reports a loss of quorum afterwards, if no notification was delivered while it lasted. Pure."""

from __future__ import annotations

from cluster.alerts.condition import Condition
from cluster.alerts.dispatch import HOLD_S
from cluster.events.causes import clock
from cluster.message import Message


class QuorumOutage:
    def __init__(self) -> None:
        self._since_s: float | None = None
        self._was_sent = False

    def update(self, node: str, is_lost: bool, now_s: float, *, is_sent: bool) -> Condition | None:
        """Returns the outage that has just ended, unless it was too short for an alert, as during a join."""
        was_sent = self._was_sent or is_sent
        self._was_sent = was_sent and is_lost
        if is_lost:
            self._since_s = now_s if self._since_s is None else self._since_s
            return None
        since_s, self._since_s = self._since_s, None
        if since_s is None or was_sent or now_s - since_s < HOLD_S:
            return None
        sentence = Message(
            "{node} had no quorum from {start} to {end}. This notification was delayed.",
            node=node,
            start=clock(since_s),
            end=clock(now_s),
        )
        return Condition(f"quorum-lost/{node}/{int(since_s)}", "quorum-lost", node, sentence, once=True)
