"""Runs what touches a storage in processes of its own, so that a storage that hangs holds up nobody.

A file server that is gone leaves whoever asks for a file waiting in the kernel, where no signal reaches. Such a process
is left behind; it keeps its place, and when all places are taken nothing more is begun.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import signal
from collections.abc import AsyncIterator, Mapping
from dataclasses import dataclass

from cluster.deadline import time_limit, within
from cluster.errors import Unavailable
from cluster.message import Message
from cluster.storage import progress

SILENT = Message("The storage is not responding.")
IDLE_S = 10.0  # a task makes several calls, seconds apart, and each is cheaper than the start of a worker
END_S = 5.0
LINE_BYTES_MAX = 256 << 20


@dataclass(frozen=True, slots=True)
class Ran:
    """How a program ended, and what it said."""

    status: int
    output: bytes
    trouble: str


class Subprocesses:
    """What runs for one storage and one purpose, at most `at_once` at a time."""

    def __init__(self, at_once: int = 1) -> None:
        self._places = asyncio.Semaphore(at_once)
        self._left: set[asyncio.Task[None]] = set()
        self._idle: dict[asyncio.subprocess.Process, tuple[tuple[str, ...], asyncio.TimerHandle]] = {}

    async def run(
        self, *command: str, timeout_s: float, given: bytes = b"", environment: Mapping[str, str] | None = None
    ) -> Ran:
        """`given` is what the program reads. Raises Unavailable when it has not ended in time, or had no place."""
        async with self._process(command, timeout_s, environment) as process:
            output, trouble = await process.communicate(given)
        return Ran(process.returncode or 0, output, trouble.decode(errors="replace").strip())

    async def ask(self, *command: str, timeout_s: float, line: bytes, environment: Mapping[str, str]) -> Ran:
        """As `run`, of a program that answers line by line until its input ends. It waits a moment for the next."""
        async with self._process(command, timeout_s, environment) as process:
            assert process.stdin is not None and process.stdout is not None
            process.stdin.write(line + b"\n")
            while (answer := await process.stdout.readline()).startswith(b"%"):
                progress.report(float(answer[1:]))
            if answer:
                timer = asyncio.get_running_loop().call_later(IDLE_S, self._dismiss, process)
                self._idle[process] = command, timer
                return Ran(0, answer, "")
            trouble = (await process.communicate())[1]
        return Ran(process.returncode or 0, b"", trouble.decode(errors="replace").strip())

    async def close(self) -> None:
        """What hangs in the kernel is not waited for."""
        for process in list(self._idle):
            self._dismiss(process)
            with contextlib.suppress(TimeoutError):
                await within(process.wait(), END_S)
        for task in self._left:
            task.cancel()
        await asyncio.gather(*self._left, return_exceptions=True)

    @contextlib.asynccontextmanager
    async def _process(
        self, command: tuple[str, ...], timeout_s: float, environment: Mapping[str, str] | None
    ) -> AsyncIterator[asyncio.subprocess.Process]:
        process: asyncio.subprocess.Process | None = None
        has_place = False
        try:
            async with time_limit(timeout_s):
                has_place = await self._places.acquire()
                process = self._wake(command) or await asyncio.create_subprocess_exec(
                    *command, env=environment, stdin=asyncio.subprocess.PIPE, stdout=asyncio.subprocess.PIPE,
                    stderr=asyncio.subprocess.PIPE, start_new_session=True, umask=0o022, limit=LINE_BYTES_MAX,
                )  # fmt: skip
                yield process
        except TimeoutError:
            raise Unavailable(SILENT) from None
        except OSError as error:
            raise Unavailable(f"Cannot run {command[0]}: {error.strerror}.") from None
        finally:
            if process is not None and process.returncode is None and process not in self._idle:
                self._leave(process)
            elif has_place:
                self._places.release()

    def _wake(self, command: tuple[str, ...]) -> asyncio.subprocess.Process | None:
        for process, (its_command, timer) in self._idle.items():
            if its_command == command and process.returncode is None:
                timer.cancel()
                del self._idle[process]
                return process
        return None

    def _dismiss(self, process: asyncio.subprocess.Process) -> None:
        if (idle := self._idle.pop(process, None)) is not None and process.stdin is not None:
            idle[1].cancel()
            process.stdin.close()

    def _leave(self, process: asyncio.subprocess.Process) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)  # with what it has started
        task = asyncio.create_task(self._await_end(process))
        self._left.add(task)
        task.add_done_callback(self._left.discard)

    async def _await_end(self, process: asyncio.subprocess.Process) -> None:
        await process.wait()
        self._places.release()
