"""The file systems that `/etc/fstab` mounts at boot, and whether the one that holds a path is missing."""

from __future__ import annotations

import os
import re
from dataclasses import dataclass
from pathlib import Path, PurePosixPath

from cluster.process.base import SYSTEM_ENVIRONMENT
from cluster.process.pool import ProcessPool

FSTAB, MOUNTINFO = Path("/etc/fstab"), Path("/proc/self/mountinfo")
UNITS = Path("/etc/systemd/system")
ANSWER_S = 2.0


@dataclass(frozen=True, slots=True)
class Entry:
    mount_point: str
    options: frozenset[str]


def parse(text: str) -> list[Entry]:
    """Without the root file system, swap, and entries that are only mounted on request."""
    found = []
    for fields in map(str.split, text.splitlines()):
        if len(fields) < 3 or fields[0].startswith("#") or not fields[1].startswith("/") or fields[2] == "swap":
            continue
        options = frozenset(fields[3].split(",") if len(fields) > 3 else ())
        entry = Entry(str(PurePosixPath(_unescaped(fields[1]))), options)
        if entry.mount_point != "/" and "noauto" not in options:
            found.append(entry)
    return found


def entries() -> list[Entry]:
    try:
        return parse(FSTAB.read_text(errors="surrogateescape"))
    except OSError:
        return []


def mounts_itself(mount_point: str) -> bool:
    """Whether the host is configured to mount something there, in fstab or with a mount unit."""
    return any(each.mount_point == mount_point for each in entries()) or unit_file(mount_point).exists()


def unit_file(mount_point: str) -> Path:
    return UNITS / f"{escape_path(mount_point)}.mount"


def escape_path(path: str) -> str:
    """As `systemd-escape --path`, for a normalized path below the root."""
    name = "".join(
        "-" if char == "/" else char if char.isascii() and (char.isalnum() or char in ":_.") else f"\\x{ord(char):02x}"
        for char in map(chr, os.fsencode(path.strip("/")))
    )
    return f"\\x2e{name[1:]}" if name.startswith(".") else name


def mount_points() -> set[str]:
    """Those that are mounted now. Reading the kernel's list never blocks on a file server."""
    return {
        _unescaped(line.split(" ")[4]) for line in MOUNTINFO.read_text(errors="surrogateescape").split("\n") if line
    }


def nfs_devices() -> set[int]:
    """The `st_dev` of each mounted NFS share."""
    found = re.findall(r"^\S+ \S+ (\d+):(\d+) .* - nfs4? ", MOUNTINFO.read_text(errors="surrogateescape"), re.MULTILINE)
    return {os.makedev(int(major), int(minor)) for major, minor in found}


def holds(mount_point: str, path: str) -> bool:
    return PurePosixPath(path).is_relative_to(mount_point)


async def missing_mount(path: str, processes: ProcessPool) -> str:
    """The mount point at or above `path` that fstab lists and that is not mounted, or "". Raises Unavailable."""
    for entry in entries():
        if holds(entry.mount_point, path) and entry.mount_point not in mount_points():
            # The kernel lists a mount point that is a symbolic link under the link's target.
            ran = await processes.run(
                "mountpoint", "-q", entry.mount_point, timeout_s=ANSWER_S, environment=SYSTEM_ENVIRONMENT
            )
            if ran.status:
                return entry.mount_point
    return ""


def _unescaped(field: str) -> str:
    return re.sub(r"\\([0-7]{3})", lambda match: chr(int(match[1], 8)), field)
