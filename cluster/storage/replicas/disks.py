"""A disk's contents as its guest sees them, from a raw file or through QEMU."""

from __future__ import annotations

import errno
import json
import os
from collections.abc import Iterator
from typing import Protocol

from cluster.errors import Unavailable
from cluster.message import Message
from cluster.storage.replicas import nbd

RESERVE_BYTES = 64 << 20  # a storage that runs full stops the guests on it


class Disk(Protocol):
    size: int

    def read(self, offset: int, length: int) -> bytes: ...

    def write(self, offset: int, data: bytes) -> None: ...

    def zero(self, offset: int, length: int) -> None: ...

    def flush(self) -> None: ...

    def data(self) -> Iterator[tuple[int, int]]:
        """(start, end) in order, of all that may be other than zeros."""

    def close(self) -> None: ...


class RawFile:
    def __init__(self, descriptor: int) -> None:
        self.descriptor, self.size = descriptor, os.fstat(descriptor).st_size

    def read(self, offset: int, length: int) -> bytes:
        return os.pread(self.descriptor, length, offset)

    def write(self, offset: int, data: bytes) -> None:
        while data:
            written = os.pwrite(self.descriptor, data, offset)
            offset, data = offset + written, data[written:]

    def zero(self, offset: int, length: int) -> None:
        if self.read(offset, length) != bytes(length):  # a hole stays one
            self.write(offset, bytes(length))

    def flush(self) -> None:
        os.fsync(self.descriptor)

    def data(self) -> Iterator[tuple[int, int]]:
        end = 0
        while end < self.size:
            try:
                start = os.lseek(self.descriptor, end, os.SEEK_DATA)
            except OSError as error:
                if error.errno != errno.ENXIO:
                    raise
                return
            end = min(os.lseek(self.descriptor, start, os.SEEK_HOLE), self.size)
            yield start, end

    def close(self) -> None:
        os.close(self.descriptor)


class Served(nbd.Export):
    def data(self) -> Iterator[tuple[int, int]]:
        return ((start, end) for start, end, state in self.extents() if not state & nbd.READS_AS_ZEROS)


def open_image(path: str, format: str, *, writable: bool = False) -> Disk:
    """A reader takes no lock, so it cannot keep a VM from starting."""
    if format == "raw":
        return RawFile(os.open(path, os.O_RDWR if writable else os.O_RDONLY))
    image = {"driver": format, "file": {"driver": "file", "filename": path}, "force-share": not writable}
    way = ("--discard=unmap",) if writable else ("--read-only",)
    return Served(command=("qemu-nbd", *way, f"--format={format}", f"json:{json.dumps(image)}"))


def stamp_of(path: str) -> str:
    """Changes whenever the file is written."""
    status = os.stat(path)
    return f"{status.st_ino}-{status.st_size}-{status.st_mtime_ns}"


def check_room(folder: str | os.PathLike[str], needed: int = 0) -> None:
    status = os.statvfs(folder)
    if status.f_bavail * status.f_frsize < RESERVE_BYTES + needed:
        raise Unavailable(Message("There is not enough free space in {folder}.", folder=folder))
