"""Remembers which mount holds a directory storage, so that the directory below that mount is never used instead.

This covers what fstab does not list: mount units, ZFS datasets, manual mounts, and paths with symbolic links.
"""

from __future__ import annotations

import contextlib
import hashlib
import logging
import os
from pathlib import Path

from cluster.errors import Unavailable
from cluster.message import Message
from cluster.process.pool import ProcessPool
from cluster.storage import fstab, mount_table
from cluster.storage.measuring import ANSWER_S, Measured
from cluster.storage.usage import Usage

log = logging.getLogger(__name__)


class OnKnownMount:
    """`folder` has a file with the mount point of each storage. Setting `is_mountpoint` resets it."""

    def __init__(self, measured: Measured, folder: Path) -> None:
        self._measured, self._storage, self._processes = measured, measured.storage, ProcessPool()
        self._file = folder / hashlib.sha256(f"{self._storage.name}:{self._storage.path}".encode()).hexdigest()
        self._known, self._resolved = "/", ""
        with contextlib.suppress(OSError):
            self._known = os.fsdecode(self._file.read_bytes()) or "/"

    async def usage(self) -> Usage:
        self._remember("/" if "is_mountpoint" in self._storage.properties else await self._checked_mount_point())
        return await self._measured.usage()

    async def close(self) -> None:
        await self._processes.close()
        await self._measured.close()

    async def _checked_mount_point(self) -> str:
        if not self._resolved:
            ran = await self._processes.run("realpath", "-m", "--", self._storage.path, timeout_s=ANSWER_S)
            self._resolved = os.fsdecode(ran.output).rstrip() or self._storage.path
        mount = mount_table.holding(self._resolved)
        if mount.place != self._known and fstab.holds(mount.place, self._known) and mount.type != "autofs":
            self._resolved = ""
            raise Unavailable(
                Message(
                    "{place} is no longer mounted. Mount it, or set is_mountpoint to no if the data has moved.",
                    place=self._known,
                )
            )
        return mount.place

    def _remember(self, place: str) -> None:
        if place != self._known:
            self._known = place
            try:
                self._file.parent.mkdir(mode=0o700, exist_ok=True)
                self._file.touch(mode=0o600)
                self._file.write_bytes(os.fsencode(place))
            except OSError as error:
                log.warning("Cannot record the mount point of storage %s: %s", self._storage.name, error.strerror)
