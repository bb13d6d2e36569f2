"""Locks a guest during a backup or restore, and releases it afterwards, also after a daemon crash.

The pending operation stored with the lock (`cluster/guests/unfinished.py`) has everything that `release` needs.
"""

from __future__ import annotations

import asyncio
import contextlib
import shutil
from collections.abc import AsyncIterator, Iterable
from pathlib import Path

from cluster.errors import NotFound, QuireError
from cluster.guests import unfinished
from cluster.guests.config import GuestConfig, Values
from cluster.guests.keys import Kind
from cluster.hypervisor.base import Run
from cluster.node.backup.archives import Archives
from cluster.node.guests.assembly import Guests
from cluster.node.guests.runtime.hibernation import SUSPENDED
from cluster.node.guests.tasks import Task
from cluster.storage import os_errors

LOCK = "backup"
SAVING, RESTORING = "saving", "restoring"
RUNNING = "running"
BUFFERS = "backup-buffer"  # in a storage's directory
TIDY_S = 5.0


class BackupLocks:
    def __init__(self, guests: Guests, archives: Archives) -> None:
        self._guests, self._files, self._archives = guests, guests.files, archives

    @contextlib.asynccontextmanager
    async def locked(
        self, task: Task, guest_id: int, note: Values, images: Iterable[str] = (), digest: str = ""
    ) -> AsyncIterator[GuestConfig]:
        """Yields the locked config. `images` are deleted afterwards, unless the config refers to them."""
        despite = [SUSPENDED] if note[unfinished.BACKUP] == SAVING else []
        with self._guests.tasks.expect(guest_id):
            async with self._guests.operations.mutex(guest_id):
                before = {unfinished.RUN: SUSPENDED} if self._files.settings(guest_id).get("lock") else {}
                config = await self._guests.operations.lock(
                    task, guest_id, LOCK, images, record=note | before, digest=digest, despite=despite
                )
            try:
                yield config
            finally:
                try:
                    if not unfinished.is_live_restore(self._files.here(guest_id).config):
                        await self.release(task, guest_id)
                except QuireError as error:
                    task.warn(f"The guest stays locked until the cleanup succeeds. {error.message}")

    async def note(self, task: Task, guest_id: int, values: Values) -> None:
        """An empty value removes its key."""

        def edit(config: GuestConfig) -> None:
            noted = config.special[unfinished.SECTION] | values
            config.special[unfinished.SECTION] = {key: value for key, value in noted.items() if value}

        await self._files.change(guest_id, edit, task.user)

    async def release(self, task: Task, guest_id: int) -> None:
        """Resumes the guest first, before accessing the store or any storage."""
        config = self._files.here(guest_id).config
        await self._resume(task, guest_id, config)
        if buffer := unfinished.get(config, unfinished.BUFFER):
            await empty(Path(buffer))
        if unfinished.images(config):
            await self._files.change(guest_id, unfinished.close, task.user)
            await self._guests.disks.free(guest_id, unfinished.images(self._files.here(guest_id).config), task.log)

        def end(config: GuestConfig) -> None:
            hibernates = unfinished.get(config, unfinished.RUN) == SUSPENDED
            unfinished.end(config)
            config.main |= {"lock": SUSPENDED} if hibernates else {}

        await self._files.change(guest_id, end, task.user)

    async def tidy(self, task: Task, guest_id: int, storage: str) -> None:
        """Removes a partial backup."""
        try:
            with self._archives.open(storage, TIDY_S) as archive:
                await archive.do("tidy", guest=guest_id)
        except QuireError:
            task.log("The partial backup will be removed by the guest's next backup.")

    async def _resume(self, task: Task, guest_id: int, config: GuestConfig) -> None:
        is_machine = config.kind is Kind.MACHINE
        host = self._guests.hypervisor if is_machine else self._guests.containers.host
        run = (await host.running()).get(guest_id)
        with contextlib.suppress(NotFound):  # the guest has just stopped
            if run is Run.PAUSED and unfinished.get(config, unfinished.PAUSE):
                await host.resume(guest_id)
            if run is not None and is_machine and unfinished.get(config, unfinished.BACKUP) == SAVING:
                await self._guests.hypervisor.backups.end(guest_id)
        if run is None and unfinished.get(config, unfinished.RUN) == RUNNING:
            try:
                await self.start(task, guest_id)
            except QuireError as error:
                task.warn(f"Cannot restart the guest. {error.message}")

    async def start(self, task: Task, guest_id: int, *, paused: bool = False) -> None:
        """Starts the guest despite the lock."""
        if self._files.kind(guest_id) is Kind.MACHINE:
            await self._guests.power.power_on(task, guest_id, paused=paused, despite=LOCK)
        else:
            await self._guests.containers.power.launch(task, guest_id)


async def empty(buffer: Path, *, again: bool = False) -> None:
    """With `again` the directory is recreated, and QEMU's account can traverse it."""

    def work() -> None:
        if buffer.parent.name == BUFFERS:
            shutil.rmtree(buffer, ignore_errors=True)
        for folder in (buffer.parent, buffer) if again else ():
            folder.mkdir(parents=True, exist_ok=True)
            folder.chmod(0o711)

    try:
        await asyncio.to_thread(work)
    except OSError as error:
        raise os_errors.unavailable(error, buffer) from None
