"""Waiting with a deadline loses no cancellation, however close to the end of the work it comes."""

from __future__ import annotations

import asyncio
import subprocess
import sys
from pathlib import Path

import pytest

from cluster.deadline import within
from cluster.errors import NotFound


async def test_the_result_comes_back_and_work_that_is_late_is_cancelled() -> None:
    assert await within(asyncio.sleep(0, "done"), 30) == "done"
    never = asyncio.get_running_loop().create_future()
    with pytest.raises(TimeoutError):
        await within(never, 0.001)
    assert never.cancelled()


@pytest.mark.parametrize("fails", [False, True])
@pytest.mark.parametrize("turns", [0, 1])
async def test_who_is_cancelled_as_the_work_ends_is_cancelled(turns: int, fails: bool) -> None:
    work = asyncio.get_running_loop().create_future()
    waiting = asyncio.create_task(within(work, 30))
    await asyncio.sleep(0)
    work.set_exception(NotFound("It is gone.")) if fails else work.set_result("done")
    for _ in range(turns):
        await asyncio.sleep(0)
    accepted = waiting.cancel()
    assert accepted or (turns and sys.version_info >= (3, 12))  # there, it has returned one turn sooner
    await asyncio.wait([waiting])
    work.exception()  # or asyncio reports it
    assert waiting.cancelled() == accepted


async def test_who_clears_up_after_a_cancellation_gets_results_and_timeouts_as_anybody() -> None:
    async def clearing_up() -> str:
        try:
            await asyncio.Event().wait()
        except asyncio.CancelledError:
            with pytest.raises(TimeoutError):
                await within(asyncio.Event().wait(), 0.001)
        return await within(asyncio.sleep(0, "done"), 30)

    task = asyncio.create_task(clearing_up())
    await asyncio.sleep(0)
    task.cancel()
    assert await task == "done"


LIMIT_DURING_CLEANUP = """
import asyncio
from cluster.deadline import time_limit

async def clean_up(cancelled_again):
    try:
        await asyncio.Event().wait()
    except asyncio.CancelledError:
        async with time_limit(0):
            if cancelled_again:
                asyncio.get_running_loop().call_soon(asyncio.current_task().cancel)
            await asyncio.Event().wait()

async def main():
    for cancelled_again in (False, True):
        task = asyncio.create_task(clean_up(cancelled_again))
        await asyncio.sleep(0)
        task.cancel()
        print(type((await asyncio.gather(task, return_exceptions=True))[0]).__name__)

asyncio.run(main())
"""


@pytest.mark.parametrize("python", [sys.executable, "/usr/bin/python3"], ids=["venv", "system"])
def test_a_time_limit_during_cleanup_raises_a_timeout_and_keeps_a_second_cancellation(python: str) -> None:
    """The package runs on the system's Python, which is 3.11.2 on Debian 12."""
    root = Path(__file__).parent.parent
    output = subprocess.check_output([python, "-B", "-S", "-c", LIMIT_DURING_CLEANUP], cwd=root, text=True)
    assert output.split() == ["TimeoutError", "CancelledError"]
