"""Forwards the daemon's changes to the channel layer, in order and without blocking the daemon.

While Redis is down, sends are retried and the oldest changes are dropped. `live/feed.py` detects the gap and resyncs.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections import deque
from typing import Any

from cluster import codec
from cluster.deadline import time_limit
from cluster.model import Change

logger = logging.getLogger(__name__)

GROUP = "live"
PENDING_MAX = 1000
SEND_TIMEOUT_S = 2.0
RETRY_S_FIRST = 0.1
RETRY_S_MAX = 1.0


class Forwarder:
    """`source` identifies the run of the daemon that numbered the changes."""

    def __init__(self, layer: Any, source: str = "") -> None:
        self.layer = layer
        self.source = source
        self._pending: deque[dict[str, Any]] = deque(maxlen=PENDING_MAX)
        self._offered = asyncio.Event()
        self._failing = False
        self._task: asyncio.Task[None] | None = None

    def start(self) -> None:
        self._task = asyncio.get_running_loop().create_task(self._run(), name="forward changes")

    async def stop(self) -> None:
        """Pending changes are dropped: a page that reconnects starts from a snapshot."""
        task, self._task = self._task, None
        if task is not None:
            task.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await task

    def offer(self, change: Change | dict[str, Any]) -> None:
        """Queue a change, either as an object or as decoded from the control socket."""
        self._pending.append(codec.pack(change))
        self._offered.set()

    async def _run(self) -> None:
        backoff_s = RETRY_S_FIRST
        while True:
            await self._offered.wait()
            while self._pending:
                change = self._pending.popleft()
                if await self._try_send(change):
                    backoff_s = RETRY_S_FIRST
                    continue
                if len(self._pending) < PENDING_MAX:
                    self._pending.appendleft(change)
                await asyncio.sleep(backoff_s)
                backoff_s = min(backoff_s * 2, RETRY_S_MAX)
            self._offered.clear()

    async def _try_send(self, change: dict[str, Any]) -> bool:
        message = {"type": "live.change", "change": change, "source": self.source}
        try:
            async with time_limit(SEND_TIMEOUT_S):
                await self.layer.group_send(GROUP, message)
        except Exception as error:  # a channel layer passes on its transport's exceptions
            if not self._failing:
                logger.warning("live updates are paused, the channel layer does not take them: %s", _describe(error))
            self._failing = True
            return False
        if self._failing:
            logger.warning("live updates go on")
        self._failing = False
        return True


def _describe(error: Exception) -> str:
    return f"{type(error).__name__}: {error}" if str(error) else type(error).__name__
