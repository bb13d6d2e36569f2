"""The send queue bounds both pending items and unacknowledged messages."""

from __future__ import annotations

import asyncio

from datacenter.live.send_queue import IN_FLIGHT_MAX, PENDING_MAX, Fragments, Resync, SendQueue
from tests.waiting import DEADLINE_S


def fragments(number: int) -> Fragments:
    return Fragments((str(number),))


async def test_items_come_in_order() -> None:
    queue = SendQueue()
    for number in range(3):
        queue.offer(fragments(number))
    assert [await queue.take() for _ in range(3)] == [fragments(0), fragments(1), fragments(2)]


async def test_overflow_becomes_one_resync() -> None:
    queue = SendQueue()
    for number in range(PENDING_MAX + 1):
        queue.offer(fragments(number))
    assert isinstance(await queue.take(), Resync)


async def test_a_resync_supersedes_earlier_and_later_items() -> None:
    queue = SendQueue()
    queue.offer(fragments(1))
    queue.offer(Resync())
    queue.offer(fragments(2))
    assert isinstance(await queue.take(), Resync)
    queue.offer(fragments(3))
    assert await queue.take() == fragments(3)


async def test_sending_stops_when_the_window_is_full() -> None:
    queue = SendQueue()
    for number in range(IN_FLIGHT_MAX + 1):
        queue.offer(fragments(number))
    for _ in range(IN_FLIGHT_MAX):
        await queue.take()
        queue.sent(1)
    waiting = asyncio.ensure_future(queue.take())
    await asyncio.sleep(0)
    await asyncio.sleep(0)
    assert not waiting.done()
    queue.acknowledge(1)
    assert await asyncio.wait_for(waiting, DEADLINE_S) == fragments(IN_FLIGHT_MAX)


async def test_excess_acknowledgements_do_not_widen_the_window() -> None:
    queue = SendQueue()
    queue.acknowledge(10_000)
    for number in range(IN_FLIGHT_MAX + 1):
        queue.offer(fragments(number))
    for _ in range(IN_FLIGHT_MAX):
        await queue.take()
        queue.sent(1)
    waiting = asyncio.ensure_future(queue.take())
    await asyncio.sleep(0)
    await asyncio.sleep(0)
    assert not waiting.done()
    waiting.cancel()
    await asyncio.gather(waiting, return_exceptions=True)
