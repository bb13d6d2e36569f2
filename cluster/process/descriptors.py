"""Descriptors for files in memory and for processes.

Portable builds of Python, such as conda's, lack these calls in `os` and `signal`, so they go to the C library.
"""

from __future__ import annotations

import ctypes
import os

_MFD_CLOEXEC = 1
_libc = ctypes.CDLL(None, use_errno=True)


def memory_file(name: str) -> int:
    return _checked(_libc.memfd_create(name.encode(), _MFD_CLOEXEC))


def open_process(pid: int) -> int:
    """Unlike the ID, the descriptor never comes to mean another process. It is readable once the process has ended."""
    return _checked(_libc.pidfd_open(pid, 0))


def signal_process(descriptor: int, signal: int) -> None:
    _checked(_libc.pidfd_send_signal(descriptor, signal, None, 0))


def _checked(result: int) -> int:
    if result < 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))
    return result
