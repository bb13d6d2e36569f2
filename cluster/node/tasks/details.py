"""Attaches a cause, a target or a warning to the tasks that a block of code starts, however deep in its calls.

with because(Message("Backup job {job}", job=job.name)):
    upid = backups.start(values, user)
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from contextvars import ContextVar
from dataclasses import dataclass

from cluster.message import clipped

CAUSE_CHARACTERS_MAX = 200


@dataclass(slots=True)
class Details:
    cause: str = ""
    target: str = ""
    warning: str = ""


_current: ContextVar[Details] = ContextVar("task details")


def current() -> Details:
    return _current.get(Details())


@contextlib.contextmanager
def because(cause: str = "", *, target: str = "", warning: str = "") -> Iterator[None]:
    """An empty cause or warning keeps that of an enclosing block.

    A task passes its cause on to the tasks that it starts. Users with only Sys.Audit see the cause, so it refers to
    guests by ID."""
    outer = current()
    details = Details(clipped(cause, CAUSE_CHARACTERS_MAX) or outer.cause, target, warning or outer.warning)
    token = _current.set(details)
    try:
        yield
    finally:
        # Timers and background work that began in the block have a copy of the context, and outlive the cause.
        details.cause = details.target = details.warning = ""
        with contextlib.suppress(ValueError):  # the garbage collector closes a coroutine in another context
            _current.reset(token)
