"""A clustered daemon, and ways to damage its corosync.conf."""

import contextlib
from collections.abc import AsyncIterator, Callable
from pathlib import Path

from cluster.control.membership_requests import CreateCluster
from cluster.engine import wire
from tests.node.alone import Alone, alone
from tests.waiting import DEADLINE_S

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
        await node.daemon.tasks.wait(upid, DEADLINE_S)
        yield node
    wire.end(folder / "wire.sock")
