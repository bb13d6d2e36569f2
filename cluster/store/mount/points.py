"""Finds, aborts and unmounts mount points.

This process never accesses a mounted path itself, because a hung FUSE daemon would block it.
"""

from __future__ import annotations

import logging
import os
import re
from dataclasses import dataclass
from pathlib import Path

from cluster.errors import Unavailable
from cluster.process import blocking
from cluster.process.base import TimedOut

CONNECTIONS = Path("/sys/fs/fuse/connections")
STAT_TIMEOUT_S = 5.0
UNMOUNT_TIMEOUT_S = 5.0

log = logging.getLogger(__name__)


@dataclass(frozen=True)
class MountPoint:
    """The topmost mount at a path. `minor` identifies its FUSE connection."""

    kind: str
    minor: int


def mounted_at(path: Path) -> MountPoint | None:
    found = None
    with open("/proc/self/mountinfo", encoding="utf-8", errors="surrogateescape") as mounts:
        for line in mounts:
            before, _, after = line.partition(" - ")
            _, _, device, _, point, *_ = before.split()
            if re.sub(r"\\([0-7]{3})", lambda octal: chr(int(octal[1], 8)), point) == str(path):
                found = MountPoint(after.split()[0], int(device.partition(":")[2]))
    return found


def clear_stale(path: Path) -> None:
    """Remove the mount of a dead or hung daemon. Raises Unavailable if the mount responds."""
    point = mounted_at(path)
    if point is None or not point.kind.startswith("fuse"):
        return
    try:
        responds = blocking.run("stat", str(path), timeout_s=STAT_TIMEOUT_S).status == 0
    except TimedOut:
        responds = False
    if responds:
        raise Unavailable(f"The store cannot be mounted at {path}: another file system in use is there already.")
    abort(point)
    unmount(path)


def abort(point: MountPoint) -> None:
    """Abort the FUSE connection, which fails all pending requests."""
    try:
        (CONNECTIONS / str(point.minor) / "abort").write_text("1")
    except OSError as error:
        log.info("A FUSE connection could not be aborted: %s.", error)


def unmount(path: Path) -> None:
    if mounted_at(path) is None:
        return
    command = ["umount", "-l"] if os.geteuid() == 0 else ["fusermount3", "-u", "-z"]
    try:
        blocking.run(*command, str(path), timeout_s=UNMOUNT_TIMEOUT_S).check(command[0])
    except Unavailable as error:
        log.warning("%s could not be unmounted: %s", path, error.message)
