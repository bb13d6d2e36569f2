"""The daemon's side of `cluster/control/relay.py` and `live_relay.py`."""

from __future__ import annotations

import contextlib
import socket
import sys
from asyncio.subprocess import STDOUT, Process
from collections.abc import AsyncIterator, Callable

from msgspec.structs import replace

from cluster import codec
from cluster.control.relay import Job
from cluster.deadline import time_limit
from cluster.errors import PeerError
from cluster.process import aio
from cluster.storage.worker_calls import environment

START_S = 60.0

OnReport = Callable[[str, str], None]


class RelayFailed(Exception):
    """Its argument is the reason."""


class Relay:
    def __init__(self, process: Process, on_report: OnReport) -> None:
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


class LiveRelay:
    def __init__(self, relay: Relay, sockets: socket.socket) -> None:
        self.ready, self.until, self._sockets = relay.ready, relay.until, sockets

    def attach(self, number: int, connection: socket.socket) -> None:
        """The caller then closes its copy, so that QEMU notices when the relay exits."""
        with contextlib.suppress(OSError):  # the relay has exited, which `until` reports
            socket.send_fds(self._sockets, [bytes([number])], [connection.fileno()])


def interrupted(target: str, address: str, reason: object) -> PeerError:
    return PeerError(f"The transfer to {target} at {address} was interrupted: {reason}.")


@contextlib.asynccontextmanager
async def started_live(job: Job, on_report: OnReport = lambda word, text: None) -> AsyncIterator[LiveRelay]:
    """Sets the job's `stream`."""
    ours, theirs = socket.socketpair()
    with ours, theirs:
        async with started(replace(job, stream=theirs.fileno()), on_report, "live_relay") as relay:
            theirs.close()
            yield LiveRelay(relay, ours)


@contextlib.asynccontextmanager
async def started(
    job: Job, on_report: OnReport = lambda word, text: None, module: str = "relay"
) -> AsyncIterator[Relay]:
    """`on_report` gets the reports that nobody waits for, up to the last."""
    try:
        process = await aio.start(
            *(sys.executable, "-P", "-m", f"cluster.control.{module}"),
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
