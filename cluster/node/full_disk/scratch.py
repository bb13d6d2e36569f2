"""Gives corosync, libvirt, LXC and temporary files room in RAM while the disk is full.

corosync exits if it cannot store a ring ID, and libvirt starts no VM without writing a few files. A reserve on the disk
would go to whichever program is filling it.
"""

from __future__ import annotations

import asyncio
import logging
import os
import tempfile
from itertools import chain
from pathlib import Path

from cluster.disk_space import is_full
from cluster.errors import QuireError
from cluster.node.lifecycle import NodeService
from cluster.node.options import Options
from cluster.storage import memory_folder
from cluster.storage.memory_folder import FULL_BYTES, ROOM_BYTES

CHECK_EVERY_S, RETRY_S = 1.0, 30.0
# The directories of one program return to the disk together. Parents come first.
COROSYNC = (Path("/var/lib/corosync"),)
LIBVIRT = (
    Path("/var/lib/libvirt/qemu"),
    Path("/var/lib/libvirt/qemu/channel/target"),
    Path("/var/log/libvirt/qemu"),
    Path("/var/cache/libvirt/qemu/capabilities"),
    Path("/etc/apparmor.d/libvirt"),
)
LXC_PROFILES = Path("/var/cache/lxc/apparmor")  # has a directory for each kernel

log = logging.getLogger(__name__)


class ScratchSpace(NodeService):
    def __init__(self, options: Options) -> None:
        self._state, self._temporary = options.state_dir, options.runtime_dir / "tmp"
        self._has_host = options.engine == "corosync"
        self._usual_tmpdir = os.environ.get("TMPDIR")
        self._may_be_in_memory = True  # an earlier daemon may have moved directories

    async def startup(self) -> None:
        """Before corosync starts."""
        if self._has_host:
            await self._check()

    async def watch(self) -> None:
        while self._has_host:
            await asyncio.sleep(CHECK_EVERY_S)
            if not await self._check():
                await asyncio.sleep(RETRY_S)

    async def _check(self) -> bool:
        try:
            await asyncio.to_thread(self._follow_disk)
        except (OSError, QuireError) as error:
            log.warning("A directory could not be moved between the disk and RAM: %s", error)
            return False
        return True

    def _follow_disk(self) -> None:
        if is_full(self._state, FULL_BYTES):
            self._may_be_in_memory = True
            self._move_to_memory()
        elif self._may_be_in_memory and not is_full(self._state, ROOM_BYTES):
            self._move_to_disk()

    def _move_to_memory(self) -> None:
        device = self._state.stat().st_dev
        for folder in chain(*_programs()):
            if folder.is_dir() and folder.stat().st_dev == device:
                log.warning("The disk is full, so %s is kept in RAM.", folder)
                memory_folder.move_to_memory(folder)
        if is_full(self._usual_tmpdir or "/tmp", FULL_BYTES):
            self._temporary.mkdir(mode=0o711, parents=True, exist_ok=True)
            _set_tmpdir(str(self._temporary))

    def _move_to_disk(self) -> None:
        _set_tmpdir(self._usual_tmpdir)
        in_memory = memory_folder.in_memory()
        for program in _programs():
            folders = [each for each in program if each in in_memory]
            if not any(map(memory_folder.is_in_use, folders)):  # by a VM that was started meanwhile
                for folder in reversed(folders):
                    memory_folder.move_to_disk(folder)
                    log.info("%s is on the disk again.", folder)
        self._may_be_in_memory = not in_memory.isdisjoint(chain(*_programs()))


def _programs() -> tuple[tuple[Path, ...], ...]:
    return COROSYNC, LIBVIRT, tuple(LXC_PROFILES.glob("*"))


def _set_tmpdir(folder: str | None) -> None:
    """For this process, and the programs that it starts."""
    if folder == os.environ.get("TMPDIR"):
        return
    if folder is None:
        del os.environ["TMPDIR"]
    else:
        os.environ["TMPDIR"] = folder
    tempfile.tempdir = None
