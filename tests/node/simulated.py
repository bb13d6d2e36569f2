"""A daemon with simulated peers."""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable
from pathlib import Path

from cluster.model import ClusterState
from cluster.node.daemon import Daemon, Options
from tests.node.alone import Alone


@contextlib.asynccontextmanager
async def simulated(folder: Path, count: int) -> AsyncIterator[Alone]:
    folder.mkdir(mode=0o750, exist_ok=True)
    daemon = Daemon(Options("alpha", folder, "127.0.0.1", engine="simulated", simulated_nodes=count, seed=7))
    await daemon.start()
    try:
        yield Alone(daemon)
    finally:
        await daemon.stop()


async def shows(node: Alone, holds: Callable[[ClusterState], bool]) -> ClusterState:
    async with asyncio.timeout(30):
        while (state := node.daemon.publisher.state) is None or not holds(state):  # noqa: ASYNC110
            await asyncio.sleep(0.02)
    return state
