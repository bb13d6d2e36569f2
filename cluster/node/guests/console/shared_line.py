"""Shares one serial port among all viewers, because QEMU accepts only one client at a time.

Each viewer receives the output from when it joins, and all can type. A viewer that stops reading is dropped after a
short stall. The port is released when the last one leaves.
"""

from __future__ import annotations

import asyncio
import math
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from cluster.control.line import Line
from cluster.deadline import time_limit

WAITING_MAX = 64  # blocks for one viewer
STALL_S = 5.0
INPUT_BYTES = 128  # at a time, so that a paste ends when its viewer is dropped


@dataclass(frozen=True)
class Pacing:
    bytes_per_s: float = math.inf  # of each viewer's input
    linger_s: float = 0.0  # from the last input until the port may be released


class SharedLine:
    def __init__(self, line: Line, ended: Callable[[], None], pacing: Pacing) -> None:
        self._line, self._ended, self._pacing = line, ended, pacing
        self._release: asyncio.TimerHandle | None = None
        self._hold_until_s = 0.0
        self._viewers: set[_Viewer] = set()
        self._task = asyncio.create_task(self._run(), name="carry a serial port")

    def open(self) -> Line:
        viewer = _Viewer(self._write, self._leave)
        self._viewers.add(viewer)
        self._cancel_release()
        return viewer

    async def shut_down(self) -> None:
        self._drop_viewers()
        await asyncio.wait([self._task], timeout=self._pacing.linger_s)
        self._close()

    def _close(self) -> None:
        self._task.cancel()
        self._end()

    async def _write(self, data: bytes) -> None:
        self._hold_until_s = time.monotonic() + self._pacing.linger_s
        await self._line.write(data)
        await asyncio.sleep(len(data) / self._pacing.bytes_per_s)

    async def _run(self) -> None:
        while data := await self._line.read():
            for viewer in tuple(self._viewers):
                await viewer.deliver(data)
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
        if self._viewers:
            return
        if (wait_s := self._hold_until_s - time.monotonic()) > 0:
            self._release = asyncio.get_running_loop().call_later(wait_s, self._close)
        else:
            self._close()

    def _cancel_release(self) -> None:
        if self._release is not None:
            self._release.cancel()


class _Viewer:
    def __init__(self, write: Callable[[bytes], Awaitable[None]], leave: Callable[[_Viewer], None]) -> None:
        self._write, self._leave = write, leave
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
        for start in range(0, len(data) or 1, INPUT_BYTES):
            if self._closed.is_set():
                raise ConnectionResetError
            await self._write(data[start : start + INPUT_BYTES])

    def close(self) -> None:
        if not self._closed.is_set():
            self._closed.set()
            self._leave(self)
