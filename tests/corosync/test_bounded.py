"""Calls that wait without end, made to end in time."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Iterator
from queue import SimpleQueue

import pytest

from cluster.corosync import bounded as module
from cluster.corosync.bounded import STUCK_MAX, STUCK_MAX_FOR_POLLS, bounded
from cluster.errors import CorosyncError, Unavailable


@pytest.fixture
def release() -> Iterator[threading.Event]:
    event = threading.Event()
    yield event
    event.set()
    for thread in list(module._stuck):
        thread.join(5)
    module._stuck.clear()


async def test_the_result_and_the_error_of_a_call_come_back() -> None:
    def refused() -> None:
        raise CorosyncError("cpg_join", "CS_ERR_EXIST")

    assert await bounded(lambda: 7, 5, "counting") == 7
    with pytest.raises(CorosyncError, match="CS_ERR_EXIST"):
        await bounded(refused, 5, "joining")


async def test_one_call_after_the_other_has_the_same_thread() -> None:
    assert len({await bounded(threading.current_thread, 5, "asking") for _ in range(20)}) == 1


def test_each_caller_has_its_own_thread_which_ends_with_it() -> None:
    """A thread is in the namespaces of the one that started it."""
    asked: list[threading.Thread] = []
    for _ in range(2):
        caller = threading.Thread(target=lambda: asked.append(asyncio.run(bounded(threading.current_thread, 5, "it"))))
        caller.start()
        caller.join(20)
    assert asked[0] is not asked[1]
    asked[0].join(20)
    assert not asked[0].is_alive()


async def test_a_call_does_not_wait_behind_one_that_takes_long(release: threading.Event) -> None:
    slow = asyncio.create_task(bounded(release.wait, 20, "joining"))
    await asyncio.sleep(0)
    assert await bounded(lambda: 7, 10, "counting") == 7
    release.set()
    assert await slow


async def test_the_thread_of_a_call_that_was_cancelled_is_given_no_other(release: threading.Event) -> None:
    slow = asyncio.create_task(bounded(release.wait, 20, "joining"))
    await asyncio.sleep(0)
    slow.cancel()
    await asyncio.wait([slow])
    assert await bounded(lambda: 7, 10, "counting") == 7


async def test_a_call_that_does_not_end_is_left_behind_with_a_sentence(release: threading.Event) -> None:
    with pytest.raises(Unavailable, match=r"^joining: corosync did not answer within 0\.05 s$"):
        await bounded(release.wait, 0.05, "joining")
    assert await bounded(lambda: "still at work", 5, "asking") == "still at work"


async def test_a_few_calls_left_behind_are_enough(release: threading.Event) -> None:
    for _ in range(STUCK_MAX):
        with pytest.raises(Unavailable):
            await bounded(release.wait, 0.01, "joining")
    with pytest.raises(Unavailable, match="still pending"):
        await bounded(lambda: 7, 5, "counting")
    release.set()
    for thread in list(module._stuck):
        await asyncio.to_thread(thread.join, 5)
    assert await bounded(lambda: 7, 5, "counting") == 7


async def test_what_is_asked_again_and_again_does_not_keep_out_what_is_asked_once(release: threading.Event) -> None:
    for _ in range(STUCK_MAX):
        with pytest.raises(Unavailable):
            await bounded(release.wait, 0.01, "asking for the status", stuck_max=STUCK_MAX_FOR_POLLS)
    assert len(module._stuck) == STUCK_MAX_FOR_POLLS
    assert await bounded(lambda: "joined", 5, "joining") == "joined"


async def test_closing_is_not_refused(release: threading.Event) -> None:
    for _ in range(STUCK_MAX):
        with pytest.raises(Unavailable):
            await bounded(release.wait, 0.01, "joining")
    assert await bounded(lambda: "closed", 5, "closing", stuck_max=None) == "closed"


async def test_what_a_late_call_returns_is_discarded(release: threading.Event) -> None:
    discarded, done = [], threading.Event()

    def connect() -> str:
        release.wait(10)
        return "connection"

    def discard(connection: str) -> None:
        discarded.append(connection)
        done.set()

    with pytest.raises(Unavailable):
        await bounded(connect, 0.02, "connecting", discard)
    release.set()
    assert await asyncio.to_thread(done.wait, 5)
    assert discarded == ["connection"]


async def test_a_caller_that_is_cancelled_as_the_answer_comes_is_cancelled_and_the_answer_discarded(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    loop, discarded = asyncio.get_running_loop(), SimpleQueue()
    hand_over = loop.call_soon_threadsafe

    def answer_and_cancel(answer, result) -> None:
        hand_over(lambda: (answer(result), asking.cancel()))

    monkeypatch.setattr(loop, "call_soon_threadsafe", answer_and_cancel)
    asking = asyncio.create_task(bounded(lambda: "a connection", 30, "connecting", discarded.put))
    await asyncio.wait([asking])
    monkeypatch.undo()
    assert asking.cancelled() and discarded.get(timeout=30) == "a connection"
