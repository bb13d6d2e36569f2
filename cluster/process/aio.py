"""Runs programs on the event loop. `options` are Popen's."""

from __future__ import annotations

import asyncio
import contextlib
import os
import signal
from asyncio.subprocess import DEVNULL, PIPE, Process
from collections.abc import Mapping
from typing import Any

from cluster.deadline import time_limit, within
from cluster.process.base import READ_BYTES, Capture, Result, cannot_run, result_of, timed_out

END_S = 5.0
UMASK = 0o022


async def run(
    *command: str,
    timeout_s: float | None,
    given: bytes = b"",
    environment: Mapping[str, str] | None = None,
    isolated: bool = True,
    **options: Any,
) -> Result:
    """As `blocking.run`. A timeout or cancellation kills the program.

    An `isolated` program has its own session and the usual umask. It is killed with its children and not waited for,
    because it may hang in the kernel. Any other inherits both, and gets `END_S` to release its files."""
    defaults: dict[str, Any] = {"stdin": PIPE if given else DEVNULL, "stderr": PIPE}
    defaults |= {"umask": UMASK} if isolated else {"start_new_session": False}
    try:
        process = await start(*command, env=environment, **defaults | options)
    except OSError as error:
        raise cannot_run(command[0], error) from None
    try:
        async with time_limit(timeout_s):
            return await communicate(process, command[0], given)
    except TimeoutError:
        raise timed_out(command[0], timeout_s) from None
    finally:
        if process.returncode is None and isolated:
            kill_group(process)
        elif process.returncode is None:
            with contextlib.suppress(ProcessLookupError, TimeoutError):
                process.kill()
                await within(process.wait(), END_S)


async def start(*command: str, **options: Any) -> Process:
    """Start a worker in its own session, with pipes for input and output. The caller ends it. Raises OSError."""
    defaults: dict[str, Any] = {"stdin": PIPE, "stdout": PIPE, "start_new_session": True}
    return await asyncio.create_subprocess_exec(*command, **defaults | options)


async def launch(*command: str, **options: Any) -> int:
    """Run a launcher such as `setsid --fork`, which is never killed. Returns its exit status. Raises OSError."""
    defaults: dict[str, Any] = {"stdin": DEVNULL, "stdout": DEVNULL}  # a pipe would stay open in the launched program
    process = await asyncio.create_subprocess_exec(*command, **defaults | options)
    return await process.wait()


async def communicate(process: Process, program: str, given: bytes = b"") -> Result:
    """As `Process.communicate`, which has no output limit."""
    if process.stdin:
        process.stdin.write(given)
        process.stdin.close()
    output, stderr = await asyncio.gather(_capture(process.stdout), _capture(process.stderr))
    return result_of(program, await process.wait(), output, stderr)


def kill_group(process: Process) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)


async def _capture(stream: asyncio.StreamReader | None) -> Capture:
    capture = Capture()
    while stream and (data := await stream.read(READ_BYTES)):
        capture.add(data)
    return capture
