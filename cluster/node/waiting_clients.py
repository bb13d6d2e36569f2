"""Marks the asyncio tasks that a client is waiting for. Tasks that they start, such as a backup, are not marked."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Iterator
from contextvars import ContextVar

_answering: ContextVar[object] = ContextVar("answering", default=None)


@contextlib.contextmanager
def client_waiting() -> Iterator[None]:
    token = _answering.set(asyncio.current_task())
    try:
        yield
    finally:
        _answering.reset(token)


def is_client_waiting() -> bool:
    return _answering.get() is asyncio.current_task()
