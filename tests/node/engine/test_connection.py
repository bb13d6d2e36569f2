"""Reconnecting to the engine."""

from __future__ import annotations

import asyncio

from cluster.engine.base import EngineLost
from cluster.engine.standalone import StandaloneEngine
from cluster.errors import Unavailable
from cluster.node.engine.connection import Connection, NoService
from tests.node.engine.member import member
from tests.waiting import DEADLINE_S


class Down(NoService):
    async def start(self) -> None:
        raise Unavailable("corosync found no interface")


async def test_a_failed_attempt_reports_its_reason() -> None:
    problems: asyncio.Queue[str] = asyncio.Queue()
    connection = Connection(StandaloneEngine(), Down(), lambda event: None, problems.put_nowait)
    connection.connect_in_background()
    async with asyncio.timeout(DEADLINE_S):
        assert await problems.get() == connection.problem == "corosync found no interface"
    await connection.disconnect(stop_service=False)


class SlowService:
    def __init__(self):
        self.starting = 0

    async def start(self):
        self.starting += 1
        try:
            await asyncio.Event().wait()
        finally:
            self.starting -= 1


async def turns(count):
    for _ in range(count):
        await asyncio.sleep(0)


async def test_a_loss_during_a_disconnect_leaves_no_attempt_behind():
    """A second attempt would stop the engine that the first has started, and neither would ever succeed."""
    for delay in range(1, 6):
        service = SlowService()
        connection = Connection(StandaloneEngine(1), service, lambda _event: None, lambda _problem: None)
        connection.connect_in_background()
        await turns(1)
        disconnecting = asyncio.create_task(connection.disconnect(stop_service=False))
        await turns(delay)
        connection._dispatch(EngineLost("corosync has exited."))
        await disconnecting
        await turns(3)
        assert (service.starting, connection.idle) == (0, True), delay


async def test_a_closed_connection_does_not_connect_again():
    """A restart of corosync may end after the store was reopened with another connection."""
    connection = Connection(StandaloneEngine(1), NoService(), lambda _event: None, lambda _problem: None)
    await connection.close()
    connection.connect_in_background()
    assert connection.idle


async def test_a_stop_while_the_store_is_reopened_leaves_the_engine_stopped(tmp_path):
    async with member(tmp_path / "alpha") as node:
        store = node.daemon.local_store
        await asyncio.gather(store.reopen(), store.stop_engine())
        assert store.connection.idle


async def test_a_failed_node_that_stops_its_engine_shows_no_members(tmp_path):
    async with member(tmp_path / "alpha") as node:
        store = node.daemon.local_store
        store.fail("The disk is full.", damaged=False)
        await store.stop_if_failed()
        assert store.connection.idle and not node.daemon.board.members


async def test_a_node_that_has_just_recovered_does_not_stop_its_engine(tmp_path):
    async with member(tmp_path / "alpha") as node:
        store = node.daemon.local_store
        store.fail("The disk is full.", damaged=False)
        await asyncio.gather(store.reopen(), store.stop_if_failed())
        assert not store.connection.idle


async def test_the_store_is_not_reopened_while_a_restart_stops_the_engine(tmp_path, monkeypatch):
    """The stop would kill the corosync that the new connection starts."""
    async with member(tmp_path / "alpha") as node:
        store, reopening = node.daemon.local_store, []
        connection = store.connection

        async def stop(_timeout_s):
            reopening.append(asyncio.create_task(store.reopen()))
            await asyncio.wait(reopening, timeout=0.5)
            assert store.connection is connection

        with monkeypatch.context() as patch:
            patch.setattr(connection.service, "stop", stop)
            await store.restart_engine()
        await reopening[0]
        assert store.connection is not connection
