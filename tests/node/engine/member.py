"""A clustered daemon, and ways to damage its corosync.conf."""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable
from pathlib import Path

from cluster.control.membership_requests import CreateCluster
from cluster.control.task_requests import TaskStatus
from cluster.engine import wire
from tests.node.alone import Alone, alone

SOON_S = 30
DAMAGES: dict[str, Callable[[str], str]] = {
    "a brace is missing": lambda text: text.replace("}\n\nquorum", "\nquorum"),
    "an invisible character": lambda text: text.replace("secauth: on", "secauth: on\N{ZERO WIDTH SPACE}"),
    "a comment behind a value": lambda text: text.replace("secauth: on", "secauth: on  # note"),
    "nothing in it": lambda text: "",
    "no nodes": lambda text: text.replace("node {", "nobody {"),
}


@contextlib.asynccontextmanager
async def member(folder: Path) -> AsyncIterator[Alone]:
    async with alone(folder) as node:
        upid = (await node.ask(CreateCluster("demo")))["upid"]
        async with asyncio.timeout(SOON_S):
            while (await node.ask(TaskStatus(upid))).end_time_s is None:  # noqa: ASYNC110 - there is no event for it
                await asyncio.sleep(0.02)
        yield node
    wire.end(folder / "wire.sock")
