"""Detects lost directory entries. ext4 skips a damaged block of a directory, and reports it only in the kernel log."""

from __future__ import annotations

import os
from collections.abc import Callable
from typing import TypeVar

from cluster.backup.restore_vm.guest.system import number_of, write

T = TypeVar("T")
RECORD_BYTES_MAX = 8192


def log_every_error(device: str) -> None:
    """Turns off the rate limit of a mounted ext4. The console is slow, so it gets only fatal errors from now on."""
    name = os.path.basename(os.readlink(f"/sys/dev/block/{number_of(device)}"))
    write(f"/sys/fs/ext4/{name}/err_ratelimit_interval_ms", "0")
    write("/proc/sys/kernel/printk", "2")


def checked(listing: Callable[[], T]) -> tuple[T, bool]:
    """Returns the result, and whether ext4 logged an error meanwhile."""
    log = os.open("/dev/kmsg", os.O_RDONLY | os.O_NONBLOCK)
    try:
        os.lseek(log, 0, os.SEEK_END)
        return listing(), _has_error(log)
    finally:
        os.close(log)


def _has_error(log: int) -> bool:
    try:
        while b"EXT4-fs error" not in os.read(log, RECORD_BYTES_MAX):
            pass
    except BlockingIOError:
        return False
    except BrokenPipeError:  # the log has overflowed
        pass
    return True
