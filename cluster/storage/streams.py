"""Reads volumes into sockets and writes them from sockets, each in a process, which may hang."""

from __future__ import annotations

import socket
import sys
from asyncio.subprocess import DEVNULL
from collections.abc import Mapping, Sequence

from cluster.errors import TaskFailed
from cluster.guests.source import Source
from cluster.process import aio
from cluster.process.base import SYSTEM_ENVIRONMENT
from cluster.storage import extents, worker_calls

_EXTENTS = (sys.executable, "-I", "-S", extents.__file__)
_CONTENTS = worker_calls.command("cluster.storage.contents")
_EXPORTS = worker_calls.command("cluster.storage.exports")


async def read(path: str, sink: socket.socket, digests: str = "") -> None:
    """With `digests`, a file that records what was read, only the changes since then. Raises TaskFailed."""
    await _run((*_EXTENTS, "changes" if digests else "read", path, digests), path, sink=sink)


async def write(path: str, stream: socket.socket, *, over: bool = False) -> None:
    """Returns when the whole image is on disk. Raises TaskFailed."""
    await _run((*_EXTENTS, "patch" if over else "write", path), path, stream=stream)


async def read_content(source: Source, sink: socket.socket, digests: str, snapshot: str = "") -> None:
    """As `read`, of the disk that a guest sees. `snapshot` is one inside a qcow2 image."""
    command = (*_CONTENTS, "send", source.path, source.format, digests, snapshot)
    await _run(command, source.path, worker_calls.environment(), sink=sink)


async def write_content(target: Source, stream: socket.socket) -> None:
    await _run(
        (*_CONTENTS, "receive", target.path, target.format), target.path, worker_calls.environment(), stream=stream
    )


async def export_volume(source: Source, sink: socket.socket, stream_format: str, snapshot: str) -> None:
    command = (*_EXPORTS, "export", stream_format, source.path, source.format, snapshot)
    await _run(command, source.path, worker_calls.environment(), sink=sink)


async def import_volume(target: Source, stream: socket.socket, stream_format: str, size: int) -> None:
    """`size` is the stream's header, which the caller has read."""
    command = (*_EXPORTS, "import", stream_format, target.path, target.format, str(size))
    await _run(command, target.path, worker_calls.environment(), stream=stream)


async def send_dataset(snapshot: str, since: str, sink: socket.socket, *, alone: bool = False) -> None:
    """`snapshot` is a full name, and `since` is `@SNAPSHOT`, `#BOOKMARK` or empty.

    A stream since a snapshot includes all snapshots in between, unless it is sent `alone`."""
    base = ("-I" if since.startswith("@") and not alone else "-i", since) if since else ()
    command = ("zfs", "send", "--large-block", "--compressed", *base, snapshot)
    await _run(command, snapshot, SYSTEM_ENVIRONMENT, sink=sink)


async def verify_dataset(snapshot: str, since: str = "") -> None:
    """Makes ZFS compare each block with its checksum. Raises TaskFailed if one is damaged beyond repair.

    With `since`, a `@SNAPSHOT`, it reads the changes in all snapshots after that one."""
    base = ("-I", since) if since else ()
    sink, stream = socket.socketpair()
    with sink:
        with stream:  # ZFS 2.1 cannot send to /dev/null
            discarding = await aio.start("cat", stdin=stream, stdout=DEVNULL, env=SYSTEM_ENVIRONMENT)
        await _run(("zfs", "send", "--raw", *base, snapshot), snapshot, SYSTEM_ENVIRONMENT, sink=sink)
    await discarding.wait()


async def receive_dataset(dataset: str, stream: socket.socket, *, force: bool, origin: str = "") -> None:
    """`force` is for incremental streams: it discards the changes and snapshots that are newer than their base.

    With `origin`, the full name of that base, the dataset is created as its clone."""
    options = (*(("-F",) if force else ()), *(("-o", f"origin={origin}") if origin else ()))
    command = ("zfs", "receive", "-u", *options, dataset)
    await _run(command, dataset, SYSTEM_ENVIRONMENT, stream=stream)


async def _run(
    command: Sequence[str],
    path: str,
    environment: Mapping[str, str] | None = None,
    *,
    stream: socket.socket | int = DEVNULL,
    sink: socket.socket | int = DEVNULL,
) -> None:
    result = await aio.run(*command, timeout_s=None, environment=environment, isolated=False, stdin=stream, stdout=sink)
    if result.status:
        raise TaskFailed(result.stderr or f"The copy of {path} was interrupted.")
