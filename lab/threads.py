"""Observes and stops single threads of a process, to force the outcome of a race."""

from __future__ import annotations

import contextlib
import ctypes
import os
from collections.abc import Iterator
from pathlib import Path

PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT = 17, 0x4206, 0x4207
SENDMSG = "46"  # on x86-64


def waits_to_send(pid: int) -> bool:
    """Whether a thread is blocked on a full socket."""
    return any(call.split()[0] == SENDMSG for _, call in _read_all(pid, "syscall"))


@contextlib.contextmanager
def stopped(pid: int, *names: str) -> Iterator[None]:
    """Stops the one thread that has any of these names. The others keep running."""
    (thread,) = (each for each, name in _read_all(pid, "comm") if name in names)
    _ptrace(PTRACE_SEIZE, thread)
    _ptrace(PTRACE_INTERRUPT, thread)
    os.waitpid(thread, 0)
    try:
        yield
    finally:
        _ptrace(PTRACE_DETACH, thread)


def _read_all(pid: int, file: str) -> Iterator[tuple[int, str]]:
    for folder in Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the thread has ended
            yield int(folder.name), (folder / file).read_text().strip()


def _ptrace(request: int, thread: int) -> None:
    if ctypes.CDLL(None, use_errno=True).ptrace(request, thread, None, None):
        raise OSError(ctypes.get_errno(), f"Cannot trace thread {thread}")
