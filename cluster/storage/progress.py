"""Carries the progress of `qemu-img convert` to a task. The daemon and the worker each set their own listener."""

from __future__ import annotations

import contextlib
import os
import re
import threading
from collections.abc import Callable, Iterator
from contextvars import ContextVar

Listener = Callable[[float], None]

_listener: ContextVar[Listener] = ContextVar("listener", default=lambda share: None)


@contextlib.contextmanager
def listening(listener: Listener) -> Iterator[None]:
    token = _listener.set(listener)
    try:
        yield
    finally:
        _listener.reset(token)


def report(share: float) -> None:
    _listener.get()(share)


@contextlib.contextmanager
def from_output() -> Iterator[int]:
    """Yields the descriptor for the standard output of `qemu-img convert -p`."""
    (readable, writable), listener = os.pipe(), _listener.get()

    def follow() -> None:
        last = 0
        with open(readable, "rb", buffering=0) as pipe:
            while piece := pipe.read(4096):
                percent = max(map(int, re.findall(rb"\(([0-9]{1,2})\.[0-9]+/100%", piece)), default=0)
                if percent > last:
                    listener((last := percent) / 100)

    thread = threading.Thread(target=follow)
    thread.start()
    try:
        yield writable
    finally:
        os.close(writable)
        thread.join()
