"""The source's streams of one migration: offered under tickets, counted, rate-limited and closed together.

The target pulls each stream, because only data that a site sends has back pressure.
"""

from __future__ import annotations

import asyncio
import contextlib
import secrets
from collections.abc import Coroutine
from typing import Any, TypeVar

from cluster.control.line import Line
from cluster.deadline import time_limit
from cluster.errors import TaskFailed

T = TypeVar("T")
STALLED_S, STALL_CHECKS = 120.0, 120
BURST_S = 0.05


class Tunnel:
    """`offers` has all streams that wait on this node. `limit` is in bytes per second; 0 for none."""

    def __init__(self, offers: dict[str, Line], limit: int) -> None:
        self._offers, self.limit = offers, limit
        self._lines: dict[str, _Offered] = {}
        self._tasks: list[asyncio.Task[Any]] = []
        self._failure: asyncio.Future[BaseException] = asyncio.get_running_loop().create_future()
        self._due_s = 0.0
        self.sent = 0

    def offer(self, line: Line, *, counted: bool = True) -> str:
        """Returns the ticket."""
        ticket = secrets.token_hex(16)
        self._offers[ticket] = self._lines[ticket] = _Offered(line, self if counted else None)
        return ticket

    def disconnect(self, ticket: str) -> None:
        self._offers.pop(ticket, None)
        self._lines[ticket].close()

    def start(self, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        """The task is canceled when the tunnel closes, and `run` raises its failure."""
        self._tasks.append(task := asyncio.create_task(work))
        self.depend_on(task)
        return task

    def depend_on(self, task: asyncio.Task[Any]) -> None:
        def ended(_task: object) -> None:
            if not task.cancelled() and (error := task.exception()) and not self._failure.done():
                self._failure.set_result(error)

        task.add_done_callback(ended)

    async def run(self, work: Coroutine[Any, Any, T]) -> T:
        """Raises the first failure of any started task, or TaskFailed if the transfer stalls."""
        task, idle = self.start(work), 0
        awaited: list[asyncio.Future[Any]] = [task, self._failure]
        while idle < STALL_CHECKS:
            sent = self.sent
            await asyncio.wait(awaited, timeout=STALLED_S / STALL_CHECKS, return_when=asyncio.FIRST_COMPLETED)
            if self._failure.done():
                raise self._failure.result()
            if task.done():
                return task.result()
            idle = idle + 1 if sent == self.sent else 0
        raise TaskFailed(f"No data was transferred for {STALLED_S:g} s.")

    async def aclose(self) -> None:
        for ticket in self._lines:
            self.disconnect(ticket)
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    def add(self, size: int) -> None:
        """Count bytes that took another path."""
        self.sent += size

    def count(self, size: int) -> float:
        """Returns the seconds to wait before sending."""
        self.sent += size
        if not self.limit:
            return 0.0
        now_s = asyncio.get_running_loop().time()
        self._due_s = max(self._due_s, now_s - BURST_S) + size / self.limit
        return self._due_s - now_s


class _Offered:
    def __init__(self, line: Line, tunnel: Tunnel | None) -> None:
        self._line, self._tunnel, self._closed = line, tunnel, asyncio.Event()

    async def read(self) -> bytes:
        data = await self._line.read()
        if not data:
            await self._closed.wait()  # a socket that is closed from here drops what a slow receiver has not taken
        elif self._tunnel is not None and (wait_s := self._tunnel.count(len(data))) > 0:
            with contextlib.suppress(TimeoutError):
                async with time_limit(wait_s):
                    await self._closed.wait()
        return b"" if self._closed.is_set() else data

    async def write(self, data: bytes) -> None:
        await self._line.write(data)

    def close(self) -> None:
        self._closed.set()
        self._line.close()
