"""Shares one serial port among all viewers, because QEMU accepts only one client at a time.

Each viewer receives the output from when it joins, and all can type. A viewer that stops reading is dropped after a
short stall. The port is released when the last one leaves.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from cluster.control.line import Line
from cluster.deadline import time_limit

WAITING_MAX = 64  # blocks for one viewer
STALL_S = 5.0
SHUTDOWN_LINGER_S = 1.0


class SharedLine:
    """With `linger_s`, the port is released only after it has been without viewers and output for that long."""

    def __init__(self, line: Line, ended: Callable[[], None], linger_s: float = 0.0) -> None:
        self._line, self._ended, self._linger_s = line, ended, linger_s
        self._release: asyncio.TimerHandle | None = None
        self._viewers: set[_Viewer] = set()
        self._task = asyncio.create_task(self._run(), name="carry a serial port")

    def open(self) -> Line:
        viewer = _Viewer(self._line, self._leave)
        self._viewers.add(viewer)
        self._cancel_release()
        return viewer

    async def shut_down(self) -> None:
        self._drop_viewers()
        await asyncio.wait([self._task], timeout=SHUTDOWN_LINGER_S)
        self._close()

    def _close(self) -> None:
        self._task.cancel()
        self._end()

    async def _run(self) -> None:
        while data := await self._line.read():
            for viewer in tuple(self._viewers):
                await viewer.deliver(data)
            self._release_if_unused()
        self._end()

    def _end(self) -> None:
        self._line.close()
        self._ended()
        self._drop_viewers()
        self._cancel_release()

    def _drop_viewers(self) -> None:
        for viewer in tuple(self._viewers):
            viewer.close()

    def _leave(self, viewer: _Viewer) -> None:
        self._viewers.discard(viewer)
        self._release_if_unused()

    def _release_if_unused(self) -> None:
        if self._viewers:
            return
        self._cancel_release()
        if self._linger_s:
            self._release = asyncio.get_running_loop().call_later(self._linger_s, self._close)
        else:
            self._close()

    def _cancel_release(self) -> None:
        if self._release is not None:
            self._release.cancel()


class _Viewer:
    def __init__(self, line: Line, leave: Callable[[_Viewer], None]) -> None:
        self._line, self._leave = line, leave
        self._queue: asyncio.Queue[bytes] = asyncio.Queue(WAITING_MAX)
        self._closed = asyncio.Event()

    async def deliver(self, data: bytes) -> None:
        try:
            async with time_limit(STALL_S):
                await self._queue.put(data)
        except TimeoutError:
            self.close()

    async def read(self) -> bytes:
        """Queued data can still be read after closing."""
        if self._queue.empty() and not self._closed.is_set():
            arrived, ended = asyncio.ensure_future(self._queue.get()), asyncio.ensure_future(self._closed.wait())
            try:
                await asyncio.wait((arrived, ended), return_when=asyncio.FIRST_COMPLETED)
                return arrived.result() if arrived.done() else b""
            finally:
                arrived.cancel()
                ended.cancel()
        return b"" if self._queue.empty() else self._queue.get_nowait()

    async def write(self, data: bytes) -> None:
        if self._closed.is_set():
            raise ConnectionResetError
        await self._line.write(data)

    def close(self) -> None:
        if not self._closed.is_set():
            self._closed.set()
            self._leave(self)
