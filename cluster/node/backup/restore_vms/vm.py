"""One file restore VM: starts it on the first request, and sends it one request at a time."""

from __future__ import annotations

import asyncio
import contextlib
import json
import logging
import os
import signal
import socket
from pathlib import Path

from cluster.control.failures import from_wire
from cluster.deadline import time_limit, within
from cluster.errors import QuireError, TaskFailed
from cluster.message import Message
from cluster.node.backup.restore_vms.replies import DATA_BYTES_MAX, Reply, receive
from cluster.process import aio
from cluster.storage.worker_calls import command, environment

REPLY_S, STOP_S = 600.0, 5.0  # replaying a large journal in emulation takes minutes
log = logging.getLogger(__name__)


class RestoreVm:
    def __init__(self, backup: str, version: str, scratch: Path) -> None:
        self._arguments = (backup, version, str(scratch))
        self._turn = asyncio.Lock()
        self._process: asyncio.subprocess.Process | None = None
        self._channel: tuple[asyncio.StreamReader, asyncio.StreamWriter] | None = None
        self._stopping: asyncio.Task[bytes] | None = None

    @property
    def has_ended(self) -> bool:
        return self._stopping is not None or (self._process is not None and self._process.returncode is not None)

    async def call(self, **request: object) -> tuple[Reply, bytes]:
        """Raises QuireError if the VM fails, and stops it."""
        async with self._turn:
            try:
                async with time_limit(REPLY_S):
                    reader, writer = self._channel or await self._start()
                    writer.write(json.dumps(request).encode() + b"\n")
                    await writer.drain()
                    return await receive(reader)
            except (EOFError, OSError, ValueError) as error:
                raise self._failure(error, await self.stop()) from None
            except asyncio.CancelledError:
                await self.stop()  # the next request would get this one's reply
                raise

    async def stop(self) -> bytes:
        """Returns the supervisor's report."""
        self._stopping = self._stopping or asyncio.create_task(self._stop())
        return await asyncio.shield(self._stopping)

    async def _start(self) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        ours, theirs = socket.socketpair()
        with theirs:
            theirs.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, DATA_BYTES_MAX)
            channel = await asyncio.open_unix_connection(sock=ours, limit=DATA_BYTES_MAX)
            self._channel = channel
            self._process = await aio.start(
                *command("cluster.backup.restore_vm.supervisor"),
                str(theirs.fileno()),
                *self._arguments,
                env=environment(),
                pass_fds=[theirs.fileno()],
                cwd="/",
            )
        if self._stopping:  # before there was a process to stop
            await self._stop()
        await receive(channel[0])
        return channel

    async def _stop(self) -> bytes:
        if self._channel:
            self._channel[1].transport.abort()
        if (process := self._process) is None:
            return b""
        assert process.stdin is not None
        process.stdin.close()
        with contextlib.suppress(TimeoutError):
            return (await within(process.communicate(), STOP_S))[0]
        with contextlib.suppress(ProcessLookupError, TimeoutError):  # it may hang on a dead storage
            os.killpg(process.pid, signal.SIGKILL)
            await within(process.wait(), STOP_S)
        return b""

    def _failure(self, error: Exception, report: bytes) -> QuireError:
        ending = json.loads(report or b"{}")
        if "error" in ending:
            return from_wire(ending["error"])
        backup, console = self._arguments[0], ending.get("console")
        log.warning(
            "The file restore VM of %s failed: %s %s. Console: %r", backup, type(error).__name__, error, console
        )
        return TaskFailed(Message("The file restore VM failed. See the daemon's log, or restore the whole disk."))
