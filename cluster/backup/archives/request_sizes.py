"""Keeps a backup's requests short on local disks, where a running guest's writes queue behind them.

qemu-img issues eight requests of 2 MiB at a time. Network storage keeps those, to hide its latency.
"""

from __future__ import annotations

import os
import stat
from collections.abc import Mapping
from pathlib import Path
from typing import Any

REQUEST_BYTES = 256 << 10
LOCAL_WORKERS, WORKERS, WORKERS_MAX = 3, 8, 16  # the last two are qemu-img's


def is_local(path: str | Path) -> bool:
    """Network file systems have no device number of their own."""
    try:
        status = os.stat(path)
    except OSError:  # an RBD image, or a file that only QEMU still has open
        return False
    return stat.S_ISBLK(status.st_mode) or os.major(status.st_dev) != 0


def split(node: Mapping[str, Any]) -> dict[str, Any]:
    """Of QEMU's filters, only blkdebug limits the size of requests. Without rules it does nothing else."""
    return {"driver": "blkdebug", "max-transfer": REQUEST_BYTES, "image": node}
