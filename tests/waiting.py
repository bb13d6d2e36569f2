"""Waiting for a condition. One generous deadline serves all tests, because only a failing test reaches it."""

import asyncio
import inspect
import time

from demo.visitor import pause_after_s

DEADLINE_S = 150.0
ASYNC_PAUSE_S = 0.01


def wait_until(condition, what="the condition holds", timeout_s=DEADLINE_S):
    """Returns the first true result of `condition()`."""
    __tracebackhide__ = True
    began_s = time.monotonic()
    while not (result := condition()):
        waited_s = time.monotonic() - began_s
        assert waited_s < timeout_s, f"timed out after {timeout_s:g} s ({what})"
        time.sleep(pause_after_s(waited_s))
    return result


async def until(condition, what="the condition holds", timeout_s=DEADLINE_S):
    """Like `wait_until`, on an event loop. `condition` may be a coroutine function."""
    __tracebackhide__ = True
    try:
        async with asyncio.timeout(timeout_s) as deadline:
            while True:
                result = condition()
                if inspect.iscoroutine(result):
                    result = await result
                if result:
                    return result
                await asyncio.sleep(ASYNC_PAUSE_S)
    except TimeoutError:
        assert not deadline.expired(), f"timed out after {timeout_s:g} s ({what})"
        raise


async def until_shown(load_page, words):
    """Returns the first page that contains `words`."""
    __tracebackhide__ = True

    async def page_with_words():
        page = await load_page()
        return words in page and page

    return await until(page_with_words, f"the page shows {words!r}")
