"""Disks cut into pieces of one size: their digests, and the frames in which they travel and wait to be written.

A frame is what it is, which disk of the guest, where on it and how long; then its bytes, if it has any.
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
NO_DIGEST = bytes(DIGEST_BYTES)  # of zeros, so that a list of digests has holes where its disk has
ZEROS = bytes(CHUNK_BYTES)
HEAD = struct.Struct(">BHQI")
DATA, ZERO, BEAT, END = range(4)  # BEAT says that the sender lives, and has found nothing to send

Frame = tuple[int, int, int, int, bytes]


@dataclass(frozen=True, slots=True)
class SourceDisk:
    """A disk on its source. `stamp` is its file's as the target has it; the file `digests` has the target's, unless the
    disk `is_unchanged` or `is_tracked` by a bitmap. A running machine shows it at `socket` as `export`, and its
    `bitmap` in the export `changes`; what it overwrites meanwhile goes to the folder `buffer`."""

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
    """Of the pieces that these touch, each once."""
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


def frames(stream: BinaryIO) -> Iterator[Frame]:
    """Those that change a disk. Raises Cut."""
    while True:
        kind, disk, offset, length = HEAD.unpack(_exactly(stream, HEAD.size))
        if kind == END:
            return
        if kind != BEAT:
            yield kind, disk, offset, length, _exactly(stream, length) if kind == DATA else b""


def _exactly(stream: BinaryIO, length: int) -> bytes:
    data = stream.read(min(length, CHUNK_BYTES))
    if len(data) != length:
        raise Truncated(Message("The transfer was incomplete."))
    return data
