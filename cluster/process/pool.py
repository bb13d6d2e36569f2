"""Limits the processes that access a storage, so that a hung storage cannot block the daemon or exhaust the host.

A process that waits for a dead file server cannot be killed. It keeps its slot until it exits, and nothing starts while
all slots are taken.
"""

from __future__ import annotations

import asyncio
import contextlib
from asyncio.subprocess import PIPE, Process
from collections.abc import AsyncIterator, Callable, Mapping

from cluster.deadline import time_limit, within
from cluster.message import Message
from cluster.process import aio
from cluster.process.base import Result, TimedOut, cannot_run

SILENT = Message("The storage is not responding.")
IDLE_S = 10.0  # a task makes several calls, seconds apart, and each is cheaper than the start of a worker
LINE_BYTES_MAX = 256 << 20


class ProcessPool:
    """The processes for one storage and purpose, at most `at_once` at a time."""

    def __init__(self, at_once: int = 1) -> None:
        self._slots = asyncio.Semaphore(at_once)
        self._killed: set[asyncio.Task[None]] = set()
        self._idle: dict[Process, tuple[tuple[str, ...], asyncio.TimerHandle]] = {}

    async def run(
        self, *command: str, timeout_s: float, given: bytes = b"", environment: Mapping[str, str] | None = None
    ) -> Result:
        """As `aio.run`. The timeout includes the wait for a slot."""
        async with self._process(command, timeout_s, environment) as process:
            return await aio.communicate(process, command[0], given)

    async def ask(
        self,
        *command: str,
        timeout_s: float,
        line: bytes,
        environment: Mapping[str, str],
        on_progress: Callable[[float], None],
    ) -> Result:
        """Send one request to a worker that responds line by line. The worker is reused for `IDLE_S`."""
        async with self._process(command, timeout_s, environment) as process:
            assert process.stdin is not None and process.stdout is not None
            process.stdin.write(line + b"\n")
            while (answer := await process.stdout.readline()).startswith(b"%"):
                on_progress(float(answer[1:]))
            if answer:
                timer = asyncio.get_running_loop().call_later(IDLE_S, self._dismiss, process)
                self._idle[process] = command, timer
                return Result(0, answer, "")
            return await aio.communicate(process, command[0])

    async def close(self) -> None:
        """Does not wait for processes that hang in the kernel."""
        for process in list(self._idle):
            self._dismiss(process)
            with contextlib.suppress(TimeoutError):
                await within(process.wait(), aio.END_S)
        for task in self._killed:
            task.cancel()
        await asyncio.gather(*self._killed, return_exceptions=True)

    @contextlib.asynccontextmanager
    async def _process(
        self, command: tuple[str, ...], timeout_s: float, environment: Mapping[str, str] | None
    ) -> AsyncIterator[Process]:
        process: Process | None = None
        has_slot = False
        try:
            async with time_limit(timeout_s):
                has_slot = await self._slots.acquire()
                process = self._wake(command) or await aio.start(
                    *command, env=environment, stderr=PIPE, umask=aio.UMASK, limit=LINE_BYTES_MAX
                )
                yield process
        except TimeoutError:
            raise TimedOut(SILENT) from None
        except OSError as error:
            raise cannot_run(command[0], error) from None
        finally:
            if process is not None and process.returncode is None and process not in self._idle:
                self._kill(process)
            elif has_slot:
                self._slots.release()

    def _wake(self, command: tuple[str, ...]) -> Process | None:
        for process, (its_command, timer) in reversed(self._idle.items()):  # the latest, so that spare workers expire
            if its_command == command and process.returncode is None:
                timer.cancel()
                del self._idle[process]
                return process
        return None

    def _dismiss(self, process: Process) -> None:
        if (idle := self._idle.pop(process, None)) is not None and process.stdin is not None:
            idle[1].cancel()
            process.stdin.close()

    def _kill(self, process: Process) -> None:
        aio.kill_group(process)
        task = asyncio.create_task(self._await_end(process))
        self._killed.add(task)
        task.add_done_callback(self._killed.discard)

    async def _await_end(self, process: Process) -> None:
        await process.wait()
        self._slots.release()
