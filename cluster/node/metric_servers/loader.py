"""Imports and runs the sender once the store has a metric server."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from importlib import import_module

from cluster.alerts.condition import Condition
from cluster.model import ClusterState
from cluster.node.guests.status.rows import GuestRows
from cluster.node.lifecycle import NodeService
from cluster.node.store.local_store import LocalStore
from cluster.storage.definition import Storage


@dataclass(frozen=True, slots=True)
class Sources:
    state: Callable[[], ClusterState | None]
    guests: GuestRows
    balloons: Callable[[], Mapping[int, int]]
    storages: Callable[[], Sequence[Storage]]


class MetricServers(NodeService):
    def __init__(self, store: LocalStore, sources: Sources) -> None:
        self._store, self._sources = store, sources
        self._failures: dict[str, Condition] = {}  # by server
        self._changed = asyncio.Event()
        self._is_running = False
        store.opened.connect(lambda _disk, _replica: self._follow_store())
        store.committed.connect(lambda _changes, _whole: self._follow_store())

    def conditions(self) -> list[Condition]:
        return list(self._failures.values())

    async def watch(self) -> None:
        await self._changed.wait()
        module = await asyncio.to_thread(import_module, "cluster.node.metric_servers.sender")
        self._is_running = True
        await module.Sender(self._sources, self._failures).run(self._read, self._changed)

    def _read(self, path: str) -> bytes | None:
        return self._store.tree.read(path)

    def _follow_store(self) -> None:
        if self._is_running or self._read("status.cfg"):
            self._changed.set()
