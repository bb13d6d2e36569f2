"""Detects that a service must stop: on SIGTERM or SIGINT, or when one of its tasks ends."""

from __future__ import annotations

import asyncio
import signal
from collections.abc import Coroutine
from typing import Any


def stop_requested() -> asyncio.Event:
    """Set by the first signal. Further signals are ignored, because the shutdown has its own deadlines."""
    event = asyncio.Event()
    loop = asyncio.get_running_loop()
    for number in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(number, event.set)
    return event


async def race(*coroutines: Coroutine[Any, Any, Any]) -> int:
    """Run until one finishes, and cancel the others. Returns its index, or raises its exception."""
    tasks = [asyncio.ensure_future(coroutine) for coroutine in coroutines]
    try:
        await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        first = next(index for index, task in enumerate(tasks) if task.done())
        tasks[first].result()
        return first
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
