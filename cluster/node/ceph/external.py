"""Polls the Ceph clusters behind other storages, each only while its summary is being requested."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from dataclasses import dataclass

from cluster.ceph.summary_types import Summary
from cluster.deadline import wait_for_event
from cluster.errors import Conflict
from cluster.message import Message
from cluster.node.ceph.observer import STALE_S, Observer
from cluster.node.ceph.rados_client import RadosCommands
from cluster.node.options import Options
from cluster.node.status.schedule import BEAT_S
from cluster.node.storage.watch import StorageWatch
from cluster.storage.definition import Storage

UNUSED_S = 45.0  # an open page renews it with every announced change


@dataclass
class _Polled:
    observer: Observer
    task: asyncio.Task[None]
    requested_s: float = 0.0


class ExternalClusters:
    def __init__(self, options: Options, storages: StorageWatch, changed: Callable[[], None]) -> None:
        self._options, self._storages, self._changed = options, storages, changed
        self._polled: dict[str, _Polled] = {}

    async def summary(self, name: str) -> Summary:
        if name not in self._polled:
            commands = RadosCommands(lambda: self._access(name))
            observer = Observer(commands.command, self._changed)
            self._polled[name] = _Polled(observer, asyncio.create_task(self._poll(name, commands)))
        polled, state = self._polled[name], self._storages.state(name)
        polled.requested_s = time.monotonic()
        await wait_for_event(polled.observer.has_result, STALE_S)
        return polled.observer.summary(state.full_in_days if state else None, is_external=True)

    async def close(self) -> None:
        tasks = [each.task for each in self._polled.values()]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    def _access(self, name: str) -> Storage:
        """Also for an inactive storage: the monitors may know why."""
        if self._options.engine == "simulated" or self._options.simulated_hardware:
            raise Conflict(Message("A simulated node has no real storage."))
        return self._storages.with_secrets(self._storages.one(name))

    async def _poll(self, name: str, commands: RadosCommands) -> None:
        polled = self._polled[name]
        try:
            while time.monotonic() - polled.requested_s < UNUSED_S:
                await polled.observer.poll()
                await asyncio.sleep(BEAT_S)
        finally:
            del self._polled[name]
            await commands.close()
