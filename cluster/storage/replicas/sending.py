"""Streams the chunks of a guest's disks that the target lacks.

Changes are found by QEMU's dirty bitmap or a file's stamp. Otherwise each chunk is compared with the target's digest.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import shutil
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import IO

from cluster.errors import Changed, Conflict
from cluster.message import Message
from cluster.storage.replicas import chunks, nbd, receiving
from cluster.storage.replicas.chunks import CHUNK_BYTES, DIGEST_BYTES, NO_DIGEST, SourceDisk
from cluster.storage.replicas.disks import Disk, RawFile, Served, check_room, open_image, stamp_of

BEAT_S = 1.0
FICLONE = 0x40049409  # linux/fs.h
HOLD, RELEASE = "hold", "release"


def send(
    disks: Sequence[SourceDisk], generation: str, stream: IO[bytes], ask: Callable[[str], None] | None = None
) -> list[str]:
    """Returns the disks' stamps. `ask` is for a running container, which is frozen from HOLD to RELEASE. Raises Changed
    if a file was written while it was read."""
    for path in (Path(disk.path) for disk in disks):
        if receiving.mark_of(str(path.parents[1]), int(path.parent.name), path.name, generation).exists():
            raise Conflict(
                Message("Both nodes see the same {directory}. Mark that storage as shared.", directory=path.parents[1])
            )
    with contextlib.ExitStack() as opened:
        readers = [_Reader(number, disk, stream, opened) for number, disk in enumerate(disks)]
        stamps = _of_running(readers, stream, ask, opened) if ask else _of_still(readers, stream)
    stream.write(chunks.mark(chunks.END))
    stream.flush()
    return stamps


def make_buffer(folder: str) -> None:
    """For the blocks that a VM overwrites during the transfer. QEMU's account can traverse it."""
    os.makedirs(folder, 0o711, exist_ok=True)
    check_room(folder)


def remove_buffer(folder: str) -> None:
    with contextlib.suppress(FileNotFoundError):
        shutil.rmtree(folder)


def _of_still(readers: Sequence[_Reader], stream: IO[bytes]) -> list[str]:
    """Files come first, so that the UEFI variables are read as close as possible to the snapshot of the disks."""
    files = [each for each in readers if not each.disk.socket]
    stamps = {each: stamp_of(each.disk.path) for each in files}
    for each in files:
        if each.disk.is_unchanged:
            stamps[each] = each.disk.stamp
        else:
            each.compare(each.open(), stream)
    if any(stamp_of(each.disk.path) != stamps[each] for each in files):
        raise Changed("The guest started writing to its disks.")
    for each in readers:
        if each.disk.is_tracked:
            each.send_dirty(each.open(), stream)
        elif each.disk.socket:
            each.compare(each.open(), stream)
    return [stamps.get(each, "") for each in readers]


def _of_running(
    readers: Sequence[_Reader], stream: IO[bytes], ask: Callable[[str], None], opened: contextlib.ExitStack
) -> list[str]:
    """The freeze never waits for the network: images are reflinked, or changes since a first pass are spooled."""
    spools = [opened.enter_context(tempfile.TemporaryFile(dir=each.folder)) for each in readers]  # noqa: SIM115
    cloned = [_clone(each.disk.path, spool) for each, spool in zip(readers, spools, strict=True)]
    for each, is_cloned in zip(readers, cloned, strict=True):
        if not is_cloned and stamp_of(each.disk.path) != each.disk.stamp:
            each.compare(each.open(), stream)
    stream.flush()
    ask(HOLD)
    stamps = [stamp_of(each.disk.path) for each in readers]
    changed = [number for number, each in enumerate(readers) if stamps[number] != each.disk.stamp]
    for number in changed:
        cloned[number] = cloned[number] and _clone(readers[number].disk.path, spools[number])
        if not cloned[number]:
            readers[number].compare(readers[number].open(), spools[number], beat=False)
    ask(RELEASE)
    for number in changed:
        if cloned[number]:
            readers[number].compare(RawFile(spools[number].fileno()), stream)
        else:
            spools[number].seek(0)
            shutil.copyfileobj(spools[number], stream, CHUNK_BYTES)
    return stamps


def _clone(path: str, into: IO[bytes]) -> bool:
    """Returns False if the file system has no reflinks."""
    into.truncate(0)
    with open(path, "rb") as image:
        try:
            fcntl.ioctl(into.fileno(), FICLONE, image.fileno())
        except OSError:
            into.truncate(0)
            return False
    return True


class _Reader:
    def __init__(self, number: int, disk: SourceDisk, stream: IO[bytes], opened: contextlib.ExitStack) -> None:
        self._number, self.disk, self._stream, self._opened = number, disk, stream, opened
        self.folder, self._beat_s = disk.buffer or os.path.dirname(disk.path), time.monotonic()
        self._known = bytearray(Path(disk.digests).read_bytes() if disk.digests else b"")
        self._known += bytes(chunks.count(disk.size) * DIGEST_BYTES - len(self._known))

    def open(self) -> Disk:
        disk = self.disk
        image = Served(socket=disk.socket, name=disk.export) if disk.socket else open_image(disk.path, disk.format)
        self._opened.callback(image.close)
        if image.size != disk.size:
            raise Changed(f"{disk.path} was resized during the run.")
        return image

    def send_dirty(self, image: Disk, out: IO[bytes]) -> None:
        bitmap = self.disk.bitmap
        with contextlib.closing(
            nbd.Export(socket=self.disk.socket, name=self.disk.changes, context=f"qemu:dirty-bitmap:{bitmap}")
        ) as changes:
            for number in chunks.numbers((start, end) for start, end, state in changes.extents() if state & nbd.DIRTY):
                check_room(self.folder)
                out.write(chunks.frame(self._number, number * CHUNK_BYTES, self._read(image, number)))

    def compare(self, image: Disk, out: IO[bytes], *, beat: bool = True) -> None:
        """Afterwards the target's digests are those of what was written to `out`."""
        for number, has_data in self._candidates(image):
            chunk = self._read(image, number) if has_data else bytes(self._length(number))
            digest, at = chunks.digest(chunk), number * DIGEST_BYTES
            if self.disk.socket or out is not self._stream:  # QEMU, too, puts by what the guest overwrites
                check_room(self.folder)
            if digest != self._known[at : at + DIGEST_BYTES]:
                self._known[at : at + DIGEST_BYTES] = digest
                out.write(chunks.frame(self._number, number * CHUNK_BYTES, chunk))
            elif beat and time.monotonic() > self._beat_s + BEAT_S:
                self._beat_s = time.monotonic()
                out.write(chunks.mark(chunks.BEAT))
                out.flush()

    def _candidates(self, image: Disk) -> Iterator[tuple[int, bool]]:
        """The chunks with data on the source, and those with data only on the target."""
        reached, end = 0, chunks.count(self.disk.size)
        for number in (*chunks.numbers(image.data()), end):
            if self._known.count(0, reached * DIGEST_BYTES, number * DIGEST_BYTES) < (number - reached) * DIGEST_BYTES:
                for hole in range(reached, number):
                    if self._known[hole * DIGEST_BYTES : (hole + 1) * DIGEST_BYTES] != NO_DIGEST:
                        yield hole, False
            if number < end:
                yield number, True
            reached = number + 1

    def _read(self, image: Disk, number: int) -> bytes:
        return image.read(number * CHUNK_BYTES, self._length(number))

    def _length(self, number: int) -> int:
        return min(CHUNK_BYTES, self.disk.size - number * CHUNK_BYTES)
