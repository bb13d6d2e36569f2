"""Time limits that behave the same on every supported Python. Use these instead of asyncio's."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable
from types import TracebackType
from typing import TypeVar

T = TypeVar("T")


async def within(work: Awaitable[T], timeout_s: float) -> T:
    """As `asyncio.wait_for`, which in Python 3.11 drops a cancellation that comes just as the work ends."""
    caller = _current_task()
    before = caller.cancelling()
    try:
        return await asyncio.wait_for(work, timeout_s)
    finally:
        if caller.cancelling() > before:
            raise asyncio.CancelledError


def time_limit(timeout_s: float | None) -> TimeLimit:
    """As `asyncio.timeout`."""
    return TimeLimit(asyncio.timeout(timeout_s))


def time_limit_at(loop_time_s: float | None) -> TimeLimit:
    """As `asyncio.timeout_at`."""
    return TimeLimit(asyncio.timeout_at(loop_time_s))


async def wait_for_event(event: asyncio.Event, timeout_s: float) -> None:
    """Returns when the event is set or the time is up."""
    with contextlib.suppress(TimeoutError):
        async with time_limit(timeout_s):
            await event.wait()


class TimeLimit:
    """Raises TimeoutError also in a task that has been cancelled before, such as one that is cleaning up.

    There, `asyncio.timeout` of Python 3.11.2 (Debian 12) raises CancelledError, which skips the rest of the cleanup.
    """

    def __init__(self, timeout: asyncio.Timeout) -> None:
        self._timeout, self._cancellations = timeout, 0

    def expired(self) -> bool:
        return self._timeout.expired()

    def reschedule(self, loop_time_s: float | None) -> None:
        self._timeout.reschedule(loop_time_s)

    async def __aenter__(self) -> TimeLimit:
        self._task = _current_task()
        self._cancellations = self._task.cancelling()
        await self._timeout.__aenter__()
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        await self._timeout.__aexit__(kind, error, traceback)
        is_cancelled_anew = self._task.cancelling() > self._cancellations
        if kind is asyncio.CancelledError and self.expired() and not is_cancelled_anew:
            raise TimeoutError from error


def _current_task() -> asyncio.Task[object]:
    task = asyncio.current_task()
    assert task is not None
    return task
