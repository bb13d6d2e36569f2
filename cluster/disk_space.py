"""Whether a file system is full: out of blocks, or out of inodes."""

from __future__ import annotations

import errno
import os
import tempfile
from pathlib import Path

from cluster.message import Message

INODES_MIN = 8


def lacks_inodes(folder: Path | str) -> bool:
    """File systems that allocate inodes on demand report a total of 0."""
    try:
        stats = os.statvfs(folder)
    except OSError:
        return False
    return stats.f_files > 0 and stats.f_favail < INODES_MIN


def disk_fault(error: BaseException) -> str:
    """The cause of an otherwise unexpected error, if the disk has refused a write. Any write may meet that."""
    if isinstance(error, OSError) and error.errno in (errno.ENOSPC, errno.EDQUOT, errno.EROFS):
        return Message("The disk cannot be written: {reason}.", reason=os.strerror(error.errno))
    return ""


def is_full(folder: Path | str, needed_bytes: int) -> bool:
    """Whether this process cannot create a file of that size in `folder`. Other faults do not count. Blocking."""
    if lacks_inodes(folder):
        return True
    try:
        stats = os.statvfs(folder)
        if stats.f_bavail * stats.f_frsize < needed_bytes:
            # statvfs does not report how much of the space that is reserved for root is left.
            with tempfile.TemporaryFile(dir=folder) as file:
                os.posix_fallocate(file.fileno(), 0, needed_bytes)
    except OSError as error:
        return error.errno == errno.ENOSPC
    return False
