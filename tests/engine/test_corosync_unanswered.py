"""The engine while corosync does not respond. Its libraries are faked, so that they can hang on demand."""

from __future__ import annotations

import asyncio
import os
import threading
from collections.abc import Iterator
from typing import Any

import pytest

from cluster.corosync import bounded as module
from cluster.corosync.bounded import STUCK_MAX, bounded
from cluster.corosync.status import check
from cluster.engine import corosync
from cluster.engine.base import EngineStatus, LinkStats
from cluster.engine.corosync import CorosyncEngine
from cluster.engine.corosync_connection import Connection
from cluster.errors import Unavailable
from cluster.membership.waiting import why_not_quorate


class FakeHandle:
    """A handle of any library, which never has events."""

    def __init__(self) -> None:
        self.ours, self.theirs = os.pipe()
        self.closed = threading.Event()

    def fd(self) -> int:
        return self.ours

    def join(self, _group: str) -> None:
        return

    def leave(self, _group: str) -> None:
        return

    def close(self) -> None:
        self.closed.set()


@pytest.fixture
def handles(monkeypatch: pytest.MonkeyPatch) -> Iterator[list[FakeHandle]]:
    """The engine's handles: quorum, votes, votequorum, statistics, and then each joined group."""
    created: list[FakeHandle] = []

    def handle() -> Any:
        created.append(FakeHandle())
        return created[-1]

    monkeypatch.setattr(Connection, "open", lambda: Connection(1, handle(), handle(), handle(), handle()))
    monkeypatch.setattr(corosync, "Cpg", type("Cpg", (), {"__new__": lambda _: handle(), "close": FakeHandle.close}))
    yield created
    for each in created:
        os.close(each.ours)
        os.close(each.theirs)


async def started() -> CorosyncEngine:
    engine = CorosyncEngine()
    await engine.start(lambda _: None)
    return engine


@pytest.fixture
def hang(monkeypatch: pytest.MonkeyPatch) -> Iterator[threading.Event]:
    """Status requests hang until the event is set."""
    answered = threading.Event()
    monkeypatch.setattr(corosync, "read_status", answered.wait)
    monkeypatch.setattr(corosync, "STATUS_TIMEOUT_S", 0.01)
    monkeypatch.setattr(corosync, "MEASURE_TIMEOUT_S", 0.01)
    yield answered
    answered.set()
    for thread in list(module._stuck):
        thread.join(5)
    module._stuck.clear()


async def test_hung_status_requests_do_not_block_a_join(handles: list[FakeHandle], hang: threading.Event) -> None:
    engine = await started()
    for _ in range(STUCK_MAX):
        assert not (await engine.status()).running
    await engine.join("status")
    await engine.stop()


@pytest.mark.parametrize("ends", ["stop", "leave"])
async def test_a_group_is_closed_despite_hung_requests(
    ends: str, handles: list[FakeHandle], hang: threading.Event
) -> None:
    """Otherwise this process could not rejoin, and corosync would buffer all messages."""
    engine = await started()
    await engine.join("status")
    for _ in range(STUCK_MAX):
        with pytest.raises(Unavailable):
            await bounded(hang.wait, 0.01, "setting the expected votes")
    await (engine.stop() if ends == "stop" else engine.leave("status"))
    assert handles[4].closed.wait(5)
    await engine.stop()


class FakeLinkReader:
    """Returns empty statistics, after `answered` is set if there is one."""

    def __init__(self, answered: threading.Event | None) -> None:
        self._answered, self.closed = answered, threading.Event()

    def read(self, _wanted: object) -> LinkStats:
        if self._answered is not None:
            self._answered.wait()
        return LinkStats()

    def close(self) -> None:
        self.closed.set()


def link_readers(monkeypatch: pytest.MonkeyPatch, *first: threading.Event | None) -> list[FakeLinkReader]:
    """The readers that the engine creates. The first ones hang until their event is set."""
    created: list[FakeLinkReader] = []

    def make() -> FakeLinkReader:
        created.append(FakeLinkReader(first[len(created)] if len(created) < len(first) else None))
        return created[-1]

    monkeypatch.setattr(corosync, "LinkReader", make)
    return created


async def test_links_are_counted_over_one_connection_which_ends_with_the_engine(
    handles: list[FakeHandle], monkeypatch: pytest.MonkeyPatch
) -> None:
    created = link_readers(monkeypatch)
    engine = await started()
    for _ in range(3):
        await engine.measure([(2, 0)])
    assert len(created) == 1 and not created[0].closed.is_set()
    await engine.stop()
    assert created[0].closed.is_set()


async def test_a_hung_connection_is_not_reused_and_is_closed_when_it_responds(
    handles: list[FakeHandle], hang: threading.Event, monkeypatch: pytest.MonkeyPatch
) -> None:
    created = link_readers(monkeypatch, hang)
    engine = await started()
    for _ in range(2):
        assert await engine.measure([(2, 0)]) == LinkStats()
    assert len(created) == 2 and not created[0].closed.is_set()
    hang.set()
    assert await asyncio.to_thread(created[0].closed.wait, 5)
    assert not created[1].closed.is_set()
    await engine.stop()


async def test_a_busy_corosync_yields_no_statistics_and_the_connection_is_kept(
    handles: list[FakeHandle], monkeypatch: pytest.MonkeyPatch
) -> None:
    created = link_readers(monkeypatch)
    engine = await started()
    with monkeypatch.context() as busy:
        busy.setattr(FakeLinkReader, "read", lambda *_: check("qb_ipcc_sendv_recv", 6))
        assert await engine.measure([(2, 0)]) is None
    assert await engine.measure([(2, 0)]) == LinkStats()
    assert len(created) == 1 and not created[0].closed.is_set()
    await engine.stop()


async def test_a_failed_connection_is_closed_and_reopened(
    handles: list[FakeHandle], monkeypatch: pytest.MonkeyPatch
) -> None:
    created = link_readers(monkeypatch)
    engine = await started()
    await engine.measure([(2, 0)])
    with monkeypatch.context() as broken:
        broken.setattr(FakeLinkReader, "read", lambda *_: check("cmap_get", 2))
        await engine.measure([(2, 0)])
    await engine.measure([(2, 0)])
    assert [one.closed.is_set() for one in created] == [True, False]
    await engine.stop()


async def test_the_status_of_a_slow_host_is_awaited(monkeypatch: pytest.MonkeyPatch) -> None:
    answered = threading.Event()
    monkeypatch.setattr(corosync, "read_status", lambda: answered.wait() and EngineStatus(running=True))
    asyncio.get_running_loop().call_later(1.2, answered.set)
    assert (await CorosyncEngine().status()).running


async def test_a_status_timeout_is_not_reported_as_a_stopped_engine(hang: threading.Event) -> None:
    engine = CorosyncEngine()
    reasons = [why_not_quorate(await engine.status(), [], "alpha") for _ in range(STUCK_MAX)]
    assert "corosync did not answer within 0.01 s" in reasons[0]
    assert all("timed out" in reason for reason in reasons[module.STUCK_MAX_FOR_POLLS :])


@pytest.mark.parametrize(("code", "reason"), [(6, "corosync is busy"), (2, "the engine is not running")])
async def test_a_busy_corosync_is_distinguished_from_a_stopped_one(code, reason, monkeypatch) -> None:
    monkeypatch.setattr(corosync, "read_status", lambda: check("cmap_initialize", code))
    assert reason in why_not_quorate(await CorosyncEngine().status(), [], "alpha")
