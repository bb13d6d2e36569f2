"""Copies the blocks that a VM writes during its live migration into its replica, in place.

The replica must remain usable for a failover. A ZFS volume can be rolled back to its snapshot. An image file gets an
undo log: a patch that leads back to the committed generation, which `receiving.settle` applies like any other.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator, Sequence
from typing import BinaryIO

from cluster.storage import durable
from cluster.storage.replicas import chunks, nbd, receiving
from cluster.storage.replicas.chunks import BLOCK_BYTES, Frame
from cluster.storage.replicas.disks import Disk, check_room, open_image
from cluster.storage.replicas.receiving import ReplicaDisk

MODIFIED = "migrating"  # the image's name while it matches no generation
BATCH_BLOCKS = 256


def send(socket: str, bitmap: str, disk_count: int, stream: BinaryIO, *, is_last: bool) -> int:
    """Sends one round: the blocks that the bitmap marks. Returns their size."""
    size = 0
    for index in range(disk_count):
        export = nbd.Export(socket=socket, name=str(index), context=f"qemu:dirty-bitmap:{bitmap}")
        with contextlib.closing(export):
            for start, end, state in export.extents():
                for offset in range(start - start % BLOCK_BYTES, end, BLOCK_BYTES) if state & nbd.DIRTY else ():
                    block = export.read(offset, min(BLOCK_BYTES, export.size - offset))
                    stream.write(chunks.frame(index, offset, block))
                    size += len(block)
    stream.write(chunks.mark(chunks.END if is_last else chunks.BEAT))
    return size


def receive(disks: Sequence[ReplicaDisk], devices: Sequence[str], generation: str, stream: BinaryIO) -> None:
    """Writes to either image files or ZFS `devices`. Returns when they are flushed and closed."""
    with receiving.locked(disks), contextlib.ExitStack() as opened:
        logs = [opened.enter_context(contextlib.closing(_UndoLog(disk, generation))) for disk in disks]
        paths = [(str(disk.folder / MODIFIED), disk.format) for disk in disks] + [(each, "raw") for each in devices]
        images = [opened.enter_context(contextlib.closing(open_image(*each, writable=True))) for each in paths]
        for batch in _batches(stream):
            for index in {frame[1] for frame in batch}:
                frames = [frame for frame in batch if frame[1] == index]
                if logs:
                    logs[index].save(images[index], frames)
                for frame in frames:
                    receiving.write_frame(images[index], frame)
                images[index].flush()


def _batches(stream: BinaryIO) -> Iterator[list[Frame]]:
    """A batch ends with its round at the latest, so that little is left to write during the downtime."""
    batch: list[Frame] = []
    for frame in chunks.frames(stream, with_beats=True):
        if frame[0] != chunks.BEAT:
            batch.append(frame)
        if frame[0] == chunks.BEAT or len(batch) >= BATCH_BLOCKS:
            yield batch
            batch = []
    yield batch


class _UndoLog:
    """At any crash, the file is a complete patch with the original content of every block that was overwritten."""

    def __init__(self, disk: ReplicaDisk, generation: str) -> None:
        self._folder = disk.folder
        self._saved: set[int] = set()
        path = disk.folder / f"{generation}.from.{MODIFIED}"
        self._file = os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, receiving.IMAGE_MODE), "wb")
        self._end()
        durable.flush(disk.folder)
        (disk.folder / generation).rename(disk.folder / MODIFIED)
        durable.flush(disk.folder)

    def save(self, image: Disk, frames: Sequence[Frame]) -> None:
        """Appends behind the end marker, and disables that marker with a one-byte write once the rest is on disk."""
        lengths = {offset: length for _, _, offset, length, _ in frames if offset not in self._saved}
        if not lengths:
            return
        check_room(self._folder)
        previous_end = self._file.tell() - chunks.HEAD.size
        for offset, length in lengths.items():
            self._file.write(chunks.frame(0, offset, image.read(offset, length)))
        self._end()
        os.pwrite(self._file.fileno(), bytes([chunks.BEAT]), previous_end)
        os.fdatasync(self._file.fileno())
        self._saved.update(lengths)

    def close(self) -> None:
        self._file.close()

    def _end(self) -> None:
        self._file.write(chunks.mark(chunks.END))
        self._file.flush()
        os.fdatasync(self._file.fileno())
