"""Retries a read-modify-write of the store when another writer was faster."""

from __future__ import annotations

import asyncio
import errno
import random
from collections.abc import Awaitable, Callable
from typing import TypeVar

from cluster.errors import QuireError, StoreRefusal
from cluster.message import Message

T = TypeVar("T")

TRIES = 8
SHARED_TRIES, SHARED_PAUSE_S = 50, 0.05  # for files that all nodes write, such as user.cfg and the IPAM
CONTENDED = Message("Others keep changing the configuration. Try again.")


def is_stale(error: QuireError) -> bool:
    return isinstance(error, StoreRefusal) and error.errno == errno.ESTALE


async def read_modify_write(
    attempt: Callable[[], Awaitable[T]],
    exhausted: QuireError | None = None,
    tries: int = TRIES,
    pause_max_s: float = 0.0,
    is_conflict: Callable[[QuireError], bool] = is_stale,
) -> T:
    """`attempt` reads the store, and writes on the condition that the files are unchanged.

    If every try conflicts, raises `exhausted` or else the last conflict."""
    for _ in range(tries):
        try:
            return await attempt()
        except QuireError as error:
            if not is_conflict(error):
                raise
            conflict = error
        if pause_max_s:
            await asyncio.sleep(random.uniform(0, pause_max_s))
    raise exhausted or conflict
