"""Schedules `collector.py`'s publications: immediate when idle, and limited in rate and CPU share under load."""

from __future__ import annotations

import asyncio
import math
import time
from collections.abc import Callable

from cluster.node.signals import Signal

AT_MOST_EVERY_S = 0.1  # the sustained rate for commits and metrics
BURST, BURST_GAP_S = 4, 0.01  # nodes report at nearly the same moment, so this many more refreshes may follow closely
REST_PER_WORK = 4.0  # a show of thirty-two nodes takes milliseconds, and a join is hundreds of messages


class StateRefresh:
    """`due` carries the time (unix) of the first request since it was last emitted."""

    def __init__(
        self,
        now_s: Callable[[], float] = time.monotonic,
        unix_s: Callable[[], float] = time.time,
    ) -> None:
        self._now_s, self._unix_s = now_s, unix_s
        self.due: Signal[[float]] = Signal()
        self._asked_s = 0.0
        self._waiting: asyncio.TimerHandle | None = None
        self._deadline_s = 0.0  # of `_waiting`
        self._ended_s, self._rest_s = -AT_MOST_EVERY_S, 0.0
        self._refilled_s = 0.0  # a token bucket, as the time at which it is full again

    def soon(self) -> None:
        """Once per turn of the loop at most, however much happened in it."""
        self._within(self._rest_s)

    def before_long(self) -> None:
        """A commit alone, or figures."""
        token_s = self._refilled_s - BURST * AT_MOST_EVERY_S - self._ended_s
        self._within(max(BURST_GAP_S, token_s, self._rest_s))

    def now(self) -> None:
        """What waits to be shown is shown before somebody looks."""
        if self._waiting is not None:
            self._waiting.cancel()
            self._show()

    def _within(self, rest_s: float) -> None:
        """Publish `rest_s` after the last publication, unless one is already scheduled by then."""
        # Compare deadlines on one clock. Converting to the loop's adds jitter, which would re-arm the timer.
        deadline_s = self._ended_s + rest_s
        wait_s = deadline_s - self._now_s()
        if wait_s <= 0:
            deadline_s = -math.inf  # immediately, so no later request can precede it
        if self._waiting is None:
            self._asked_s = self._unix_s()
        elif self._deadline_s <= deadline_s:
            return
        else:
            self._waiting.cancel()
        self._deadline_s = deadline_s
        self._waiting = asyncio.get_running_loop().call_later(max(0.0, wait_s), self._show)

    def _show(self) -> None:
        self._waiting = None
        began_s = self._now_s()
        try:
            self.due.emit(self._asked_s)
        finally:
            self._ended_s = self._now_s()
            self._rest_s = REST_PER_WORK * (self._ended_s - began_s)
            # Urgent refreshes take tokens too, but cannot overdraw the bucket.
            used_s = min(max(0.0, self._refilled_s - self._ended_s), BURST * AT_MOST_EVERY_S)
            self._refilled_s = self._ended_s + used_s + AT_MOST_EVERY_S
