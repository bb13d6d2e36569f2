"""Disks as fixed-size chunks: their digests, and the frames in which they are sent and stored as patches.

A frame is a header (kind, disk number, offset, length), followed by the data, if any.
"""

from __future__ import annotations

import hashlib
import struct
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import BinaryIO

from cluster.errors import Unavailable
from cluster.message import Message

CHUNK_BYTES, DIGEST_BYTES = 256 << 10, 16
BLOCK_BYTES = 64 << 10  # the unit in which a live migration tracks writes
NO_DIGEST = bytes(DIGEST_BYTES)  # of zeros, so that a list of digests has holes where its disk has
ZEROS = bytes(CHUNK_BYTES)
HEAD = struct.Struct(">BHQI")
DATA, ZERO, BEAT, END = range(4)  # BEAT is a keepalive while there is nothing to send

Frame = tuple[int, int, int, int, bytes]


@dataclass(frozen=True, slots=True)
class SourceDisk:
    """`stamp` is the file's stamp at the last replication. The file `digests` has the target's digests, unless the disk
    `is_unchanged` or `is_tracked` by a bitmap. A running VM serves it at `socket` as `export`, and its `bitmap` as
    `changes`; blocks that the VM overwrites meanwhile go to the directory `buffer`."""

    path: str
    format: str
    size: int
    stamp: str = ""
    digests: str = ""
    is_unchanged: bool = False
    is_tracked: bool = False
    socket: str = ""
    export: str = ""
    changes: str = ""
    bitmap: str = ""
    buffer: str = ""


def digest(chunk: bytes) -> bytes:
    whole = chunk.ljust(CHUNK_BYTES, b"\0")  # the last one stays the same when the disk grows
    return NO_DIGEST if whole == ZEROS else hashlib.sha256(whole).digest()[:DIGEST_BYTES]


def numbers(ranges: Iterable[tuple[int, int]]) -> Iterator[int]:
    """The chunks that these byte ranges touch, each once."""
    reached = 0
    for start, end in ranges:
        first, reached = max(reached, start // CHUNK_BYTES), max(reached, count(end))
        yield from range(first, reached)


def count(size: int) -> int:
    return -(-size // CHUNK_BYTES)


def frame(disk: int, offset: int, chunk: bytes) -> bytes:
    if chunk == ZEROS[: len(chunk)]:
        return HEAD.pack(ZERO, disk, offset, len(chunk))
    return HEAD.pack(DATA, disk, offset, len(chunk)) + chunk


def mark(kind: int) -> bytes:
    return HEAD.pack(kind, 0, 0, 0)


class Truncated(Unavailable):
    """The stream ended before its last frame."""


def frames(stream: BinaryIO, *, with_beats: bool = False) -> Iterator[Frame]:
    """Yields the frames that change a disk. Raises Truncated."""
    while True:
        kind, disk, offset, length = HEAD.unpack(_exactly(stream, HEAD.size))
        if kind == END:
            return
        if kind != BEAT or with_beats:
            yield kind, disk, offset, length, _exactly(stream, length) if kind == DATA else b""


def _exactly(stream: BinaryIO, length: int) -> bytes:
    data = stream.read(min(length, CHUNK_BYTES))
    if len(data) != length:
        raise Truncated(Message("The transfer was incomplete."))
    return data
