"""A driver that has left the group retries until it has rejoined, unless its disk has failed."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from cluster.engine.base import GroupChanged
from cluster.errors import Unavailable
from cluster.model import Member, RingId
from cluster.node.store import driver as module
from cluster.node.store.driver import GROUP, Driver
from cluster.replica.events import HistoryFetched
from cluster.replica.replica import Replica
from cluster.store.memory import MemoryDisk
from tests.waiting import DEADLINE_S


class BusyEngine:
    """Rejects every message, and the first attempts to join."""

    def __init__(self, refusals: int) -> None:
        self.refusals, self.calls, self.joined = refusals, list[str](), asyncio.Event()

    def multicast(self, group: str, payload: bytes) -> None:
        raise Unavailable("nothing can be sent")

    async def leave(self, group: str) -> None:
        self.calls.append(f"leave {group}")

    async def join(self, group: str) -> None:
        self.calls.append(f"join {group}")
        if self.refusals:
            self.refusals -= 1
            raise Unavailable("busy")
        self.joined.set()


async def test_rejoining_is_retried_until_it_succeeds(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(module, "REJOIN_AFTER_S", 0.001)
    disk, engine = MemoryDisk.create("lineage", 1, 1), BusyEngine(3)
    replica = Replica(disk.load(), lambda text: {}, "")
    histories: Any = HistoryFetched  # unused
    driver = Driver(replica, disk, engine, histories, lambda changes, whole: None, lambda: None)  # type: ignore[arg-type]
    try:
        driver._multicast(b"")
        async with asyncio.timeout(DEADLINE_S):
            await engine.joined.wait()
        assert engine.calls == [f"leave {GROUP}", *[f"join {GROUP}"] * 4]
    finally:
        await driver.close()


async def test_a_failed_store_leaves_a_group_that_a_new_connection_has_joined() -> None:
    """Otherwise the other nodes would wait for its state at every view change."""
    disk, engine = MemoryDisk.create("lineage", 1, 1), BusyEngine(0)
    replica = Replica(disk.load(), lambda text: {}, "")
    histories: Any = HistoryFetched  # unused
    driver = Driver(replica, disk, engine, histories, lambda changes, whole: None, lambda: None)  # type: ignore[arg-type]
    try:
        driver.fail("The disk is full.")
        driver.on_engine_event(GroupChanged(GROUP, RingId(4, 1), (Member(1, 100), Member(2, 100))))
        await asyncio.gather(*driver._tasks)
        assert engine.calls == [f"leave {GROUP}"] * 2
    finally:
        await driver.close()
