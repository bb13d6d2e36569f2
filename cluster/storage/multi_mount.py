"""Reads ext4's multi-mount protection (MMP): a block that the host with a writable mount keeps rewriting. Blocking.

The kernel ignores that block for a read-only mount, although such a mount replays the journal. So Quire checks it
before every use of a volume. Reasons: docs/decisions/storage.md.
"""

from __future__ import annotations

import contextlib
import fcntl
import mmap
import os
import struct
import time
from dataclasses import dataclass

from cluster.errors import TaskFailed
from cluster.message import Message
from cluster.storage import mount_table
from cluster.storage.pools.pool import VIEW

UPDATE_S = 2  # the longest interval that has the kernel's shortest check interval
CHECK_MIN_S, CHECK_MAX_S, POLL_S = 5, 300, 0.25
PAGE = 4096
# The superblock's block size as a shift, magic, incompatible features and MMP block
_SUPERBLOCK, _EXT4, _FEATURE = struct.Struct("<1048xI28xH38xI260xQ"), 0xEF53, 0x100
# The MMP block's magic, sequence number, time, host name and check interval
_BLOCK, _MMP = struct.Struct("<IIQ64s32xH"), 0x4D4D50
CLEAN, FSCK = 0xFF4D4D50, 0xE24D4D50
_LOCAL_TYPES = ("btrfs", "ext3", "ext4", "tmpfs", "xfs", "zfs")


@dataclass(frozen=True, slots=True)
class Heartbeat:
    sequence: int
    time_s: int
    host: str
    check_s: int


def heartbeat(image: str) -> Heartbeat | None:
    """None without protection, and for a damaged block, which the kernel refuses to mount."""
    with open(image, "rb", buffering=0) as file:
        with contextlib.suppress(OSError):  # some local file systems lack it
            fcntl.fcntl(file, fcntl.F_SETFL, os.O_DIRECT)
        shift, magic, features, block = _SUPERBLOCK.unpack_from(_read(file.fileno(), 0))
        offset = block << 10 + min(shift, 6)
        if magic != _EXT4 or not features & _FEATURE or offset >= file.seek(0, os.SEEK_END):
            return None
        magic, sequence, time_s, name, check_s = _BLOCK.unpack_from(_read(file.fileno(), offset))
    host = name.partition(b"\0")[0].decode(errors="replace")
    return Heartbeat(sequence, time_s, host, min(max(check_s, CHECK_MIN_S), CHECK_MAX_S)) if magic == _MMP else None


def is_own(image: str, last: Heartbeat) -> bool:
    """Whether this host wrote the heartbeat. Host names need not be unique, so the volume must also be local."""
    if last.host != os.uname().nodename:
        return False
    real = os.path.realpath(image)
    if not os.path.isfile(real):
        return real.startswith(("/dev/zd", "/dev/dm-")) or os.path.basename(image).startswith(VIEW)
    return mount_table.holding(real).type in _LOCAL_TYPES


def check_stopped(image: str, last: Heartbeat) -> None:
    """Watch the heartbeat for as long as the kernel would. Raises TaskFailed if the volume is in use."""
    if last.sequence == FSCK:
        raise TaskFailed(
            Message(
                "{image} is being checked or resized on {host}. If that was interrupted, run 'pct fsck' with --force.",
                image=image,
                host=last.host,
            )
        )
    end_s = time.monotonic() + min(2 * last.check_s + 1, last.check_s + 60)
    while time.monotonic() < end_s:
        time.sleep(POLL_S)
        if (now := heartbeat(image)) is None or now.sequence == CLEAN:
            return
        if now != last:
            raise TaskFailed(
                Message(
                    "{image} is mounted on {host}. Stop the container there, or power that host off.",
                    image=image,
                    host=now.host,
                )
            )


def _read(descriptor: int, offset: int) -> bytes:
    """To the end of the page. Direct I/O needs an aligned buffer and offset."""
    with mmap.mmap(-1, PAGE) as buffer:
        os.preadv(descriptor, [buffer], offset - offset % PAGE)
        return buffer[offset % PAGE :]
