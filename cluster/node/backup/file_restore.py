"""Lists and reads single files of a backup.

A file restore VM reads a VM's backup, and a worker process reads a container's. A step may take longer than a client
waits. It continues, and a repeated request gets the result.
"""

from __future__ import annotations

import asyncio
import posixpath
import time
from collections.abc import Callable, Coroutine, Hashable
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any, TypeVar

import msgspec

from cluster.backup import listing
from cluster.backup.archives.space import NO_ROOM
from cluster.control.backup_requests import BackupFileChunk, FileChunk, FileEntry, FileSelection
from cluster.errors import Busy, InvalidInput, NotFound
from cluster.message import Message
from cluster.node.backup.archives import Archives
from cluster.node.backup.downloads.pool import Downloads, Target
from cluster.node.backup.downloads.reader import ArchiveReader, Reader
from cluster.node.backup.locks import empty
from cluster.node.backup.restore_vms import files
from cluster.node.backup.restore_vms.pool import RestoreVms
from cluster.node.backup.restore_vms.vm import RestoreVm

T = TypeVar("T")
WAIT_S = 22.0  # less than the site and other nodes wait
KEPT_S, RECHECK_S = 600.0, 30.0
AT_ONCE = 4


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
        self._downloads = Downloads(cache)
        self._used, self._used_s, self._cache_lock = asyncio.Event(), 0.0, asyncio.Lock()

    async def files(self, volume: str, path: str, selection: FileSelection) -> list[FileEntry]:
        path, end_s = _plain(path), self._begin()
        source = await self._current(end_s, volume, path)
        return await self._result(end_s, self._list, source, path, selection)

    async def chunk(self, request: BackupFileChunk) -> FileChunk:
        path, offset, end_s = _plain(request.path), max(request.offset, 0), self._begin()
        source = self._sources.get(request.volume)
        if source is None or not offset or time.monotonic() - source.checked_s > RECHECK_S:
            source = await self._current(end_s, request.volume, path)
        if source.folder and path.count("/") < 2:
            raise NotFound(Message("The backup has no file or folder {path}.", path=path))
        target = Target(source.volume, source.version, path, request.archive)
        found = await self._downloads.chunk(
            target, partial(self._reader, source, path), offset, not request.stream, end_s
        )
        name = (posixpath.basename(path) or "root") + (".tar" if found.tar_id else "")
        chunk: FileChunk = {
            "name": name,
            "size": found.size,
            "data": found.data,
            "version": source.version + found.tar_id,
        }
        if not found.is_final_size:
            chunk["growing"] = True
        return chunk

    async def release(self, volume: str) -> None:
        """Closes the files of a backup that is deleted."""
        self._sources.pop(volume, None)
        await self._close_outdated(volume, None)

    async def watch(self) -> None:
        """Closes idle downloads and VMs, and empties the cache when it has not been used for a while."""
        try:
            while True:
                await self._used.wait()
                await asyncio.sleep(RECHECK_S)
                await self._downloads.close_idle()
                await self._vms.stop_idle()
                if self._work:
                    self._used_s = time.monotonic()
                elif time.monotonic() - self._used_s > KEPT_S:
                    self._used.clear()
                    self._sources.clear()
                    async with self._cache_lock:
                        await self._downloads.close_all()
                        await empty(self._cache)
        finally:
            for work in self._work.values():
                work.cancel()
            closing = (self._downloads.close_all(), self._vms.stop_all(), *self._work.values())
            await asyncio.gather(*closing, return_exceptions=True)

    def _begin(self) -> float:
        """Returns the request's deadline."""
        self._used.set()
        self._used_s = time.monotonic()
        return self._used_s + WAIT_S

    async def _result(self, end_s: float, step: Callable[..., Coroutine[Any, Any, T]], *arguments: Hashable) -> T:
        """Starts the step, or joins it if it is running. `AT_ONCE` applies to each kind of step."""
        key = (step, *arguments)

        def forget(task: asyncio.Task[T]) -> None:
            if self._work.get(key) is task:
                del self._work[key]

        if key not in self._work:
            if sum(other[0] == step and not each.done() for other, each in self._work.items()) >= AT_ONCE:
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
        await self._close_outdated(volume, source.version)
        return source

    async def _close_outdated(self, volume: str, version: str | None) -> None:
        await self._downloads.close_outdated(volume, version)
        await self._vms.stop_outdated(volume, version)

    def _vm(self, source: Source) -> AbstractAsyncContextManager[RestoreVm]:
        return self._vms.use(source.volume, source.folder, source.version)

    async def _list(self, source: Source, path: str, selection: FileSelection) -> list[FileEntry]:
        chosen = msgspec.structs.asdict(selection)
        if not source.folder:
            return list(
                await self._in_worker("files", source.volume, path=path, selection=chosen, **self._index(source))
            )
        if path == "/":
            rows = await self._in_worker("disks", source.volume)
        else:
            async with self._vm(source) as vm:
                if path.count("/") > 1:
                    return await files.listing(vm, path, selection)
                rows = await files.volumes(vm, path)
        by_key = {listing.key_of(each["name"], each["type"]): each for each in rows}
        return [by_key[key] for key in listing.select(by_key, **chosen)]

    def _reader(self, source: Source, path: str) -> Reader:
        if source.folder:
            return files.VmReader(partial(self._vm, source), path)
        return ArchiveReader(self._archives, source.volume, path, self._index(source), {str(self._cache): NO_ROOM})

    def _index(self, source: Source) -> dict[str, str]:
        return {"version": source.version, "cache": str(self._cache)}

    async def _in_worker(self, act: str, volume: str, /, **given: Any) -> Any:
        storage, name = self._archives.locate(volume)
        async with self._cache_lock:
            if not self._cache.exists():
                await empty(self._cache, again=True)
        with self._archives.open(storage) as archive:
            return await archive.do(act, None, {str(self._cache): NO_ROOM}, name=name, **given)


def _plain(path: str) -> str:
    if "\0" in path:
        raise InvalidInput("The path is invalid.", fields={"filepath": "must be a path in the backup"})
    return posixpath.normpath(f"/{path.lstrip('/')}")
