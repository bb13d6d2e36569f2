"""Makes images from Proxmox VE usable. Its QEMU runs as root, so only root can enter their folders, and its base
images are immutable and readable by everyone.

Failures are ignored, because a file system may be read-only or lack these attributes. The operation that needs the
image then reports its own error.
"""

from __future__ import annotations

import contextlib
import fcntl
import stat
import struct
from pathlib import Path

_GET_FLAGS, _SET_FLAGS, _IMMUTABLE = 0x80086601, 0x40086602, 0x10  # linux/fs.h


def let_qemu_enter(folder: Path) -> None:
    """Every account can then enter the folder, so its files are closed to other users first."""
    with contextlib.suppress(OSError):
        if (mode := folder.stat().st_mode) & stat.S_IXOTH:
            return
        for each in folder.iterdir():
            if stat.S_ISREG(file_mode := each.lstat().st_mode) and file_mode & stat.S_IRWXO:
                make_mutable(each)
                each.chmod(stat.S_IMODE(file_mode) & ~stat.S_IRWXO)
        folder.chmod(stat.S_IMODE(mode) | stat.S_IXGRP | stat.S_IXOTH)


def make_mutable(image: Path) -> None:
    with contextlib.suppress(OSError), image.open("rb") as file:
        (flags,) = struct.unpack("I", fcntl.ioctl(file, _GET_FLAGS, bytes(4)))
        if flags & _IMMUTABLE:
            fcntl.ioctl(file, _SET_FLAGS, struct.pack("I", flags & ~_IMMUTABLE))
