"""Reads from LXC's log how a container's init process has ended. LXC keeps its exit status nowhere else."""

from __future__ import annotations

import os
import re
import signal
from pathlib import Path

TAIL_BYTES = 32 << 10
_ENDED = re.compile(rb"Child <[0-9]+> ended on (error|signal) [^(\n]*\(([0-9]+)\)")
_SHUTDOWN = (signal.SIGINT, signal.SIGHUP)  # how the kernel reports reboot(2) in a PID namespace


def has_crashed(log: Path) -> bool:
    """False if the log does not say, as for a container that an earlier release started."""
    try:
        with log.open("rb") as file:
            file.seek(max(file.seek(0, os.SEEK_END) - TAIL_BYTES, 0))
            endings = _ENDED.findall(file.read(TAIL_BYTES))
    except OSError:
        return False
    return any(how == b"error" or int(number) not in _SHUTDOWN for how, number in endings[-1:])
