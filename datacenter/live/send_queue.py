"""The bounded send queue of one page. A slow page receives a full update instead of a backlog.

The page acknowledges the messages that it has applied. Sending pauses while `IN_FLIGHT_MAX` are unacknowledged.
"""

from __future__ import annotations

import asyncio
from collections import deque
from dataclasses import dataclass

from cluster.model import Change

PENDING_MAX = 128
IN_FLIGHT_MAX = 64


@dataclass(frozen=True, slots=True)
class Fragments:
    """HTML messages for every page. `subjects` are the changed nodes and subjects such as `render.STORAGES`."""

    messages: tuple[str, ...]
    subjects: frozenset[str] = frozenset()
    metrics_only: bool = True


@dataclass(frozen=True, slots=True)
class LogLines:
    """New lines of a task's log, for the pages that display it."""

    change: Change


@dataclass(frozen=True, slots=True)
class Resync:
    """Requests a full update, rendered when it is sent."""


Item = Fragments | LogLines | Resync


class SendQueue:
    def __init__(self, language: str = "en") -> None:
        self.language = language
        self._pending: deque[Item] = deque()
        self._ready = asyncio.Event()
        self._in_flight = 0
        self._acknowledged = asyncio.Event()

    def offer(self, item: Item) -> None:
        """Never blocks. On overflow, one `Resync` replaces all pending items."""
        if len(self._pending) >= PENDING_MAX or isinstance(item, Resync):
            self._pending.clear()
            self._pending.append(Resync())
        else:
            self._pending.append(item)
        self._ready.set()

    async def take(self) -> Item:
        """Wait for an item, and for room in the send window."""
        while not self._pending or self._in_flight >= IN_FLIGHT_MAX:
            self._ready.clear()
            await self._ready.wait()
        item = self._pending.popleft()
        if isinstance(item, Resync):
            self._pending.clear()  # it is rendered from the latest snapshot, which includes the later items
        return item

    async def writable(self) -> None:
        """Wait until the page has acknowledged enough messages to be sent more."""
        while self._in_flight >= IN_FLIGHT_MAX:
            self._acknowledged.clear()
            await self._acknowledged.wait()

    def sent(self, count: int) -> None:
        """Count messages against the window. One item can result in any number of them."""
        self._in_flight += count

    def acknowledge(self, count: int) -> None:
        self._in_flight = max(0, self._in_flight - count)
        self._acknowledged.set()
        self._ready.set()
