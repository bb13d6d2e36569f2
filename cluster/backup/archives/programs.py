"""Runs external programs for backups, and checks the free space that they leave."""

from __future__ import annotations

import contextlib
import os
import subprocess
import tempfile
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from cluster.errors import TaskFailed

Progress = Callable[[float], None]
RESERVE_BYTES, RESERVE_SHARE = 1 << 30, 0.05
PACKAGES = {"qemu-img": "qemu-utils", "qemu-io": "qemu-utils", "qemu-storage-daemon": "qemu-system-common"}


@contextlib.contextmanager
def running(command: Sequence[str], *, is_needed_whole: bool = True, **streams: Any) -> Iterator[Any]:
    """Yields the process, which has exited afterwards. Raises TaskFailed with the end of its error output."""
    with tempfile.TemporaryFile() as trouble:
        try:
            process = subprocess.Popen(command, **{"stdin": subprocess.DEVNULL, "stderr": trouble, **streams})
        except FileNotFoundError:
            package = PACKAGES.get(command[0], command[0])
            raise TaskFailed(f"{command[0]} is not installed on this node. Install the package {package}.") from None
        with process:
            try:
                yield process
            except BaseException:
                process.kill()
                raise
            if not is_needed_whole:
                process.kill()
        if process.returncode and is_needed_whole:
            trouble.seek(max(trouble.seek(0, os.SEEK_END) - 2000, 0))
            lines = trouble.read().decode(errors="replace").strip().splitlines()
            raise TaskFailed(" ".join(lines[-3:]) or f"{command[0]} failed.")


def output(*command: str, given: bytes = b"", **more: Any) -> bytes:
    with running(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, **more) as process:
        return bytes(process.communicate(given)[0])


def has_room(folder: str) -> bool:
    """Keeps a reserve, because guests may have disks on the same file system."""
    found = os.statvfs(folder)
    reserve = min(RESERVE_BYTES, found.f_blocks * found.f_frsize * RESERVE_SHARE)
    return found.f_bavail * found.f_frsize >= reserve
