"""Keeps an engine connected: starts its service, joins both groups, and reconnects after a loss."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from typing import Protocol

from cluster.engine.base import Engine, EngineEvent, EngineLost, Listener
from cluster.errors import QuireError
from cluster.node.signals import Signal
from cluster.node.status import messages
from cluster.node.store import driver

GROUPS = (messages.GROUP, driver.GROUP)
RETRY_FIRST_S, RETRY_MAX_S = 0.3, 5.0

log = logging.getLogger(__name__)


class Service(Protocol):
    """The process that an engine depends on, such as corosync."""

    async def start(self) -> None: ...

    async def stop(self, timeout_s: float | None = None) -> None: ...

    def running_pid(self) -> int | None: ...


class NoService:
    """For an engine that depends on no process."""

    async def start(self) -> None:
        return

    async def stop(self, timeout_s: float | None = None) -> None:
        return

    def running_pid(self) -> int | None:
        return None


class Connection:
    def __init__(self, engine: Engine, service: Service, on_event: Listener, on_problem: Callable[[str], None]) -> None:
        self.engine, self.service = engine, service
        self.connected = False
        self.problem = ""  # why the engine is not connected although it should be
        self.starting: Signal[[]] = Signal()  # before each attempt, which starts the service unless it is running
        self._on_event, self._on_problem = on_event, on_problem
        self._retrying: asyncio.Task[None] | None = None
        self._is_wanted = False  # a loss that is reported during `disconnect` must not start another attempt
        self._is_closed = False

    @property
    def idle(self) -> bool:
        """Neither connected nor trying to be."""
        return not self.connected and (self._retrying is None or self._retrying.done())

    async def connect(self) -> None:
        """Make one attempt. On failure, stops the engine and raises Unavailable."""
        self._is_wanted = True
        self.starting.emit()
        try:
            await self.service.start()
            await self.engine.start(self._dispatch)
            for group in GROUPS:
                await self.engine.join(group)
        except QuireError as error:
            self.problem = error.message
            await self.engine.stop()
            raise
        self.connected, self.problem = True, ""

    def connect_in_background(self) -> None:
        """Retry with exponential backoff until connected."""
        if not self._is_closed and (self._retrying is None or self._retrying.done()):
            self._retrying = asyncio.get_running_loop().create_task(self._retry())

    async def disconnect(self, *, stop_service: bool) -> None:
        """Idempotent."""
        self._is_wanted = False
        if (retrying := self._retrying) is not None:
            retrying.cancel()
            await asyncio.gather(retrying, return_exceptions=True)
        await self.engine.stop()
        self.connected, self.problem = False, ""
        if stop_service:
            await self.service.stop()

    async def close(self) -> None:
        """Final. Otherwise a restart that is under way could join the groups again, and lock out the successor."""
        self._is_closed = True
        await self.disconnect(stop_service=False)

    async def _retry(self) -> None:
        delay_s = RETRY_FIRST_S
        while not self.connected:
            try:
                await self.connect()
            except QuireError as error:
                log.warning("The engine is not connected yet: %s", error.message)
                self._on_problem(error.message)
                await asyncio.sleep(delay_s)
                delay_s = min(RETRY_MAX_S, delay_s * 2)

    def _dispatch(self, event: EngineEvent) -> None:
        if isinstance(event, EngineLost):
            self.connected, self.problem = False, event.reason
        self._on_event(event)
        if isinstance(event, EngineLost) and self._is_wanted:
            self.connect_in_background()
