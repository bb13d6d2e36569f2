"""A group's flow control. CPG is faked, because the real one cannot be made to refuse a message on demand."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Iterator
from typing import Any, cast

import pytest

from cluster.corosync.cpg import Cpg, CpgEvent, Membership, Message, Ring
from cluster.engine.base import MESSAGE_SIZE_MAX, QUEUE_MESSAGES_MAX, EngineEvent
from cluster.engine.corosync_group import QUEUE_BYTES_MAX, WINDOW_BYTES, WINDOW_MESSAGES, Group
from cluster.errors import Busy, CorosyncError, InvalidInput
from cluster.model import Member, RingId

ME = Member(1, 10)


class FakeCpg:
    """Accepts `capacity` messages, and delivers only on request."""

    def __init__(self) -> None:
        self.ours, self.theirs = os.pipe()
        self.capacity = 10**9
        self.dead = False
        self.sent: list[bytes] = []
        self.pending: list[CpgEvent] = []

    def fd(self) -> int:
        return self.ours

    def multicast(self, payload: bytes) -> bool:
        if self.dead:
            raise CorosyncError("cpg_mcast_joined", "CS_ERR_LIBRARY")
        if self.capacity == 0:
            return False
        self.capacity -= 1
        self.sent.append(payload)
        return True

    def dispatch(self, events_max: int) -> list[CpgEvent]:
        os.read(self.ours, 1000)
        events, self.pending = self.pending, []
        return events

    def deliver(self, *events: CpgEvent) -> None:
        self.pending += events
        os.write(self.theirs, b"!")


@pytest.fixture
def cpg() -> Iterator[FakeCpg]:
    fake = FakeCpg()
    yield fake
    os.close(fake.ours)
    os.close(fake.theirs)


class Harness:
    def __init__(self, cpg: FakeCpg) -> None:
        self.events: list[EngineEvent] = []
        self.lost: list[CorosyncError] = []
        self.group = Group("config", cast(Cpg, cpg), ME, self.events.append, self.lost.append)


@pytest.fixture
async def harness(cpg: FakeCpg) -> Any:
    made = Harness(cpg)
    yield made
    made.group.detach()


async def run_loop() -> None:
    for _ in range(5):
        await asyncio.sleep(0.002)


def numbered(count: int) -> list[bytes]:
    return [b"%05d" % number for number in range(count)]


async def test_the_window_limits_messages_in_flight(cpg: FakeCpg, harness: Harness) -> None:
    payloads = numbered(WINDOW_MESSAGES + 10)
    for payload in payloads:
        harness.group.multicast(payload)
    assert cpg.sent == payloads[:WINDOW_MESSAGES]
    cpg.deliver(Message(ME, payloads[0]), Message(Member(2, 20), b"not mine"), Message(ME, payloads[1]))
    await run_loop()
    assert cpg.sent == payloads[: WINDOW_MESSAGES + 2]


async def test_the_window_counts_bytes_too(cpg: FakeCpg, harness: Harness) -> None:
    payload = bytes(MESSAGE_SIZE_MAX)
    fitting = WINDOW_BYTES // len(payload)
    for _ in range(fitting + 3):
        harness.group.multicast(payload)
    assert len(cpg.sent) == fitting
    cpg.deliver(Message(ME, payload))
    await run_loop()
    assert len(cpg.sent) == fitting + 1


async def test_a_refused_message_is_retried_and_never_overtaken(cpg: FakeCpg, harness: Harness) -> None:
    payloads = numbered(20)
    cpg.capacity = 5
    for payload in payloads:
        harness.group.multicast(payload)
    await run_loop()
    assert cpg.sent == payloads[:5]
    cpg.capacity = 1
    await run_loop()
    assert cpg.sent == payloads[:6]
    cpg.capacity = 100
    await run_loop()
    assert cpg.sent == payloads


class FakeLoop:
    """Records timers without running them."""

    def __init__(self) -> None:
        self.delays_s: list[float] = []

    def call_later(self, delay_s: float, call: Any) -> asyncio.Handle:
        self.delays_s.append(delay_s)
        self.call = call
        return asyncio.Handle(call, (), asyncio.get_running_loop())


async def test_retries_back_off_up_to_a_limit(cpg: FakeCpg, harness: Harness) -> None:
    """corosync refuses all senders during a membership change."""
    loop = FakeLoop()
    harness.group._loop = cast(Any, loop)
    cpg.capacity = 0
    harness.group.multicast(b"x")
    for _ in range(6):
        loop.call()
    assert loop.delays_s == [0.001, 0.002, 0.004, 0.008, 0.016, 0.016, 0.016]
    cpg.capacity = 1
    harness.group.multicast(b"y")
    loop.call()
    assert (cpg.sent, loop.delays_s[7:]) == ([b"x"], [0.001])
    harness.group._loop = asyncio.get_running_loop()


async def test_the_queue_is_bounded_in_messages_and_in_bytes(cpg: FakeCpg, harness: Harness) -> None:
    cpg.capacity = 0
    for payload in numbered(QUEUE_MESSAGES_MAX):
        harness.group.multicast(payload)
    with pytest.raises(Busy, match="config"):
        harness.group.multicast(b"one more")
    other = Harness(cpg)
    large = bytes(MESSAGE_SIZE_MAX)
    with pytest.raises(Busy):
        for _ in range(QUEUE_MESSAGES_MAX):
            other.group.multicast(large)
    assert len(other.group._queue) * len(large) <= QUEUE_BYTES_MAX
    with pytest.raises(InvalidInput, match=str(MESSAGE_SIZE_MAX)):
        harness.group.multicast(large + b"!")
    other.group.detach()


async def test_a_dead_handle_is_reported_from_the_loop(cpg: FakeCpg, harness: Harness) -> None:
    cpg.dead = True
    harness.group.multicast(b"x")
    assert harness.lost == []
    await run_loop()
    assert [error.status for error in harness.lost] == ["CS_ERR_LIBRARY"]


async def test_a_detached_group_neither_emits_nor_sends(cpg: FakeCpg, harness: Harness) -> None:
    cpg.capacity = 0
    harness.group.multicast(b"x")
    cpg.deliver(Membership((ME,), False), Ring(RingId(4, 1), (1,)), Message(ME, b"y"))
    harness.group.detach()
    cpg.capacity = 1
    await run_loop()
    assert (harness.events, cpg.sent, harness.lost) == ([], [], [])
