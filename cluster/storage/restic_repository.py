"""Identifies and creates a storage's restic repository, and reports the storage as inactive without it."""

from __future__ import annotations

import asyncio
import json
import time

from cluster.errors import NotFound, Unavailable
from cluster.message import Message
from cluster.process import aio
from cluster.process.base import require_program
from cluster.process.pool import ProcessPool
from cluster.storage import fstab, restic
from cluster.storage.definition import REPOSITORY, Storage
from cluster.storage.measuring import ANSWER_S, Measured
from cluster.storage.usage import Usage

COMMAND_S = 50.0
RECHECK_S, RETRY_S = 3600.0, 30.0


async def identify(storage: Storage, processes: ProcessPool) -> str:
    """The repository's ID, or "" if there is no repository. Raises Unavailable."""
    try:
        return str(json.loads(await _run(storage, processes, *restic.READ_CONFIG))["id"])
    except NotFound:
        return ""


async def create(storage: Storage, processes: ProcessPool) -> None:
    await _run(storage, processes, "init")


async def has_cache(storage: Storage) -> bool:
    """restic creates its cache when it first opens a repository. Raises Unavailable."""
    return not (await aio.run("test", "-d", restic.cache_of(storage), timeout_s=COMMAND_S)).status


async def check_disk(storage: Storage, processes: ProcessPool) -> None:
    """Raises Unavailable if fstab has a disk for a local repository that is not mounted."""
    is_waived = "is_mountpoint" in storage.properties and not storage.must_be_mounted
    if not is_waived and (place := await fstab.missing_mount(storage.properties[REPOSITORY], processes)):
        raise Unavailable(Message("{place} is listed in /etc/fstab but is not mounted.", place=place))


async def _run(storage: Storage, processes: ProcessPool, *words: str) -> bytes:
    ran = await processes.run(
        require_program("restic"), *words, timeout_s=COMMAND_S, environment=restic.environment(storage)
    )
    if ran.status:
        raise restic.failure(storage, ran.stderr)
    return ran.output


class MeasuredRepository(Measured):
    """Opening a repository takes a second of CPU time, so that is done rarely and in the background."""

    def __init__(self, storage: Storage) -> None:
        super().__init__(storage)
        self._processes = ProcessPool(2)
        self._checking: asyncio.Task[None] | None = None
        self._problem, self._due_s, self._stamp = "", 0.0, b""

    async def usage(self) -> Usage:
        await check_disk(self.storage, self._processes)
        if restic.accepted_ids(self.storage) and (self._checking is None or self._checking.done()):
            stamp = await self._local_stamp()
            if stamp != self._stamp or time.monotonic() >= self._due_s:
                self._stamp, self._checking = stamp, asyncio.create_task(self._check())
        if self._problem:
            raise Unavailable(self._problem)
        return await super().usage()

    async def close(self) -> None:
        if self._checking is not None:
            self._checking.cancel()
            await asyncio.wait([self._checking])
        await self._processes.close()
        await super().close()

    async def _local_stamp(self) -> bytes:
        """Changes when the repository's disk is mounted, unmounted or replaced."""
        if not restic.is_local(self.storage):
            return b""
        file = f"{self.storage.properties[REPOSITORY]}/config"
        try:
            return (await self._processes.run("stat", "-c", "%d %i %y", file, timeout_s=ANSWER_S)).output
        except Unavailable:  # a disk that is spinning up
            return self._stamp

    async def _check(self) -> None:
        try:
            self._problem = restic.mismatch(self.storage, await identify(self.storage, self._processes))
        except Unavailable:  # it may be brief, and each operation reports it
            self._problem = ""
        self._due_s = time.monotonic() + (RETRY_S if self._problem else RECHECK_S)
