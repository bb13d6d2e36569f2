"""Finds the handler of a request, and imports its subsystem on first use."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from importlib import import_module
from typing import Any

from cluster.control.conversation import Handler
from cluster.control.request import Request
from cluster.node import dispatch
from cluster.node.api_handlers import ApiHandlers
from cluster.node.guests.handlers.retries import with_retry
from cluster.node.wiring import on_demand
from cluster.node.wiring.handlers import build_handlers
from cluster.node.wiring.services import Services


class Router:
    """An API call may send any request, so it loads every subsystem. `cluster/cli/preload.py` relies on that."""

    def __init__(self, node: Services, api: ApiHandlers) -> None:
        self._node, self._api = node, api
        self.loaded = self._table(build_handlers(node))
        self._pending = list(on_demand.SUBSYSTEMS)
        self._loading = asyncio.Lock()

    async def handle(self, kind: type[Request], request: Request) -> Any:
        if kind not in self.loaded:
            async with self._loading:
                while kind not in self.loaded and self._pending:
                    await self._load(self._candidate(kind))
        return await self.loaded[kind](request)

    def _candidate(self, kind: type[Request]) -> str:
        subject = kind.__module__.rpartition(".")[2].removesuffix("_requests")
        return next((name for name in self._pending if subject in on_demand.SUBSYSTEMS[name]), self._pending[0])

    async def _load(self, name: str) -> None:
        """Imports in a thread, because a busy system disk must not block the event loop. A failure is retried."""
        module = await asyncio.to_thread(import_module, f"{on_demand.__name__}.{name}")
        if name in on_demand.WITH_CEPH:
            await self._node.ceph_loader.load()
        self.loaded |= self._table(module.build_handlers(self._node))
        self._pending.remove(name)
        if not self._pending:
            self.loaded |= self._table([self._api])

    def _table(self, subjects: Iterable[object]) -> dict[type[Request], Handler]:
        return dispatch.table(subjects, self._node.access.rights, self._intercept)

    def _intercept(self, kind: type[Request], handler: Handler) -> Handler:
        return with_retry(self._node.guests.operations, kind, self._node.availability.interceptor.wrap(kind, handler))
