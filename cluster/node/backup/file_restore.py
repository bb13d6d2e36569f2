"""Lists and extracts single files of a backup. Extracted files are cached for some minutes and read in chunks.

Extraction may take longer than a client waits. It continues, and a repeated request gets the result.
"""

from __future__ import annotations

import asyncio
import os
import posixpath
import secrets
from pathlib import Path
from typing import Any

from cluster.control.backup_requests import FileChunk, FileEntry
from cluster.errors import Busy, InvalidInput
from cluster.message import Message
from cluster.node.backup.archives import Archives
from cluster.node.backup.locks import empty

WAIT_S, KEPT_S = 10.0, 600.0
AT_ONCE, KEPT_MAX = 4, 64
CHUNK_BYTES, ROWS_MAX = 1 << 20, 10_000


class FileRestore:
    def __init__(self, archives: Archives, cache: Path) -> None:
        self._archives, self._cache = archives, cache
        self._work: dict[tuple[str, str, str], asyncio.Task[Any]] = {}
        self._used = asyncio.Event()

    async def files(self, volume: str, path: str) -> list[FileEntry]:
        rows = await self._result("files", volume, _plain(path))
        return sorted(rows, key=lambda each: (each["type"] not in "dv", each["name"]))[:ROWS_MAX]

    async def chunk(self, volume: str, path: str, offset: int) -> FileChunk:
        file, is_folder = await self._result("extract", volume, path := _plain(path))
        size, data = await asyncio.to_thread(_read, file, max(offset, 0))
        return {
            "name": (posixpath.basename(path) or "root") + (".tar" if is_folder else ""),
            "size": size,
            "data": data,
        }

    async def watch(self) -> None:
        """Empties the cache when it has not been used for a while."""
        try:
            while True:
                await self._used.wait()
                while self._used.is_set() or not all(each.done() for each in self._work.values()):
                    self._used.clear()
                    await asyncio.sleep(KEPT_S)
                self._work.clear()
                await empty(self._cache)
        finally:
            for work in self._work.values():
                work.cancel()

    async def _result(self, act: str, volume: str, path: str) -> Any:
        key = (act, volume, path)
        self._used.set()
        if key not in self._work:
            await self._archives.check_responding(volume)
        if key not in self._work:  # another request may have started it meanwhile
            if sum(not each.done() for each in self._work.values()) >= AT_ONCE:
                raise Busy(Message("Other backups are being read. Try again in a moment."))
            self._forget_oldest()
            self._work[key] = asyncio.create_task(self._do(*key))
        work = self._work[key]
        if not (await asyncio.wait({work}, timeout=WAIT_S))[0]:
            raise Busy(Message("The backup is still being read. Try again in a moment."))
        if act == "files" or work.exception():
            self._work.pop(key, None)
        return work.result()

    def _forget_oldest(self) -> None:
        for key in [key for key, each in self._work.items() if each.done()][:-KEPT_MAX]:
            if not (work := self._work.pop(key)).exception() and key[0] == "extract":
                work.result()[0].unlink(missing_ok=True)

    async def _do(self, act: str, volume: str, path: str) -> Any:
        storage, name = self._archives.locate(volume)
        if not self._cache.exists():
            await empty(self._cache, again=True)
        file, given = self._cache / secrets.token_hex(16), {"name": name, "path": path, "cache": str(self._cache)}
        filled = {str(self._cache): Message("This node does not have enough free space for a temporary copy.")}
        with self._archives.open(storage) as archive:
            if act == "files":
                return await archive.do(act, None, filled, **given)
            try:
                return file, await archive.do(act, None, filled, target=str(file), **given)
            except BaseException:
                file.unlink(missing_ok=True)
                raise


def _plain(path: str) -> str:
    if "\0" in path:
        raise InvalidInput("The path is invalid.", fields={"filepath": "must be a path in the backup"})
    return posixpath.normpath(f"/{path.lstrip('/')}")


def _read(path: Path, offset: int) -> tuple[int, bytes]:
    with path.open("rb") as file:
        return os.fstat(file.fileno()).st_size, os.pread(file.fileno(), CHUNK_BYTES, offset)
