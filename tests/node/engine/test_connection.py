"""Reconnecting to the engine."""

from __future__ import annotations

import asyncio

from cluster.engine.standalone import StandaloneEngine
from cluster.errors import Unavailable
from cluster.node.engine.connection import Connection, NoService


class Down(NoService):
    async def start(self) -> None:
        raise Unavailable("corosync found no interface")


async def test_a_failed_attempt_reports_its_reason() -> None:
    problems: asyncio.Queue[str] = asyncio.Queue()
    connection = Connection(StandaloneEngine(), Down(), lambda event: None, problems.put_nowait)
    connection.connect_in_background()
    async with asyncio.timeout(10):
        assert await problems.get() == connection.problem == "corosync found no interface"
    await connection.disconnect(stop_service=False)
