"""How large a storage is and how full, and whether it is there at all: asked of the file system, apart and in time.

The kernel's own list of mounts never hangs and is looked at first: what is not mounted is not the storage, but the
folder below it. The folders that a storage needs are made the first time it is found.
"""

from __future__ import annotations

from cluster.errors import Unavailable
from cluster.formats.sections import Section
from cluster.message import Message
from cluster.process.base import SYSTEM_ENVIRONMENT, Result
from cluster.process.pool import ProcessPool
from cluster.storage import fstab, os_errors
from cluster.storage.definition import Storage
from cluster.storage.mount_table import check_mounted
from cluster.storage.names import folder_of
from cluster.storage.usage import Usage

ANSWER_S = 2.0


class Measured:
    """One storage, looked at again and again by one node."""

    def __init__(self, storage: Storage) -> None:
        self.storage = storage
        self._apart, self._is_ready = ProcessPool(), False

    async def usage(self) -> Usage:
        """Raises Unavailable with the reason."""
        self._demand_mounted()
        path = self.storage.path
        if place := await self._missing_mount():
            self._is_ready = False
            raise Unavailable(Message("{place} is listed in /etc/fstab but is not mounted.", place=place))
        if not self._is_ready and self._may_make("create-base-path"):
            await self._make(path)
        ran = await self._run("stat", "-f", "-c", "%S %b %f %a", "--", f"{path}/.")
        self._demand_mounted()  # else it was the folder below that was looked at
        if ran.status:
            raise Unavailable(os_errors.describe(path, ran.stderr.rpartition(": ")[2] or "Cannot be accessed"))
        if not self._is_ready and self._may_make("create-subdirs"):
            await self._make(*(folder_of(self.storage, content) for content in self.storage.content))
        self._is_ready = True
        block, total, free, available = map(int, ran.output.split())
        return Usage(block * total, block * (total - free), block * available)

    async def _missing_mount(self) -> str:
        """`is_mountpoint` overrides fstab, also when it is switched off."""
        if "is_mountpoint" in self.storage.properties:
            return ""
        return await fstab.missing_mount(self.storage.path, self._apart)

    def _demand_mounted(self) -> None:
        try:
            check_mounted(self.storage)
        except Unavailable:
            self._is_ready = False
            raise

    async def close(self) -> None:
        await self._apart.close()

    def _may_make(self, key: str) -> bool:
        """Unless the storage's settings say no; `mkdir` is both in one, of old."""
        own = Section("", "", dict(self.storage.properties))
        return all(each not in own.properties or own.is_on(each) for each in ("mkdir", key))

    async def _make(self, *folders: str) -> None:
        """What cannot be made is found missing when it is looked at."""
        if folders:
            await self._run("mkdir", "-p", "--", *folders)

    async def _run(self, *command: str) -> Result:
        return await self._apart.run(*command, timeout_s=ANSWER_S, environment=SYSTEM_ENVIRONMENT)
