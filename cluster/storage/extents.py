"""An image as a stream without its holes, in a process of its own: `extents.py read|write PATH`.

Each piece is its offset and length, then its bytes. One of no length ends the stream, and its offset is the size.
`changes PATH DIGESTS` reads only what differs from the last time, and `patch PATH` writes that over what is there.
"""

from __future__ import annotations

import errno
import hashlib
import os
import struct
import sys
from typing import BinaryIO

HEAD = struct.Struct(">QI")
PIECE_BYTES, DIGEST_BYTES = 1 << 20, 32
SILENT_PIECES_MAX = 256  # then one is sent all the same, or a long search would look like a dead line
ZEROS = bytes(PIECE_BYTES)
FLUSH_BYTES = 256 << 20  # so that the last flush is no longer than any other


def read(image: int, stream: BinaryIO) -> None:
    offset = 0
    while (offset := _next_data(image, offset)) >= 0:
        end = os.lseek(image, offset, os.SEEK_HOLE)
        while piece := os.pread(image, min(PIECE_BYTES, end - offset), offset):
            stream.write(HEAD.pack(offset, len(piece)) + piece)
            offset += len(piece)
    stream.write(HEAD.pack(os.fstat(image).st_size, 0))
    stream.flush()


def changes(image: int, digests: int, stream: BinaryIO) -> None:
    """`digests` is a file with one for each piece as it was sent. The image may be written meanwhile."""
    size, data_at, silent = os.fstat(image).st_size, 0, 0
    for number, offset in enumerate(range(0, size, PIECE_BYTES)):
        if 0 <= data_at <= offset:
            data_at = _next_data(image, offset)
        known = os.pread(digests, DIGEST_BYTES, number * DIGEST_BYTES)
        if 0 <= data_at < offset + PIECE_BYTES or any(known):
            piece = os.pread(image, PIECE_BYTES, offset)
            digest, silent = hashlib.sha256(piece).digest(), silent + 1
            if (digest != known and (any(known) or piece != ZEROS)) or silent >= SILENT_PIECES_MAX:
                stream.write(HEAD.pack(offset, len(piece)) + piece)
                os.pwrite(digests, digest, number * DIGEST_BYTES)
                silent = 0
    stream.write(HEAD.pack(size, 0))
    stream.flush()


def write(image: BinaryIO, stream: BinaryIO, *, over: bool = False) -> None:
    """Raises EOFError for a stream that is cut off."""
    if not over:
        image.truncate(0)
    unflushed = 0
    while True:
        offset, length = HEAD.unpack(exactly(stream, HEAD.size))
        if not length:
            break
        image.seek(offset)
        unflushed += image.write(exactly(stream, length))
        if unflushed >= FLUSH_BYTES:
            os.fsync(image.fileno())
            unflushed = 0
    image.truncate(offset)
    os.fsync(image.fileno())


def _next_data(image: int, offset: int) -> int:
    try:
        return os.lseek(image, offset, os.SEEK_DATA)
    except OSError as error:
        if error.errno != errno.ENXIO:
            raise
        return -1


def exactly(stream: BinaryIO, count: int) -> bytes:
    data = stream.read(min(count, PIECE_BYTES))
    if len(data) != count:
        raise EOFError("The image was not received completely")
    return data


def main(way: str, path: str, digests: str = "") -> None:
    try:
        if way == "read":
            read(os.open(path, os.O_RDONLY), sys.stdout.buffer)
        elif way == "changes":
            changes(os.open(path, os.O_RDONLY), os.open(digests, os.O_RDWR | os.O_CREAT, 0o600), sys.stdout.buffer)
        else:
            with open(path, "r+b") as image:
                write(image, sys.stdin.buffer, over=way == "patch")
            os.fsync(os.open(os.path.dirname(path), os.O_RDONLY))
    except (OSError, EOFError) as error:
        sys.exit(f"{path}: {getattr(error, 'strerror', error)}.")


if __name__ == "__main__":
    main(*sys.argv[1:])
