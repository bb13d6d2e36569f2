"""The daemon's side of `cluster/control/relay.py`."""

from __future__ import annotations

import contextlib
import sys
from asyncio.subprocess import STDOUT, Process
from collections.abc import AsyncIterator, Callable

from cluster import codec
from cluster.control.relay import Job
from cluster.deadline import time_limit
from cluster.process import aio
from cluster.storage.worker_calls import environment

START_S = 60.0


class RelayFailed(Exception):
    """Its argument is the reason."""


class Relay:
    def __init__(self, process: Process, on_report: Callable[[str, str], None]) -> None:
        assert process.stdin is not None and process.stdout is not None
        self._input, self._output, self._on_report = process.stdin, process.stdout, on_report

    async def until(self, expected: str | None) -> str:
        """The text of the next report of this kind. Raises RelayFailed, which is all that ends a wait for None."""
        last = ""
        while line := (await self._output.readline()).decode(errors="replace").strip():
            word, _, text = line.partition(" ")
            if word == expected:
                return text
            if word == "failed":
                raise RelayFailed(text)
            self._on_report(word, text)
            last = "" if word in ("sent", "refused") else f": {line}"
        raise RelayFailed(f"The relay process exited{last}")

    async def ready(self, expected: str) -> str:
        """As `until`, for the first report."""
        try:
            async with time_limit(START_S):
                return await self.until(expected)
        except TimeoutError:
            raise RelayFailed("The relay process did not start") from None

    def release(self) -> None:
        self._input.write(b"\n")


@contextlib.asynccontextmanager
async def started(job: Job, on_report: Callable[[str, str], None] = lambda word, text: None) -> AsyncIterator[Relay]:
    """`on_report` gets the reports that nobody waits for, up to the last."""
    try:
        process = await aio.start(
            *(sys.executable, "-P", "-m", "cluster.control.relay"),
            env=environment(),
            stderr=STDOUT,
            pass_fds=[job.stream],
        )
    except OSError as error:
        raise RelayFailed(f"Cannot start the relay process: {error.strerror}") from None
    assert process.stdin is not None
    relay = Relay(process, on_report)
    try:
        process.stdin.write(codec.to_json(job) + b"\n")
        yield relay
    finally:
        process.stdin.close()
        try:
            with contextlib.suppress(TimeoutError):
                async with time_limit(aio.END_S):
                    with contextlib.suppress(RelayFailed):
                        await relay.until(None)
                    await process.wait()
        finally:
            if process.returncode is None:
                with contextlib.suppress(ProcessLookupError):
                    process.kill()
