"""Verifies an open store against its checksums and the tree in memory. Read-only.

Each slice is a short transaction, so writes continue meanwhile. `cluster/node/store/scrubbing.py` schedules them.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

from cluster.errors import StoreDamaged, Unavailable
from cluster.process import blocking
from cluster.replica.log import follows
from cluster.replica.messages import Point
from cluster.replica.tree import Entry as TreeEntry
from cluster.store.load import (
    TREE_ROWS,
    check_pages,
    contents_of,
    has_point,
    last_point,
    read_log,
    read_remembered,
    verified_entry,
)
from cluster.store.schema import (
    ZERO_CHECKSUM,
    check_format,
    classify_error,
    read_header,
    read_transaction,
    xor,
)

SLICE_ROWS = 200
SLICE_BYTES = 1 << 20
DROP_TIMEOUT_S = 10.0
RESTARTS_MAX = 5  # restarts after the log was trimmed or replaced during a pass

Memory = Callable[[int], TreeEntry | None]


class Scrub:
    """One pass. `memory` looks up an inode in the live tree."""

    def __init__(self, path: Path, memory: Memory) -> None:
        self.rows = 0
        self.findings: list[str] = []
        self._path, self._memory = path, memory
        self._slices = self._pass()

    def next_slice(self) -> bool:
        """Returns False once the pass is complete or has found damage. Raises Unavailable."""
        try:
            return next(self._slices, False) is not False
        except StoreDamaged as error:
            self.findings.append(error.message)
        except (sqlite3.Error, UnicodeDecodeError, ValueError, TypeError, OverflowError) as error:
            problem = classify_error(error, self._path)
            if not isinstance(problem, StoreDamaged):
                raise problem from None
            self.findings.append(problem.message)
        return False

    def _pass(self) -> Iterator[bool]:
        _drop_cached(self._path)
        with read_transaction(self._path) as connection:
            check_format(connection, self._path)
            last = last_point(connection, read_header(connection)).index
            newest = connection.execute("SELECT max(inode) FROM tree").fetchone()[0]
        yield True
        yield from self._verify_log(last)
        yield from self._verify_tree(newest or 0)
        with read_transaction(self._path) as connection:
            self._verify_sum(connection)
        yield True
        with read_transaction(self._path) as connection:
            check_pages(connection)

    def _verify_log(self, last: int) -> Iterator[bool]:
        """Verify the chain up to `last`. Later entries are left to the next pass."""
        before: Point | None = None
        restarts = 0
        more = True
        while more:
            with read_transaction(self._path) as connection:
                base = read_header(connection).base
                if before is None or not has_point(connection, base, before):  # trimmed or truncated
                    before, restarts = base, restarts + 1
                if restarts > RESTARTS_MAX:
                    return
                reached = self._verify_chain(connection, before)
            more, before = before.index < reached.index < last, reached
            yield True

    def _verify_chain(self, connection: sqlite3.Connection, before: Point) -> Point:
        """Verify one slice, and return its last point."""
        size = 0
        for entry in read_log(connection, before.index, before.index + SLICE_ROWS):
            if not follows(before, entry):
                raise StoreDamaged(f"Log entry {entry.point.index} does not follow the one before it.")
            before, self.rows, size = entry.point, self.rows + 1, size + len(entry.body)
            if size > SLICE_BYTES:
                break
        return before

    def _verify_tree(self, newest: int) -> Iterator[bool]:
        after, more = -1, True
        while more:
            more = False
            with read_transaction(self._path) as connection:
                for entry in self._entries(connection, after):
                    self._compare(entry)
                    after, more = entry.inode, entry.inode < newest
            yield True

    def _entries(self, connection: sqlite3.Connection, after: int) -> Iterator[TreeEntry]:
        def logged(place: tuple[int, int]) -> bytes | None:
            bodies = (entry.body for entry in read_log(connection, place[0] - 1, place[0]))
            return next((contents_of(place[0], body).get(place) for body in bodies), None)

        size = 0
        for row in connection.execute(TREE_ROWS, (after, SLICE_ROWS)):
            entry, _ = verified_entry(row, logged)
            self.rows, size = self.rows + 1, size + entry.size
            yield entry
            if size > SLICE_BYTES:
                return

    def _compare(self, entry: TreeEntry) -> None:
        """The disk trails the memory, so only entries of equal version are comparable."""
        known = self._memory(entry.inode)
        if known is not None and known.version == entry.version and known != entry:
            raise StoreDamaged(f"Entry {entry.inode} ({entry.name}) differs from the copy in memory.")

    def _verify_sum(self, connection: sqlite3.Connection) -> None:
        total = ZERO_CHECKSUM
        for (checksum,) in connection.execute("SELECT checksum FROM tree UNION ALL SELECT checksum FROM remembered"):
            total = xor(total, checksum)
        self.rows += sum(1 for _ in read_remembered(connection))
        if total != read_header(connection).rows_sum:
            raise StoreDamaged("Rows of the store are missing.")


def _drop_cached(path: Path) -> None:
    """Evict the files from the page cache if possible, so that the pass reads the disk.

    This needs another process: closing any descriptor of the file in this one would release SQLite's POSIX locks.
    """
    for name in (path, path.with_name(path.name + "-wal")):
        with suppress(Unavailable):
            blocking.run("dd", f"if={name}", "iflag=nocache", "count=0", "status=none", timeout_s=DROP_TIMEOUT_S)
