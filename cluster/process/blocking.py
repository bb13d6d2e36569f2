"""Runs a program and blocks. It stays in the caller's process group, so killing a worker also kills its programs."""

from __future__ import annotations

import os
import selectors
import subprocess
import time
from collections.abc import Mapping
from subprocess import DEVNULL, PIPE
from typing import Any

from cluster.errors import TaskFailed, Unavailable
from cluster.process.base import READ_BYTES, Capture, Result, cannot_run, result_of, timed_out
from cluster.process.descriptors import memory_file

FIRST_LINES, LAST_LINES = slice(3), slice(-3, None)


def run(
    *command: str,
    timeout_s: float | None,
    given: bytes = b"",
    environment: Mapping[str, str] | None = None,
    **options: Any,
) -> Result:
    """`given` is the input, and `options` are Popen's. Raises TimedOut or Unavailable, but not for an exit status."""
    try:
        with open(memory_file("stdin"), "r+b") as stdin:  # unlike a pipe, it takes any input without blocking
            stdin.write(given)
            stdin.seek(0)
            defaults: dict[str, Any] = {"stdin": stdin if given else DEVNULL, "stdout": PIPE, "stderr": PIPE}
            process = subprocess.Popen(command, env=environment, **defaults | options)
    except OSError as error:
        raise cannot_run(command[0], error) from None
    with process:
        try:
            return _communicate(process, command[0], timeout_s)
        except subprocess.TimeoutExpired:
            raise timed_out(command[0], timeout_s) from None
        finally:
            process.kill()


def output(*command: str, good: tuple[int, ...] = (0,), reason: slice = LAST_LINES, **options: Any) -> bytes:
    """For a worker, whose time the daemon limits. Raises TaskFailed with the `reason` lines of the error output."""
    try:
        result = run(*command, timeout_s=None, **options)
    except Unavailable as error:
        raise TaskFailed(error.message) from None
    if result.status not in good:
        lines = (result.stderr or result.text.strip()).splitlines()
        raise TaskFailed(" ".join(lines[reason])[-2000:] or f"{command[0]} failed.")
    return result.output


def _communicate(process: subprocess.Popen[Any], program: str, timeout_s: float | None) -> Result:
    """As `Popen.communicate`, which has no output limit."""
    started_s, stdout, stderr = time.monotonic(), Capture(), Capture()

    def left_s() -> float | None:
        return None if timeout_s is None else max(started_s + timeout_s - time.monotonic(), 0)

    with selectors.PollSelector() as selector:
        for pipe, capture in ((process.stdout, stdout), (process.stderr, stderr)):
            if pipe:
                selector.register(pipe, selectors.EVENT_READ, capture)
        while selector.get_map() and left_s() != 0:
            for key, _ in selector.select(left_s()):
                if data := os.read(key.fd, READ_BYTES):
                    key.data.add(data)
                else:
                    selector.unregister(key.fd)
        if selector.get_map():
            raise timed_out(program, timeout_s)
    return result_of(program, process.wait(left_s()), stdout, stderr)
