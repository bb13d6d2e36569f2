"""The published cluster state shows which nodes are in maintenance mode."""

from __future__ import annotations

import asyncio
from pathlib import Path

from cluster.deadline import time_limit
from cluster.replica.operations import Remove
from tests.node.alone import Alone, alone

MARKER = "nodes/alpha/maintenance"


async def until_published(node: Alone, *, maintenance: bool) -> None:
    changed = asyncio.Event()
    unsubscribe = node.daemon.publisher.subscribe(lambda change: changed.set())
    async with time_limit(30):
        while node.daemon.publisher.state.node("alpha").maintenance != maintenance:
            await changed.wait()
            changed.clear()
    unsubscribe()


async def test_the_state_follows_the_marker_in_the_store(tmp_path: Path) -> None:
    async with alone(tmp_path / "alpha") as node:
        await node.write(MARKER, "{}\n")
        await until_published(node, maintenance=True)
        await node.change(Remove(MARKER))
        await until_published(node, maintenance=False)
        assert not node.daemon.publisher.state.node("alpha").maintenance
