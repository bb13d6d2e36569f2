"""A daemon with simulated peers."""

import contextlib
from collections.abc import AsyncIterator, Callable
from pathlib import Path

from cluster.model import ClusterState
from cluster.node.daemon import Daemon, Options
from tests.node.alone import Alone
from tests.waiting import until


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
    return await until(lambda: (state := node.daemon.publisher.state) is not None and holds(state) and state)
