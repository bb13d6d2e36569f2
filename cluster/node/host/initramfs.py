"""Rebuilds the initramfs, which has its own copy of some files in /etc, such as udev's rules."""

from __future__ import annotations

import asyncio
import contextlib
import sys
from collections.abc import Collection
from pathlib import Path

from cluster.errors import Unavailable
from cluster.node.host import apt
from cluster.process import aio
from cluster.process.base import SYSTEM_ENVIRONMENT

BOOT, BOOT_S = Path("/boot"), 3600.0
BOOTED = ("systemctl", "is-system-running", "--wait")
COMMAND = ("nice", "update-initramfs", "-u")  # older kernels keep theirs, as a fallback
# dpkg runs the same program, and two runs would write to one file. The lock survives the exec.
_WITH_LOCK = """
import fcntl, os, sys
os.set_inheritable(lock := os.open(sys.argv[1], os.O_RDWR | os.O_CREAT, 0o640), True)
fcntl.lockf(lock, fcntl.LOCK_EX)
os.execvp(sys.argv[2], sys.argv[2:])
"""


async def include(files: Collection[Path]) -> bool:
    """Rebuilds it if one of the files is newer, and returns whether it did. Raises Unavailable.

    Waits for the end of the boot and for apt, so call it in the background."""
    if not await asyncio.to_thread(_is_outdated, files):
        return False
    with contextlib.suppress(Unavailable):  # a first-boot script may install packages, and would find apt locked
        await aio.run(*BOOTED, timeout_s=BOOT_S, environment=SYSTEM_ENVIRONMENT)
    locked = (sys.executable, "-I", "-S", "-c", _WITH_LOCK, str(apt.LOCKS[0]))
    ran = await aio.run(*locked, *COMMAND, timeout_s=apt.JOB_S, environment=SYSTEM_ENVIRONMENT)
    ran.check("update-initramfs")
    if await asyncio.to_thread(_is_outdated, files):
        raise Unavailable("update-initramfs changed nothing. It may be disabled, or /boot may be read-only.")
    return True


def _is_outdated(files: Collection[Path]) -> bool:
    built = [each.stat().st_mtime for each in BOOT.glob("initrd.img-*") if each.is_file()]
    return bool(built) and any(each.stat().st_mtime > max(built) for each in files)
