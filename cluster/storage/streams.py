"""Reads images into sockets and writes them from sockets. `extents.py` does so in a process, which may hang."""

from __future__ import annotations

import asyncio
import contextlib
import socket
import sys
from asyncio.subprocess import DEVNULL, PIPE

from cluster.deadline import within
from cluster.errors import TaskFailed
from cluster.storage import extents
from cluster.storage.subprocesses import END_S


async def read(path: str, sink: socket.socket, digests: str = "") -> None:
    """With `digests`, a file that records what was read, only the changes since then. Raises TaskFailed."""
    await _run("changes" if digests else "read", path, digests, sink=sink)


async def write(path: str, stream: socket.socket, *, over: bool = False) -> None:
    """Returns when the whole image is on disk. Raises TaskFailed."""
    await _run("patch" if over else "write", path, stream=stream)


async def _run(
    way: str,
    path: str,
    digests: str = "",
    *,
    stream: socket.socket | int = DEVNULL,
    sink: socket.socket | int = DEVNULL,
) -> None:
    stdin, stdout = (each if isinstance(each, int) else each.fileno() for each in (stream, sink))
    process = await asyncio.create_subprocess_exec(
        sys.executable, "-I", "-S", extents.__file__, way, path, digests, stdin=stdin, stdout=stdout, stderr=PIPE
    )
    try:
        trouble = (await process.communicate())[1]
    finally:
        if process.returncode is None:
            with contextlib.suppress(ProcessLookupError):
                process.kill()
            with contextlib.suppress(TimeoutError):
                await within(process.wait(), END_S)
    if process.returncode:
        raise TaskFailed(trouble.decode(errors="replace").strip() or f"The copy of {path} was interrupted.")
