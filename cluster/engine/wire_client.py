"""An engine's connection to the wire. Starts the wire if necessary."""

from __future__ import annotations

import asyncio
import contextlib
import os
import sys
from collections import deque
from collections.abc import Callable
from pathlib import Path

from cluster.deadline import time_limit
from cluster.engine import wire_frames as frames
from cluster.errors import InvalidInput, QuireError, Unavailable
from cluster.process import aio
from cluster.process.base import TimedOut

ROOT = Path(__file__).resolve().parents[2]
PATH_BYTES_MAX = 107  # sockaddr_un
READ_BYTES = 256 << 10
RETRY_S = 0.02
SPAWN_TIMEOUT_S = 8.0
CLOSE_TIMEOUT_S = 1.0
LOST = "The wire, which nodes on this machine hear each other through, is gone."


class WireClient:
    """`send` never blocks: the engine limits the queue by `queued` and `queued_bytes`."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader, self._writer = reader, writer
        self._backlog: list[frames.FromWire] = []
        self._frames = frames.Reader()
        self._queue: deque[bytes] = deque()
        self._queued = asyncio.Event()
        self._tasks: list[asyncio.Task[None]] = []
        self.queued_bytes = 0

    @property
    def queued(self) -> int:
        return len(self._queue)

    async def handshake(self, hello: frames.Hello) -> frames.Ring | None:
        """Returns the node's first ring, or None if the wire exits first. Raises `Unavailable`."""
        try:
            self._writer.write(frames.encode(hello))
            while not self._backlog:
                if not (data := await self._reader.read(READ_BYTES)):
                    return None
                self._backlog = [frames.decode_from_wire(body) for body in self._frames.feed(data)]
        except ConnectionError:
            return None
        first = self._backlog.pop(0)
        if isinstance(first, frames.Ring):
            return first
        raise Unavailable(first.reason if isinstance(first, frames.Refused) else "The wire did not answer a hello.")

    def listen(self, on_frame: Callable[[frames.FromWire], None], on_lost: Callable[[str], None]) -> None:
        """Start reading and writing. `on_lost` is called at most once."""
        loop = asyncio.get_running_loop()
        self._tasks = [loop.create_task(self._read(on_frame, on_lost)), loop.create_task(self._write())]

    def send(self, message: frames.FromEngine) -> None:
        frame = frames.encode(message)
        self._queue.append(frame)
        self.queued_bytes += len(frame)
        self._queued.set()

    async def close(self) -> None:
        """No callback runs after this. Never raises."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        self._writer.transport.abort()
        with contextlib.suppress(OSError, TimeoutError):
            async with time_limit(CLOSE_TIMEOUT_S):
                await self._writer.wait_closed()

    async def _read(self, on_frame: Callable[[frames.FromWire], None], on_lost: Callable[[str], None]) -> None:
        reason = LOST
        try:
            for message in self._backlog:
                on_frame(message)
            while data := await self._reader.read(READ_BYTES):
                for body in self._frames.feed(data):
                    message = frames.decode_from_wire(body)
                    if isinstance(message, frames.Refused):
                        reason = f"The wire hung up: {message.reason}"
                    else:
                        on_frame(message)
        except OSError:
            pass
        except InvalidInput as error:
            reason = error.message
        self._writer.transport.abort()
        for task in self._tasks:
            if task is not asyncio.current_task():
                task.cancel()
        on_lost(reason)

    async def _write(self) -> None:
        """The read task reports a broken connection."""
        with contextlib.suppress(OSError):
            while True:
                await self._queued.wait()
                while self._queue:
                    frame = self._queue.popleft()
                    self.queued_bytes -= len(frame)
                    self._writer.write(frame)
                    await self._writer.drain()
                self._queued.clear()


async def connect(path: Path, hello: frames.Hello, timeout_s: float) -> tuple[WireClient, frames.Ring]:
    """Returns the client and its first ring. Raises `Unavailable`."""
    try:
        async with time_limit(timeout_s):
            while (opened := await _try_connect(path, hello)) is None:  # noqa: ASYNC110 - the wire is another process
                await asyncio.sleep(RETRY_S)
            return opened
    except TimeoutError:
        raise Unavailable(f"No wire answers at {path}.") from None
    except QuireError as error:
        raise Unavailable(error.message) from None


async def _try_connect(path: Path, hello: frames.Hello) -> tuple[WireClient, frames.Ring] | None:
    """None if the wire is not listening yet, or is exiting."""
    try:
        reader, writer = await asyncio.open_unix_connection(path)
    except (FileNotFoundError, ConnectionError):
        await _start_wire(path)
        return None
    except OSError as error:
        raise Unavailable(f"{path} cannot be connected to: {error.strerror or error}.") from None
    client, ring = WireClient(reader, writer), None
    try:
        ring = await client.handshake(hello)
        return None if ring is None else (client, ring)
    finally:
        if ring is None:
            await client.close()


async def _start_wire(path: Path) -> None:
    """Safe against concurrent starts. Raises `Unavailable`."""
    if len(os.fsencode(path)) > PATH_BYTES_MAX:
        raise Unavailable(f"The path of the wire's socket is longer than {PATH_BYTES_MAX} bytes: {path}.")
    python_path = os.pathsep.join([str(ROOT), *filter(None, [os.environ.get("PYTHONPATH")])])
    try:
        result = await aio.run(
            *(sys.executable, "-P", "-m", "cluster.engine.wire", os.fspath(path)),
            timeout_s=SPAWN_TIMEOUT_S,
            environment={**os.environ, "PYTHONPATH": python_path},
            isolated=False,  # other nodes may already use the forked server
            stdout=asyncio.subprocess.DEVNULL,
            start_new_session=True,
        )
    except TimedOut:
        raise Unavailable("The wire could not be started in time.") from None
    if result.status:
        raise Unavailable(f"The wire could not be started: {result.last_error or 'no reason given'}.")
