"""Copies an ISO image, container template or cloud image from another node that has it.

The stream is the file's size in eight bytes, then the file. The receiver closes it.
"""

from __future__ import annotations

import asyncio
import contextlib
import shutil
import struct
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from cluster.control.line import BLOCK_BYTES, Line
from cluster.deadline import within
from cluster.errors import InvalidInput, NotFound, PeerError, QuireError, Unavailable
from cluster.message import Message
from cluster.node.peer_lines import ImageWanted, OpenLine
from cluster.node.storage.downloads import Task
from cluster.node.storage.uploads import Uploads
from cluster.node.storage.volumes import NodeVolumes
from cluster.process import aio
from cluster.storage.names import place_of

SIZE = struct.Struct(">Q")
SILENT_S = 60.0


def is_of_library(volume: str) -> bool:
    return volume.partition(":")[2].startswith(("iso/", "import/", "vztmpl/"))


@dataclass(frozen=True, slots=True)
class Supply:
    """An image that another node is offering. `write` receives it into a file."""

    size: int
    write: Callable[[Path], Awaitable[None]]


class PeerImages:
    """`others` names the nodes that are online."""

    def __init__(
        self, volumes: NodeVolumes, uploads: Uploads, open_line: OpenLine, others: Callable[[], Iterable[str]]
    ) -> None:
        self._volumes, self._uploads, self._open_line, self._others = volumes, uploads, open_line, others

    async def give(self, volume: str) -> Line:
        if not is_of_library(volume):
            raise InvalidInput(f"{volume} is not an ISO image, container template or image to import.")
        storage, _, name = volume.partition(":")
        found = await self._volumes.look(storage, "look", name=name)
        return await send_file(found["path"], found["size"])

    async def bring(self, task: Task, volume: str, user: str, supply: Supply | None = None) -> None:
        """From `supply`, or else from the first node that has it. Raises NotFound, PeerError, Unavailable."""
        if supply is not None:
            await self._store(volume, supply.write, supply.size)
            return
        for node in self._others():
            try:
                line = await self._open_line(node, ImageWanted(volume, user))
            except QuireError as error:
                task.log(f"{node}: {error.message}")
                continue
            with contextlib.closing(line):
                task.log(f"Copying {volume} from {node}.")
                await self._store(volume, partial(receive_file, line, task=task))
            return
        raise NotFound(f"volume '{volume}' does not exist")

    async def _store(self, volume: str, write: Callable[[Path], Awaitable[None]], size: int = 0) -> None:
        storage, _, name = volume.partition(":")
        place, path = place_of(name), self._uploads.place()
        with contextlib.ExitStack() as afterwards:
            afterwards.callback(path.unlink, missing_ok=True)
            _check_room(path, size)
            await write(path)
            await self._volumes.work(
                storage, "take", source=str(path), content=place.content, file=place.file, verbatim=True
            )


def _check_room(path: Path, size: int) -> None:
    if size > shutil.disk_usage(path.parent).free:
        raise Unavailable(f"The file needs {size >> 20} MiB, but {path.parent} has too little free space.")


async def send_file(path: str, size: int) -> Line:
    # A hung storage then blocks a process, and none of the daemon's threads.
    reading = await aio.start("cat", "--", path, stdin=asyncio.subprocess.DEVNULL, start_new_session=False)
    return _FileLine(reading, size)


async def receive_file(line: Line, path: Path, task: Task | None = None) -> None:
    async def more() -> bytes:
        with contextlib.suppress(TimeoutError):
            if piece := await within(line.read(), SILENT_S):
                return piece
        raise PeerError("The transfer from the other node was interrupted. Try again.")

    head = b""
    while len(head) < SIZE.size:
        head += await more()
    (size,), told = SIZE.unpack_from(head), 0
    _check_room(path, size)
    with path.open("r+b") as file:
        done = file.write(head[SIZE.size :])
        while done < size:
            done += await asyncio.to_thread(file.write, await more())
            if task is not None and (percent := done * 100 // size) > told:
                told = percent
                task.step(Message("Downloading"), percent / 100)


class _FileLine:
    def __init__(self, reading: asyncio.subprocess.Process, size: int) -> None:
        self._reading, self._head, self._left = reading, SIZE.pack(size), size

    async def read(self) -> bytes:
        if self._head:
            head, self._head = self._head, b""
            return head
        assert self._reading.stdout is not None
        piece = await self._reading.stdout.read(BLOCK_BYTES)
        self._left -= len(piece)
        if not piece and not self._left:
            await asyncio.sleep(SILENT_S)  # a socket that is closed from here drops what a slow receiver has not taken
        return piece

    async def write(self, data: bytes) -> None:
        raise ConnectionResetError

    def close(self) -> None:
        with contextlib.suppress(ProcessLookupError):
            self._reading.kill()
