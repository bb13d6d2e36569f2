"""The engine of a node outside a cluster: a group of one, so that its store runs the same replica code."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Collection

from cluster.engine.base import (
    Delivered,
    Engine,
    EngineEvent,
    EngineStatus,
    GroupChanged,
    LinkStats,
    Listener,
    QuorumChanged,
)
from cluster.model import Member, Quorum, RingId

RING = RingId(1, 0)
QUORUM = Quorum(True, 1, 1, 1, 1, ("Quorate",))


class StandaloneEngine(Engine):
    name = "alone"

    def __init__(self, node_id: int = 0) -> None:
        self._member = Member(node_id, os.getpid())
        self._on_event: Listener | None = None
        self._groups: set[str] = set()

    async def start(self, on_event: Listener) -> None:
        self._on_event = on_event
        self._emit(QuorumChanged(RING, (self._member.node_id,), QUORUM))

    async def stop(self) -> None:
        self._on_event = None
        self._groups.clear()

    async def join(self, group: str) -> None:
        self._groups.add(group)
        self._emit(GroupChanged(group, RING, (self._member,)))

    async def leave(self, group: str) -> None:
        self._groups.discard(group)

    def multicast(self, group: str, payload: bytes) -> None:
        if group in self._groups:
            self._emit(Delivered(group, self._member, payload))

    async def reload(self) -> None:
        return

    async def status(self) -> EngineStatus:
        running = self._on_event is not None
        return EngineStatus(running, self._member.node_id, RING, (self._member.node_id,), QUORUM)

    async def measure(self, wanted: Collection[tuple[int, int]]) -> LinkStats:
        return LinkStats()

    def _emit(self, event: EngineEvent) -> None:
        """Deferred, so that the listener does not re-enter the sender."""
        asyncio.get_running_loop().call_soon(self._deliver, event)

    def _deliver(self, event: EngineEvent) -> None:
        if self._on_event is not None:
            self._on_event(event)
