"""The interface to a replica's stable storage. `disk.py` implements it with SQLite, and `memory.py` simulates it.

Both provide the ordering and durability that `cluster/replica/effects.py` requires.
"""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from cluster.replica.effects import Committed, Record
from cluster.replica.log import Entry
from cluster.replica.machine import DurableState
from cluster.replica.messages import Point

KEEP_LOG_BYTES = 64 << 20  # retained after the commit, so that other nodes can catch up without a snapshot
KEEP_LOG_ENTRIES = 200_000


@dataclass(frozen=True, slots=True)
class Change:
    """A row of the history. `paths` are (path, kind) pairs, as in `tree.PathChange`."""

    point: Point
    time_ms: int
    user: str
    door: str
    node_id: int
    paths: tuple[tuple[str, str], ...]


@dataclass(frozen=True, slots=True)
class Conflict:
    """A log entry that this node discarded when it adopted the cluster's history."""

    time_s: int
    entry: Entry


@dataclass(slots=True)
class Counters:
    """The writes since the store was opened. `bytes` counts only content."""

    transactions: int = 0
    rows: int = 0
    bytes: int = 0


class Disk(Protocol):
    def load(self) -> DurableState:
        """Read and verify the store. Raises StoreDamaged."""

    def start(
        self,
        loop: asyncio.AbstractEventLoop,
        on_persisted: Callable[[int], None],
        on_failed: Callable[[str, int], None],
    ) -> None:
        """Both callbacks run on the loop. After `on_failed(reason, errno)`, nothing more is written."""

    def persist(self, ticket: int, record: Record) -> None:
        """Queue a record. `on_persisted` receives the ticket once it and all earlier records are flushed."""

    def save_applied(self, committed: tuple[Committed, ...]) -> None:
        """Queue the results of committed entries. They are written lazily, after all earlier records."""

    def write_out(self, then: Callable[[], None]) -> None:
        """Write the queued results now, possibly without a flush. `then` runs on the loop once they are readable, or
        immediately if the disk has failed."""

    def history(self, have: Sequence[Point], want: Point) -> tuple[Point, tuple[Entry, ...]] | None:
        """The latest point of `have` in this log, and the entries from there to `want`; None if the log does not cover
        them. Thread-safe."""

    def conflicts(self, limit: int = 1000) -> tuple[Conflict, ...]:
        """The conflict journal, newest first."""

    def trim(self, keep_bytes: int = KEEP_LOG_BYTES, keep_entries: int = KEEP_LOG_ENTRIES) -> None:
        """Delete the oldest applied log entries beyond these limits."""

    def backup_to(self, path: Path) -> None:
        """Write a consistent copy that only root can read. Raises Unavailable."""

    def verify(self) -> tuple[str, ...]:
        """Verify all checksums, and return a message for each problem."""

    def missing(self) -> str:
        """An error message if the open database file was deleted or replaced, otherwise empty."""

    def close(self) -> None:
        """Write everything that is queued and release the file. Idempotent."""


def first_point(uuid: str) -> Point:
    """The start of a lineage's hash chain."""
    return Point(0, 0, hashlib.sha256(uuid.encode()).digest())
