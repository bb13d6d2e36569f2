"""The running downloads of this node. Clients request chunks by offset, and may do so concurrently or repeatedly.

The work is done in short steps, and only a waiting request starts the next one. So it stops when the client leaves.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from cluster.backup.members import Page
from cluster.errors import Busy, Changed, QuireError
from cluster.message import Message
from cluster.node.backup.downloads.layout import Layout, Segment
from cluster.node.backup.downloads.reader import Reader

CHUNK_BYTES = 1 << 20
AHEAD_BYTES, WINDOW_BYTES = 3 * CHUNK_BYTES, 5 * CHUNK_BYTES  # the web server requests several chunks at once
CURSORS_MAX, LAYOUTS_MAX = 8, 32
RESERVED_S = 5.0  # a download keeps its cursor between two chunks
CURSOR_IDLE_S, LAYOUT_IDLE_S = 90.0, 600.0
HEAD_START_S = 5.0  # most layouts are complete by then, so that their download has a known size
log = logging.getLogger(__name__)


class Target(NamedTuple):
    volume: str
    version: str
    path: str
    as_tar: bool  # also if it is a single file


class Chunk(NamedTuple):
    data: bytes
    size: int
    is_final_size: bool
    tar_id: str  # empty for a plain file. Another tar of the same files can have another layout.


@dataclass(slots=True)
class _Download:
    target: Target
    layout: Layout
    lock: asyncio.Lock = field(default_factory=asyncio.Lock)
    listing_s: float = 0.0
    used_s: float = 0.0


class _Cursor:
    """One client's position in a download, with the latest chunks."""

    def __init__(self, download: _Download, reader: Reader, offset: int) -> None:
        self.download, self.used_s = download, 0.0
        self._layout, self._reader = download.layout, reader
        self._window, self._end = bytearray(), offset
        self._step: asyncio.Task[None] | None = None

    @property
    def is_finished(self) -> bool:
        return self._layout.is_complete and self._end >= self._layout.size

    @property
    def is_spare(self) -> bool:
        is_working = self._step is not None and not self._step.done()
        return not is_working and (self.is_finished or time.monotonic() - self.used_s > RESERVED_S)

    def reaches(self, offset: int) -> bool:
        return self._end - len(self._window) <= offset <= self._end + AHEAD_BYTES

    def chunk(self, offset: int, needs_size: bool) -> Chunk | None:
        is_complete = self._layout.is_complete
        if (needs_size and not is_complete) or (self._end < offset + CHUNK_BYTES and not self.is_finished):
            return None
        start = offset - self._end + len(self._window)
        data = bytes(self._window[start : start + CHUNK_BYTES])
        return Chunk(data, self._layout.size, is_complete, self._layout.id if self._layout.is_tar else "")

    async def advance(self, needs_size: bool, end_s: float) -> None:
        """Starts a step, or joins the running one. A step that outlasts the request is left to the next request."""
        if (step := self._step) is None:
            step = self._step = asyncio.create_task(self._work(needs_size))
            step.add_done_callback(self._log_failure)
        await asyncio.wait({step}, timeout=max(end_s - time.monotonic(), 0))
        if not step.done():
            raise Busy(Message("The backup is still being read. Try again in a moment."))
        if self._step is step:
            self._step = None
        if step.cancelled():
            raise Changed(Message("The backup changed while it was being read."))
        step.result()

    async def close(self) -> None:
        if self._step is not None:
            self._step.cancel()
            await asyncio.wait({self._step})
        self._reader.close()

    def _log_failure(self, step: asyncio.Task[None]) -> None:
        """Once a download has begun, HTTP cannot carry the reason to the client."""
        error, target = None if step.cancelled() else step.exception(), self.download.target
        if isinstance(error, QuireError) and not isinstance(error, Busy):
            log.warning("File restore of %r from %s failed: %r", target.path, target.volume, str(error.message))

    async def _work(self, needs_size: bool) -> None:
        has_next_chunk = self._layout.size >= self._end + CHUNK_BYTES
        if self._layout.is_complete or (has_next_chunk and not needs_size and self.download.listing_s >= HEAD_START_S):
            await self._read()
        else:
            await self._list()
        if self.is_finished:
            self._reader.close()

    async def _list(self) -> None:
        download, layout = self.download, self._layout
        async with download.lock:
            if layout.is_complete:
                return
            began_s, folder = time.monotonic(), layout.folder
            found = await (
                self._reader.page(folder, layout.after) if folder else self._reader.top(download.target.as_tar)
            )
            try:
                if isinstance(found, Page):
                    await asyncio.to_thread(layout.add, found)
                    download.listing_s += time.monotonic() - began_s
                else:
                    await asyncio.to_thread(layout.begin, found, download.target.as_tar)
            except asyncio.CancelledError:
                layout.is_closed = True  # the thread continues, so another cursor would add the same page again
                raise

    async def _read(self) -> None:
        start, end = self._end, min(self._end + CHUNK_BYTES, self._layout.size)
        segments = await asyncio.to_thread(self._layout.segments, start, end)
        ranges = [part for _, part in segments if not isinstance(part, bytes)]
        data = _assembled(segments, await self._reader.read(ranges) if ranges else b"", start, end)
        self._window += data
        self._end += len(data)
        del self._window[:-WINDOW_BYTES]


def _assembled(segments: list[Segment], data: bytes, start: int, end: int) -> bytearray:
    """Ends early if `data` does."""
    chunk, rest = bytearray(), memoryview(data)
    for offset, part in segments:
        chunk += bytes(offset - start - len(chunk))
        if isinstance(part, bytes):
            chunk += part
            continue
        chunk += rest[: part[2]]
        if len(rest) < part[2]:
            return chunk
        rest = rest[part[2] :]
    return chunk.ljust(end - start, b"\0")


class Downloads:
    def __init__(self, scratch: Path) -> None:
        self._scratch = scratch
        self._downloads: dict[Target, _Download] = {}
        self._cursors: list[_Cursor] = []

    async def chunk(
        self, target: Target, new_reader: Callable[[], Reader], offset: int, needs_size: bool, end_s: float
    ) -> Chunk:
        """Raises Busy at `end_s`, and continues with the next request."""
        while True:
            if (cursor := self._cursor(target, new_reader, offset)) is None:
                await self._make_room(target)
                continue
            cursor.used_s = cursor.download.used_s = time.monotonic()
            if (found := cursor.chunk(offset, needs_size)) is not None:
                return found
            try:
                await cursor.advance(needs_size, end_s)
            except QuireError as error:
                if not isinstance(error, Busy):
                    await self._close([cursor])
                raise
            finally:
                cursor.used_s = time.monotonic()

    async def close_outdated(self, volume: str, version: str | None) -> None:
        await self._drop([each for each in self._downloads if each.volume == volume and each.version != version])

    async def close_idle(self) -> None:
        now_s = time.monotonic()
        await self._close([each for each in self._cursors if now_s - each.used_s > CURSOR_IDLE_S])
        await self._drop([key for key, each in self._downloads.items() if now_s - each.used_s > LAYOUT_IDLE_S])

    async def close_all(self) -> None:
        await self._drop([*self._downloads])

    def _cursor(self, target: Target, new_reader: Callable[[], Reader], offset: int) -> _Cursor | None:
        """None if something must be closed first."""
        if target not in self._downloads and len(self._downloads) < LAYOUTS_MAX:
            self._downloads[target] = _Download(target, Layout(self._scratch), used_s=time.monotonic())
        if (download := self._downloads.get(target)) is None or download.layout.is_closed:
            return None
        cursor = next((each for each in self._cursors if each.download is download and each.reaches(offset)), None)
        if cursor is None and len(self._cursors) < CURSORS_MAX:
            self._cursors.append(cursor := _Cursor(download, new_reader(), offset))
        return cursor

    async def _make_room(self, target: Target) -> None:
        if target not in self._downloads:
            used = {each.download.target for each in self._cursors}
            await self._drop([min(self._downloads.keys() - used, key=lambda key: self._downloads[key].used_s)])
        elif self._downloads[target].layout.is_closed:
            await self._drop([target])
        elif spare := [each for each in self._cursors if each.is_spare]:
            await self._close([min(spare, key=lambda each: (not each.is_finished, each.used_s))])
        else:
            raise Busy(Message("Other backups are being read. Try again in a moment."))

    async def _close(self, cursors: list[_Cursor]) -> None:
        self._cursors = [each for each in self._cursors if each not in cursors]
        await asyncio.shield(asyncio.gather(*(each.close() for each in cursors)))

    async def _drop(self, targets: list[Target]) -> None:
        layouts = [self._downloads.pop(each).layout for each in targets]
        try:
            await self._close([each for each in self._cursors if each.download.target in targets])
        finally:
            await asyncio.shield(asyncio.gather(*(asyncio.to_thread(each.close) for each in layouts)))
