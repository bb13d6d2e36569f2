"""A disk's content as its guest sees it, as a stream: `contents.py send|receive PATH FORMAT [DIGESTS [SNAPSHOT]]`.

It copies between formats and storage types, in the frames of `extents.py`. The sender records a digest of each piece,
and sends only those that differ from the last time. The receiver writes them over a volume that began as zeros.
"""

from __future__ import annotations

import contextlib
import hashlib
import os
import sys
from typing import BinaryIO

from cluster.errors import QuireError, TaskFailed
from cluster.storage.extents import DIGEST_BYTES, FLUSH_BYTES, HEAD, PIECE_BYTES, SILENT_PIECES_MAX, ZEROS, exactly
from cluster.storage.images import is_device
from cluster.storage.replicas.disks import Disk, Served


def send(disk: Disk, digests: int, stream: BinaryIO) -> None:
    data, silent = disk.data(), 0
    start, end = next(data, (disk.size, disk.size))
    # An earlier snapshot may have been larger.
    for number in range(max(-(-disk.size // PIECE_BYTES), os.fstat(digests).st_size // DIGEST_BYTES)):
        offset = number * PIECE_BYTES
        while end <= offset < disk.size:
            start, end = next(data, (disk.size, disk.size))
        known = os.pread(digests, DIGEST_BYTES, number * DIGEST_BYTES)
        has_data = offset < disk.size and start < min(offset + PIECE_BYTES, disk.size)
        if not has_data and not any(known):
            continue
        piece = disk.read(offset, min(PIECE_BYTES, disk.size - offset)).ljust(PIECE_BYTES, b"\0") if has_data else ZEROS
        digest = bytes(DIGEST_BYTES) if piece == ZEROS else hashlib.sha256(piece).digest()
        if digest != known.ljust(DIGEST_BYTES, b"\0"):
            stream.write(HEAD.pack(offset, PIECE_BYTES) + piece)
            os.pwrite(digests, digest, number * DIGEST_BYTES)
            silent = 0
        elif (silent := silent + 1) >= SILENT_PIECES_MAX:
            stream.write(HEAD.pack(offset, 1) + piece[:1])
            stream.flush()
            silent = 0
    stream.write(HEAD.pack(disk.size, 0))
    stream.flush()


def receive(disk: Disk, stream: BinaryIO) -> None:
    """Raises EOFError for a stream that is cut off."""
    unflushed = 0
    while True:
        offset, length = HEAD.unpack(exactly(stream, HEAD.size))
        piece = exactly(stream, length)
        if not length and offset > disk.size:
            raise TaskFailed("A snapshot of the disk is larger than the disk.")
        if not length:
            break
        if length == PIECE_BYTES and offset < disk.size:  # a shorter one only keeps the connection alive
            disk.write(offset, piece[: disk.size - offset])
        if (unflushed := unflushed + length) >= FLUSH_BYTES:
            disk.flush()
            unflushed = 0
    disk.flush()


def take_stream(*, writes: bool) -> BinaryIO:
    """Standard output or input under another descriptor, because qemu-nbd inherits the standard streams."""
    descriptor = os.dup(1 if writes else 0)
    for each in (0, 1):
        os.dup2(os.open(os.devnull, os.O_RDWR), each)
    return os.fdopen(descriptor, "wb") if writes else os.fdopen(descriptor, "rb")


def open_disk(path: str, format: str, snapshot: str = "", *, writable: bool = False) -> Disk:
    options = ["--discard=unmap", "--detect-zeroes=unmap"] if writable else ["--read-only"]
    options += [f"--load-snapshot=snapshot.name={snapshot}"] if snapshot else []
    options += ["--cache=none"] if is_device(path) else []  # a mounted file system bypasses its device's cache
    return Served(command=("qemu-nbd", *options, f"--format={format}", "--", path))


def main(way: str, path: str, format: str, digests: str = "", snapshot: str = "") -> None:
    frames = take_stream(writes=way == "send")
    try:
        with contextlib.closing(open_disk(path, format, snapshot, writable=way != "send")) as disk:
            if way == "send":
                send(disk, os.open(digests, os.O_RDWR | os.O_CREAT, 0o600), frames)
            else:
                receive(disk, frames)
    except QuireError as error:
        sys.exit(error.message)
    except (OSError, EOFError) as error:
        sys.exit(f"{path}: {getattr(error, 'strerror', error)}.")


if __name__ == "__main__":
    main(*sys.argv[1:])
