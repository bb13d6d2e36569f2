"""Backs up one guest: quiesces its disks and writes them to an archive."""

from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import asdict, dataclass
from typing import Any

from cluster.backup import contents
from cluster.backup.options import BackupOptions
from cluster.errors import NotFound, QuireError, TaskFailed
from cluster.guests import adoption, unfinished
from cluster.guests.config import GuestConfig
from cluster.guests.firmware import STATE_DISKS
from cluster.guests.keys import Kind
from cluster.guests.properties import parse_properties
from cluster.guests.volume_ids import on_pool
from cluster.hypervisor.backups import Export
from cluster.hypervisor.base import Run, has_stopped
from cluster.message import Message
from cluster.node.backup.archives import Archive
from cluster.node.backup.hook_script import HookScript
from cluster.node.backup.locks import RUNNING, BackupLocks
from cluster.node.containers.volumes import TEMPORARY
from cluster.node.guests.assembly import Guests
from cluster.node.guests.config.files import Found
from cluster.node.guests.tasks import Task
from cluster.node.guests.volumes.disks import Volumes
from cluster.node.guests.volumes.quiescing import backup_reporter, quiesced


@dataclass(frozen=True, slots=True)
class GuestBackup:
    """The guest is locked. `bases` are the backups that this one may be incremental to, best first. `filled` has the
    error for each directory that may run out of space."""

    guests: Guests
    volumes: Volumes
    locks: BackupLocks
    task: Task
    guest_id: int
    config: GuestConfig
    options: BackupOptions
    archive: Archive
    name: str
    texts: dict[str, str]
    buffer: str
    bases: list[str]
    filled: dict[str, str]
    progress: Callable[[float], None]
    hook: HookScript

    async def machine(self) -> Any:
        disks: dict[str, dict[str, Any]] = {}
        for key, volume in contents.saved_disks(self.config).items():
            source, options = await self.guests.disks.source(volume), parse_properties(self.config.main[key], "file")
            format = options.get("format", "raw") if adoption.is_adopted(self.config) else source.format
            disks[key] = {"key": key, "path": source.path, "format": format, "shared": source.shared}
        if not await self.guests.power.is_up(self.guest_id):
            return await self._write_disks(disks, {})
        is_kept = False
        try:
            paths = {key: each["path"] for key, each in disks.items() if key not in STATE_DISKS}
            written = await self._write_disks(disks, await self._snapshot(paths))
            is_kept = True
        except QuireError:
            if await has_stopped(self.guests.hypervisor, self.guest_id):
                raise TaskFailed(Message("The VM stopped during the backup.")) from None
            raise
        finally:
            await self._remove_bitmaps(is_kept)
        return written

    async def _snapshot(self, paths: dict[str, str]) -> dict[str, Export]:
        hypervisor, guest_id, mode = self.guests.hypervisor, self.guest_id, self.options.mode
        runs = (await hypervisor.running()).get(guest_id) is Run.RUNNING
        pauses = runs and mode != "snapshot"
        await self.hook.before_stop()
        if pauses:
            await self._note({unfinished.PAUSE: "1", unfinished.RUN: RUNNING if mode == "stop" else ""})
            if mode == "stop":
                await self.guests.power.soft_off(self.task, guest_id, self.options.stop_wait_s, force=False)
                await self.locks.start(self.task, guest_id, paused=True)
            else:
                await hypervisor.pause(guest_id)
        async with quiesced(hypervisor, guest_id, self.config.main, backup_reporter(self.task)):
            bitmaps = [self._bitmap(each) for each in (self.name, *self.bases)]
            exports = await hypervisor.backups.begin(guest_id, paths, self.buffer, bitmaps[0], bitmaps[1:])
        async with self._restarting(is_required=mode == "snapshot"):
            if pauses:
                await hypervisor.resume(guest_id)
        return exports

    async def _write_disks(self, disks: dict[str, dict[str, Any]], exports: dict[str, Export]) -> Any:
        await self.guests.power.firmware.save(self.guest_id)
        for key, export in exports.items():
            disks[key] |= asdict(export) | {"base": export.base.rpartition("/")[2]}
        written = await self.archive.do(
            "write_machine",
            self.progress,
            self._filled(bool(exports)),
            name=self.name,
            texts=self.texts,
            disks=[*disks.values()],
            compress=self.options.compress,
            limit_kib_s=self.options.limit_kib_s,
            workers=self.options.workers,
        )
        for key in disks:
            self.task.log(f"{key}: full backup" if key in written["whole"] else f"{key}: incremental backup")
        return written

    def _bitmap(self, name: str) -> str:
        return f"{self.archive.storage.name}:{name}"

    async def _remove_bitmaps(self, is_kept: bool) -> None:
        """Keeps one dirty bitmap per storage, that of its last good backup."""

        def is_unwanted(bitmap: str) -> bool:
            return bitmap.startswith(self._bitmap("")) and (bitmap == self._bitmap(self.name)) != is_kept

        try:
            with contextlib.suppress(NotFound):
                await self.guests.hypervisor.backups.forget(self.guest_id, is_unwanted)
        except QuireError as error:  # a leftover bitmap only costs memory
            self.task.log(error.message)

    async def container(self) -> Any:
        adoption.check_native(self.config)
        own, guest_id, volumes = self.guests.containers, self.guest_id, contents.saved_disks(self.config)
        paths = await self.guests.disks.paths(volumes)
        if not await own.power.is_up(guest_id):
            return await self._write_tree(paths)
        if self.options.mode == "stop":
            await self.hook.before_stop()
            await self._note({unfinished.RUN: RUNNING})
            await own.power.soft_off(self.task, guest_id, self.options.stop_wait_s, force=False)
            written = await self._write_tree(paths)
            async with self._restarting(is_required=False):
                await self.locks.start(self.task, guest_id)
            return written
        if self.options.mode == "snapshot" and await _have_snapshots(self.volumes, volumes, paths):
            return await self._write_snapshot(volumes, paths)

        async def stage() -> None:
            if self.guests.hypervisor.opens_disks:
                await self.archive.do("stage", None, self._filled(True), tree=self._tree(paths, self.buffer))

        self.task.log(f"Copying the files to {self.buffer}. The container is then paused to copy the changes.")
        await own.host.flush(guest_id, paths)  # from now on a write to a mapped file changes its time
        await stage()
        await self._paused(paths, stage)
        return await self._write_tree(paths, self.buffer)

    async def _write_snapshot(self, volumes: dict[str, str], paths: dict[str, str]) -> Any:
        """Pool volumes get a temporary snapshot, and image files a copy that shares their blocks."""
        own, disks, in_pools = self.guests.containers.volumes, self.guests.disks, [*filter(on_pool, volumes.values())]
        copies = await own.planned(self.guest_id, (each for each in volumes.values() if each not in in_pools))
        await self._note({unfinished.IMAGES: ",".join(copies.values())} if copies else {})
        async with own.temporary_snapshot(in_pools) as take_snapshot, contextlib.AsyncExitStack() as afterwards:

            async def capture() -> None:
                await take_snapshot()
                await own.copy(self.task, copies)

            await self._paused(paths, capture)
            captured = {}
            for key, volume in volumes.items():
                reading = disks.reading(copies.get(volume, volume), TEMPORARY, device=True)
                captured[key] = (await afterwards.enter_async_context(reading))[0].path
            return await self._write_tree(captured)

    async def _paused(self, paths: dict[str, str], work: Callable[[], Awaitable[None]]) -> None:
        host, guest_id = self.guests.containers.host, self.guest_id
        await self.hook.before_stop()
        if runs := (await host.running()).get(guest_id) is Run.RUNNING:
            await host.flush(guest_id, paths)  # most of it, while it still runs
            await self._note({unfinished.PAUSE: "1"})
            await host.pause(guest_id)
        await host.flush(guest_id, paths)
        await work()
        async with self._restarting(is_required=True):
            if runs:
                await host.resume(guest_id)

    async def _write_tree(self, paths: dict[str, str], buffer: str = "") -> Any:
        options = self.options
        return await self.archive.do(
            "write_container",
            None,
            self._filled(False),
            name=self.name,
            texts=self.texts,
            tree=self._tree(paths, buffer),
            compress=options.compress,
            threads=options.threads,
            limit_kib_s=options.limit_kib_s,
        )

    def _tree(self, paths: dict[str, str], buffer: str) -> dict[str, Any]:
        real = paths if self.guests.hypervisor.opens_disks else {}
        return {"config": self.texts["config"], "paths": real, "buffer": buffer, "left_out": self.options.left_out}

    def _filled(self, with_buffer: bool) -> dict[str, str]:
        return {folder: text for folder, text in self.filled.items() if with_buffer or folder != self.buffer}

    async def _note(self, values: dict[str, str]) -> None:
        await self.locks.note(self.task, self.guest_id, values)

    @contextlib.asynccontextmanager
    async def _restarting(self, *, is_required: bool) -> AsyncIterator[None]:
        """As in Proxmox VE, a failing hook fails the backup only in a mode in which it precedes the archive there."""
        await self.hook.restart_phase("pre-restart", is_required=is_required)
        yield
        config = self.guests.files.here(self.guest_id).config
        if unfinished.get(config, unfinished.PAUSE) or unfinished.get(config, unfinished.RUN):
            await self._note({unfinished.PAUSE: "", unfinished.RUN: ""})
        await self.hook.restart_phase("post-restart", is_required=is_required)


async def mode_of(guests: Guests, storage: Volumes, found: Found, wanted: str) -> str:
    """The mode that the backup of a running guest will use."""
    if found.kind is Kind.MACHINE or wanted != "snapshot":
        return wanted
    adoption.check_native(found.config)
    volumes = contents.saved_disks(found.config)
    return wanted if await _have_snapshots(storage, volumes, await guests.disks.paths(volumes)) else "suspend"


async def _have_snapshots(storage: Volumes, volumes: dict[str, str], paths: dict[str, str]) -> bool:
    for key, volume in volumes.items():
        if on_pool(volume):
            continue
        name = volume.partition(":")[0]
        if not volume.endswith(".raw") or not await storage.look(name, "shares_blocks", source=paths[key]):
            return False
    return True
