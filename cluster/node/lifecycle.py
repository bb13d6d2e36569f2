"""The lifecycle of the daemon's services, and the supervision of their background tasks."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Coroutine, Iterable
from typing import Any

CANCEL_AGAIN_S, CANCEL_TRIES = 10.0, 3

log = logging.getLogger(__name__)


class NodeService:
    """A service overrides the phases that it needs. The first two run in order, the last two in reverse order."""

    async def startup(self) -> None:
        """Raises QuireError if the daemon cannot run."""

    async def watch(self) -> None:
        """Background work, until it is cancelled. An exception stops the daemon."""

    async def drain(self) -> None:
        """Finishes or rolls back running operations, while all background work still runs."""

    async def close(self) -> None:
        """Releases resources, after all background work has stopped."""


class Supervisor:
    def __init__(self) -> None:
        self.ended = asyncio.Event()  # the daemon should exit: on request, or because a task failed
        self._tasks: set[asyncio.Task[None]] = set()
        self._started: list[NodeService] = []

    async def start(self, services: Iterable[NodeService]) -> None:
        for service in services:
            await service.startup()
            self._started.append(service)
        for service in self._started:
            self.run(service.watch())

    def run(self, work: Coroutine[Any, Any, None]) -> None:
        task = asyncio.get_running_loop().create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._done)

    async def stop(self, again_s: float = CANCEL_AGAIN_S) -> None:
        """Stops the services that have started. A task that ignores cancellation does not block the exit."""
        services, self._started = self._started[::-1], []
        for service in services:
            await service.drain()
        for _ in range(CANCEL_TRIES):
            if not self._tasks:
                break
            for task in self._tasks:
                task.cancel()
            for task in (await asyncio.wait(self._tasks, timeout=again_s))[1]:
                log.warning("A background task has not ended within %g s: %r", again_s, task)
        for service in services:
            await service.close()
        self.ended.set()

    def _done(self, task: asyncio.Task[None]) -> None:
        self._tasks.discard(task)
        if not task.cancelled() and task.exception() is not None:
            log.critical("A background task failed.", exc_info=task.exception())
            self.ended.set()
