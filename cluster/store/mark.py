"""The high-water mark: a record beside the store with its identity and its last flushed position.

Checksums cannot detect a truncated store, an old copy or another node's file, but the mark can. It is written after
each flush of the store, so it is never ahead. A missing or corrupt mark is ignored.
"""

from __future__ import annotations

import os
from pathlib import Path

import msgspec

from cluster.replica.machine import DurableState
from cluster.store.fsync import fsync
from cluster.store.schema import CHECKSUM_BYTES, digest

RECORD_BYTES = 512  # one sector, which is written atomically


class Mark(msgspec.Struct, array_like=True, frozen=True):
    """`epoch` and `index` are those of the last log entry. A standalone node has ID 0."""

    uuid: str
    node_id: int
    promised: int = 0
    epoch: int = 0
    index: int = 0


_decode = msgspec.msgpack.Decoder(Mark).decode


def path_of(store: Path) -> Path:
    return store.with_name(store.stem + ".mark")


def read(store: Path) -> Mark | None:
    """None if the mark is missing or corrupt."""
    try:
        record = path_of(store).read_bytes()
        size = int.from_bytes(record[CHECKSUM_BYTES : CHECKSUM_BYTES + 2], "big")
        body = record[CHECKSUM_BYTES + 2 : CHECKSUM_BYTES + 2 + size]
        return _decode(body) if digest(body) == record[:CHECKSUM_BYTES] else None
    except (OSError, msgspec.DecodeError):
        return None


def delete(store: Path) -> None:
    """Call this before deliberately replacing the store. Raises OSError."""
    path_of(store).unlink(missing_ok=True)
    fsync(store.parent)


def mismatch(mark: Mark | None, durable: DurableState) -> str:
    """An error message if the store contradicts the mark, otherwise empty. A blank store may be behind."""
    if mark is None:
        return ""
    if (durable.uuid, durable.node_id) != (mark.uuid, mark.node_id):
        return "The store belongs to another node or cluster."
    last = durable.suffix[-1].point if durable.suffix else durable.snapshot.point
    if not durable.blank and ((last.epoch, last.index) < (mark.epoch, mark.index) or durable.promised < mark.promised):
        return (
            f"The store is an older copy, or has lost its newest part: it ends at {last.epoch}.{last.index}, and this"
            f" node had {mark.epoch}.{mark.index} on disk."
        )
    return ""


class MarkFile:
    """The open record. Raises OSError."""

    def __init__(self, store: Path) -> None:
        self._file = os.open(path_of(store), os.O_CREAT | os.O_WRONLY | os.O_CLOEXEC, 0o600)

    def put(self, mark: Mark) -> None:
        body = msgspec.msgpack.encode(mark)
        record = digest(body) + len(body).to_bytes(2, "big") + body
        os.pwrite(self._file, record.ljust(RECORD_BYTES, b"\0"), 0)

    def flush(self) -> None:
        os.fsync(self._file)

    def close(self) -> None:
        os.close(self._file)

    def __enter__(self) -> MarkFile:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
