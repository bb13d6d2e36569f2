"""Lists and reads single files of a backup.

A VM's files are streamed from a file restore VM. Directories and a container's files are extracted first, and cached
for some minutes. A step may take longer than a client waits. It continues, and a repeated request gets the result.
"""

from __future__ import annotations

import asyncio
import os
import posixpath
import secrets
import time
from collections.abc import Callable, Coroutine, Hashable
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, TypeVar

from cluster.control.backup_requests import FileChunk, FileEntry
from cluster.errors import Busy, InvalidInput, NotFound
from cluster.message import Message
from cluster.node.backup.archives import Archives
from cluster.node.backup.locks import empty
from cluster.node.backup.restore_vms import files, tars
from cluster.node.backup.restore_vms.pool import RestoreVms
from cluster.node.backup.restore_vms.vm import RestoreVm

T = TypeVar("T")
WAIT_S = 22.0  # less than the site and other nodes wait
KEPT_S, RECHECK_S = 600.0, 30.0
AT_ONCE, READS_AT_ONCE, KEPT_MAX = 4, 32, 64
CHUNK_BYTES, ROWS_MAX = 1 << 20, 10_000


@dataclass(frozen=True, slots=True)
class Source:
    """A backup as it is on its storage. `folder` is set if a VM must read it."""

    volume: str
    version: str
    folder: str
    checked_s: float = field(default_factory=time.monotonic, compare=False)


class FileRestore:
    def __init__(self, archives: Archives, cache: Path) -> None:
        self._archives, self._cache, self._vms = archives, cache, RestoreVms(cache)
        self._work: dict[tuple[Hashable, ...], asyncio.Task[Any]] = {}
        self._sources: dict[str, Source] = {}
        self._extracted: dict[tuple[Source, str], tuple[Path, bool]] = {}
        self._used, self._used_s, self._cache_lock = asyncio.Event(), 0.0, asyncio.Lock()

    async def files(self, volume: str, path: str) -> list[FileEntry]:
        path, end_s = _plain(path), self._begin()
        source = await self._current(end_s, volume, path)
        rows = await self._result(end_s, self._list, source, path)
        return sorted(rows, key=lambda each: (each["type"] not in "dv", each["name"]))[:ROWS_MAX]

    async def chunk(self, volume: str, path: str, offset: int) -> FileChunk:
        path, offset, end_s = _plain(path), max(offset, 0), self._begin()
        source = self._sources.get(volume)
        if source is None or not offset or time.monotonic() - source.checked_s > RECHECK_S:
            source = await self._current(end_s, volume, path)
        extracted, found, is_folder = self._extracted.get((source, path)), None, False
        if source.folder and not extracted:
            found = await self._result(end_s, self._read, source, path, offset, limit=READS_AT_ONCE)
        if found is None:
            if extracted is None:
                extracted = await self._result(end_s, self._extract, source, path)
            file, is_folder = extracted
            found = await asyncio.to_thread(_read_cached, file, offset)
        name = (posixpath.basename(path) or "root") + (".tar" if is_folder else "")
        return {"name": name, "size": found[0], "data": found[1], "version": source.version}

    async def release(self, volume: str) -> None:
        """Closes the files of a backup that is deleted."""
        self._sources.pop(volume, None)
        await self._vms.stop_outdated(volume, None)

    async def watch(self) -> None:
        """Stops idle VMs, and empties the cache when it has not been used for a while."""
        try:
            while True:
                await self._used.wait()
                await asyncio.sleep(RECHECK_S)
                await self._vms.stop_idle()
                if self._work:
                    self._used_s = time.monotonic()
                elif time.monotonic() - self._used_s > KEPT_S:
                    self._used.clear()
                    self._sources.clear()
                    self._extracted.clear()
                    async with self._cache_lock:
                        await empty(self._cache)
        finally:
            for work in self._work.values():
                work.cancel()
            await asyncio.gather(self._vms.stop_all(), *self._work.values(), return_exceptions=True)

    def _begin(self) -> float:
        """Returns the request's deadline."""
        self._used.set()
        self._used_s = time.monotonic()
        return self._used_s + WAIT_S

    async def _result(
        self, end_s: float, step: Callable[..., Coroutine[Any, Any, T]], *arguments: Hashable, limit: int = AT_ONCE
    ) -> T:
        """Starts the step, or joins it if it is running. `limit` applies to each kind of step."""
        key = (step, *arguments)

        def forget(task: asyncio.Task[T]) -> None:
            if self._work.get(key) is task:
                del self._work[key]

        if key not in self._work:
            if sum(other[0] == step and not each.done() for other, each in self._work.items()) >= limit:
                raise Busy(Message("Other backups are being read. Try again in a moment."))
            self._work[key] = asyncio.create_task(step(*arguments))
        work: asyncio.Task[T] = self._work[key]
        try:
            if not (await asyncio.wait({work}, timeout=max(end_s - time.monotonic(), 0)))[0]:
                raise Busy(Message("The backup is still being read. Try again in a moment."))
            return work.result()
        finally:
            if work.done():
                forget(work)
            else:  # the client may not come back
                work.add_done_callback(lambda task: task.cancelled() or task.exception())
                work.add_done_callback(lambda task: task.get_loop().call_later(RECHECK_S, forget, task))

    async def _current(self, end_s: float, volume: str, path: str) -> Source:
        await self._archives.check_responding(volume)
        return await self._result(end_s, self._look_up, volume, path.split("/")[1])

    async def _look_up(self, volume: str, top: str) -> Source:
        found = await self._in_worker("source", volume, top=top)
        if found is None:
            await self.release(volume)
            raise NotFound(Message("The backup {volume} does not exist.", volume=volume))
        source = self._sources[volume] = Source(volume, **found)
        await self._vms.stop_outdated(volume, source.version)
        return source

    def _vm(self, source: Source) -> AbstractAsyncContextManager[RestoreVm]:
        return self._vms.use(source.volume, source.folder, source.version)

    async def _list(self, source: Source, path: str) -> list[FileEntry]:
        if not source.folder or path == "/":
            return list(await self._in_worker("files", source.volume, path=path, cache=str(self._cache)))
        async with self._vm(source) as vm:
            return await files.listing(vm, path)

    async def _read(self, source: Source, path: str, offset: int) -> tuple[int, bytes] | None:
        if path.count("/") < 2:
            raise NotFound(Message("The backup has no file or folder {path}.", path=path))
        async with self._vm(source) as vm:
            return await files.read(vm, path, offset)

    async def _extract(self, source: Source, path: str) -> tuple[Path, bool]:
        """Returns the file in the cache, and whether it is the tar of a directory."""
        for oldest in [*self._extracted][:-KEPT_MAX]:
            self._extracted.pop(oldest)[0].unlink(missing_ok=True)
        file, is_folder = self._cache / secrets.token_hex(16), True
        try:
            if source.folder:
                async with self._vm(source) as vm:
                    await tars.write(vm, path, file)
            else:
                given = {"path": path, "cache": str(self._cache), "target": str(file)}
                is_folder = await self._in_worker("extract", source.volume, **given)
        except BaseException:
            file.unlink(missing_ok=True)
            raise
        self._extracted[source, path] = file, is_folder
        return file, is_folder

    async def _in_worker(self, act: str, volume: str, /, **given: str) -> Any:
        storage, name = self._archives.locate(volume)
        async with self._cache_lock:
            if not self._cache.exists():
                await empty(self._cache, again=True)
        filled = {str(self._cache): Message("This node does not have enough free space for a temporary copy.")}
        with self._archives.open(storage) as archive:
            return await archive.do(act, None, filled, name=name, **given)


def _plain(path: str) -> str:
    if "\0" in path:
        raise InvalidInput("The path is invalid.", fields={"filepath": "must be a path in the backup"})
    return posixpath.normpath(f"/{path.lstrip('/')}")


def _read_cached(path: Path, offset: int) -> tuple[int, bytes]:
    with path.open("rb") as file:
        return os.fstat(file.fileno()).st_size, os.pread(file.fileno(), CHUNK_BYTES, offset)
