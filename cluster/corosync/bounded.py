"""Waits for a library call no longer than one is willing to: corosync's libraries themselves wait without end.

Calls run in a lasting thread, since starting one stops the event loop until it runs; a call that finds it busy gets
another. When corosync does not answer (it is stopped, or busy beyond reason) the thread is left behind and the caller
hears `Unanswered`; a few such threads are the bound, then further calls fail at once.
What is asked again and again fails earlier, so that it cannot keep out what is asked once; closing is never refused.
"""

from __future__ import annotations

import asyncio
import contextlib
import threading
import weakref
from collections.abc import Callable
from queue import SimpleQueue
from typing import TypeVar

from cluster.deadline import within
from cluster.errors import Unavailable

T = TypeVar("T")
STUCK_MAX = 8
STUCK_MAX_FOR_POLLS = 2
IDLE_MAX = 2  # votes and links are asked for side by side


class Unanswered(Unavailable):
    """A call timed out: corosync may well be running."""


class _Asker:
    """A thread that makes the calls it is given, until it is given None or forgotten."""

    def __init__(self) -> None:
        self.calls: SimpleQueue[Callable[[], None] | None] = SimpleQueue()
        self.thread = threading.Thread(target=_make_calls, args=(self.calls,), name="corosync: asking", daemon=True)
        self.thread.start()
        weakref.finalize(self, self.calls.put, None)


def _make_calls(calls: SimpleQueue[Callable[[], None] | None]) -> None:
    while (call := calls.get()) is not None:
        call()
        del call  # with what it holds, a connection perhaps


class _Idle(threading.local):
    """Each caller has its own: a thread is in the namespaces of the one that started it."""

    def __init__(self) -> None:
        self.askers: list[_Asker] = []


_stuck: set[threading.Thread] = set()
_idle = _Idle()


async def bounded(
    call: Callable[[], T],
    timeout_s: float,
    what: str,
    discard: Callable[[T], None] | None = None,
    stuck_max: int | None = STUCK_MAX,
) -> T:
    """The result of `call`, which runs in a thread. Raises what it raises, or Unanswered naming `what` in time.

    A result that comes after the caller gave up goes to `discard`, in a thread too: a connection must be closed.
    `stuck_max`: with so many calls left behind this one is not begun; None: begun in any case.
    """
    _stuck.intersection_update([thread for thread in _stuck if thread.is_alive()])
    if stuck_max is not None and len(_stuck) >= stuck_max:
        raise Unanswered(f"{what}: {len(_stuck)} earlier requests to corosync timed out and are still pending")
    loop = asyncio.get_running_loop()
    outcome: asyncio.Future[T] = loop.create_future()

    def unwanted(result: T) -> None:
        if discard is not None:
            threading.Thread(target=discard, args=(result,), daemon=True).start()

    def succeed(result: T) -> None:
        if outcome.done():
            unwanted(result)
        else:
            outcome.set_result(result)

    def fail(error: BaseException) -> None:
        if not outcome.done():
            outcome.set_exception(error)

    def run() -> None:
        # A closed loop raises RuntimeError: then nobody waits any more.
        with contextlib.suppress(RuntimeError):
            try:
                result = call()
            except BaseException as error:
                loop.call_soon_threadsafe(fail, error)
            else:
                loop.call_soon_threadsafe(succeed, result)

    asker = _idle.askers.pop() if _idle.askers else _Asker()
    asker.calls.put(run)
    try:
        return await within(outcome, timeout_s)
    except TimeoutError:
        _stuck.add(asker.thread)
        raise Unanswered(f"{what}: corosync did not answer within {timeout_s:g} s") from None
    except asyncio.CancelledError:
        if outcome.done() and not outcome.cancelled() and outcome.exception() is None:
            unwanted(outcome.result())
        raise
    finally:
        if outcome.done() and not outcome.cancelled() and len(_idle.askers) < IDLE_MAX:
            _idle.askers.append(asker)
        else:
            asker.calls.put(None)
