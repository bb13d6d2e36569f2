"""Checks the free space that a backup leaves."""

import os

from cluster.message import Message

RESERVE_BYTES, RESERVE_SHARE = 1 << 30, 0.05
NO_ROOM = Message("This node does not have enough free space for a temporary copy.")


def has_room(folder: str) -> bool:
    """Keeps a reserve, because guests may have disks on the same file system."""
    found = os.statvfs(folder)
    reserve = min(RESERVE_BYTES, found.f_blocks * found.f_frsize * RESERVE_SHARE)
    return found.f_bavail * found.f_frsize >= reserve
