"""The daemon's side of `worker.py`. A storage that hangs blocks a process instead of one of the daemon's threads."""

from __future__ import annotations

import contextlib
import socket
from asyncio.subprocess import DEVNULL, PIPE, Process
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any

import msgspec

from cluster import codec
from cluster.control.failures import from_wire
from cluster.deadline import time_limit, within
from cluster.errors import Unavailable
from cluster.message import Message, joined
from cluster.process import aio
from cluster.process.pool import SILENT
from cluster.storage.worker_calls import command, environment

ACT_S = 6 * 3600.0
LINE_BYTES_MAX = 2 << 20
_COMMAND = command("cluster.storage.replicas.worker")


class Worker:
    def __init__(self, process: Process, streams: list[int]) -> None:
        assert process.stdin is not None and process.stderr is not None
        self._input, self._output = process.stdin, process.stderr
        self._streams = streams

    def request(self, name: str, **given: Any) -> None:
        self._input.write(codec.to_json({"act": name, "given": given, "streams": self._streams}) + b"\n")

    async def answer(self, serve: Callable[[str], Awaitable[None]] | None = None) -> Any:
        """`serve` handles the worker's requests meanwhile. Raises the operation's errors."""
        last = b""
        while line := await self._output.readline():
            if not line.startswith(b"{"):
                last = line
                continue
            message = msgspec.json.decode(line)
            if "error" in message:
                raise from_wire(message["error"])
            if "answer" in message:
                return message["answer"]
            assert serve is not None
            await serve(message["asks"])
            self._input.write(b"\n")
        raise Unavailable(
            f"The replication worker exited unexpectedly. {last.decode(errors='replace').strip()}".strip()
        )


async def ask(name: str, *, timeout_s: float = ACT_S, **given: Any) -> Any:
    """Runs an operation that needs no stream."""
    try:
        async with time_limit(timeout_s), started(name, **given) as worker:
            return await worker.answer()
    except TimeoutError:
        raise Unavailable(joined((Message("Cannot access the replica."), SILENT))) from None


@contextlib.asynccontextmanager
async def started(name: str, stream: socket.socket | None = None, **given: Any) -> AsyncIterator[Worker]:
    """The worker sends its frames to `stream`, or receives them from it."""
    async with idle(stream, cleans_up=name == "receive") as worker:
        worker.request(name, **given)
        yield worker


@contextlib.asynccontextmanager
async def idle(stream: socket.socket | None, *, cleans_up: bool = False) -> AsyncIterator[Worker]:
    """A worker that waits for requests. One that `cleans_up` at the end of its stream gets time for that."""
    inherited = [stream.fileno()] if stream else []
    try:
        process = await aio.start(
            *_COMMAND,
            env=environment(),
            stdout=DEVNULL,
            stderr=PIPE,
            pass_fds=inherited,
            umask=0o022,
            limit=LINE_BYTES_MAX,
        )
    except OSError as error:
        raise Unavailable(f"Cannot start the replication worker: {error.strerror}.") from None
    assert process.stdin is not None
    try:
        yield Worker(process, inherited)
    finally:
        process.stdin.close()
        if cleans_up:
            with contextlib.suppress(TimeoutError):
                await within(process.wait(), aio.END_S)
        aio.kill_group(process)
        with contextlib.suppress(TimeoutError, RuntimeError):  # the latter: its answer is still being read
            await within(process.communicate(), aio.END_S)
        with contextlib.suppress(OSError):  # what it did not read any more; else asyncio logs that
            await within(process.stdin.wait_closed(), aio.END_S)
