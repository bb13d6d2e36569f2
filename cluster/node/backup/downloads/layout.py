"""The layout of one download: which header or file data is at each offset. It grows page by page, and has no file data.

It is kept in SQLite, because a directory can have millions of entries and hard links. The methods block.
"""

from __future__ import annotations

import contextlib
import secrets
import sqlite3
import stat
import threading
import zlib
from collections.abc import Iterator
from pathlib import Path

import msgspec

from cluster.backup import members
from cluster.backup.archives.space import NO_ROOM, has_room
from cluster.backup.extents import BLOCK_BYTES
from cluster.backup.listing import to_text
from cluster.backup.members import Member, Page, Range
from cluster.errors import Changed, TaskFailed
from cluster.message import Message

SIZE_MAX, PATH_BYTES_MAX = 1 << 60, 4096
BATCH_SEGMENTS = 1000
Segment = tuple[int, bytes | Range]  # an offset, and a header or file data. Gaps are zeros.
_SCHEMA = """
    PRAGMA synchronous = OFF;
    PRAGMA journal_mode = OFF;
    PRAGMA page_size = 4096;
    PRAGMA max_page_count = 1048576;
    CREATE TABLE batches (start INTEGER PRIMARY KEY, segments);
    CREATE TABLE links (inode PRIMARY KEY, name) WITHOUT ROWID;
    CREATE TABLE siblings (name PRIMARY KEY) WITHOUT ROWID;
    CREATE TABLE pending (depth, name, member, PRIMARY KEY (depth DESC, name)) WITHOUT ROWID;
"""


class Layout:
    def __init__(self, scratch: Path) -> None:
        self.id = secrets.token_hex(8)
        self.size, self.is_complete, self.is_tar = 0, False, False  # `size` is final once it is complete
        self.folder: Member | None = None  # the directory of the next page, and where that page begins
        self.after: list[int] = []
        self.is_closed = False
        self._file, self._lock = scratch / f"layout-{self.id}", threading.Lock()
        self._table: sqlite3.Connection | None = None
        self._batch: list[Segment] = []
        self._end = 0

    def begin(self, top: Member, as_tar: bool) -> None:
        with self._changing() as table:
            self.is_tar = as_tar or stat.S_ISDIR(top.mode)
            if not self.is_tar:
                self._append(table, (top.key, 0, top.size), top.size)
            elif top.name:
                self._add_member(table, top)
            self.folder = top if stat.S_ISDIR(top.mode) else None

    def add(self, page: Page) -> None:
        """Subdirectories follow a directory's files, depth first. GNU tar needs that to restore their times."""
        with self._changing() as table:
            if not page.is_flat:
                _check_names(table, page.members)
            for member in page.members:
                if stat.S_ISDIR(member.mode) and not page.is_flat:
                    row = (member.name.count(b"/"), member.name, msgspec.msgpack.encode(member))
                    table.execute("INSERT INTO pending VALUES (?, ?, ?)", row)
                elif stat.S_IFMT(member.mode) in members.TYPES:
                    self._add_member(table, member)
            self.after = page.after or []
            if page.after is None:
                self.folder = self._enter_next_folder(table)

    def segments(self, start: int, end: int) -> list[Segment]:
        """Those between the two offsets, cut to fit."""
        with self._using() as table:
            rows = table.execute(
                "SELECT segments FROM batches"
                " WHERE start >= coalesce((SELECT max(start) FROM batches WHERE start <= ?1), 0) AND start < ?2"
                " ORDER BY start",
                (start, end),
            ).fetchall()
        found: list[Segment] = []
        for (packed,) in rows:
            for offset, part in msgspec.msgpack.decode(zlib.decompress(packed), type=list[Segment]):
                first = max(start - offset, 0)
                last = min(end - offset, len(part) if isinstance(part, bytes) else part[2])
                if first < last:
                    cut = part[first:last] if isinstance(part, bytes) else (part[0], part[1] + first, last - first)
                    found.append((offset + first, cut))
        return found

    def close(self) -> None:
        with self._lock:
            self._close()

    def _close(self) -> None:
        self.is_closed = True
        if self._table is not None:
            self._table.close()
        self._file.unlink(missing_ok=True)

    @contextlib.contextmanager
    def _using(self) -> Iterator[sqlite3.Connection]:
        """A failure closes the layout, because half of a page may have been added."""
        with self._lock:
            if self.is_closed:
                raise Changed(Message("The backup changed while it was being read."))
            try:
                if self._table is None:
                    self._file.touch(0o600)
                    self._table = sqlite3.connect(self._file, check_same_thread=False)
                    self._table.executescript(_SCHEMA)
                yield self._table
            except BaseException as error:
                self._close()
                if isinstance(error, OSError | sqlite3.OperationalError):
                    raise TaskFailed(NO_ROOM) from error
                raise

    @contextlib.contextmanager
    def _changing(self) -> Iterator[sqlite3.Connection]:
        with self._using() as table:
            if not has_room(str(self._file.parent)):
                raise TaskFailed(NO_ROOM)
            yield table
            self._flush(table)
            is_complete = self.folder is None
            self.size = self._end + (2 * BLOCK_BYTES if is_complete and self.is_tar else 0)
            self.is_complete = is_complete  # last, because other threads read both without the lock

    def _enter_next_folder(self, table: sqlite3.Connection) -> Member | None:
        table.execute("DELETE FROM siblings")
        if (row := table.execute("SELECT * FROM pending ORDER BY depth DESC, name LIMIT 1").fetchone()) is None:
            return None
        table.execute("DELETE FROM pending WHERE depth = ? AND name = ?", row[:2])
        self._add_member(table, folder := msgspec.msgpack.decode(row[2], type=Member))
        return folder

    def _add_member(self, table: sqlite3.Connection, member: Member) -> None:
        is_new = "INSERT OR IGNORE INTO links VALUES (?, ?)"
        if member.inode and not table.execute(is_new, (member.inode, member.name)).rowcount:
            (first_name,) = table.execute("SELECT name FROM links WHERE inode = ?", (member.inode,)).fetchone()
            header, data = members.link_header(member, first_name), []
        else:
            header, data = members.header(member), members.data_of(member)
        self._append(table, header, len(header))
        for start, end in data:
            self._append(table, (member.key, start, end - start), end - start)
        self._end += -self._end % BLOCK_BYTES

    def _append(self, table: sqlite3.Connection, part: bytes | Range, length: int) -> None:
        self._batch.append((self._end, part))
        self._end += length
        if self._end >= SIZE_MAX:
            raise TaskFailed(Message("The download is too large. Choose a subdirectory."))
        if len(self._batch) >= BATCH_SEGMENTS:
            self._flush(table)

    def _flush(self, table: sqlite3.Connection) -> None:
        if self._batch:
            packed = zlib.compress(msgspec.msgpack.encode(self._batch), 1)
            table.execute("INSERT INTO batches VALUES (?, ?)", (self._batch[0][0], packed))
            self._batch.clear()


def _check_names(table: sqlite3.Connection, siblings: list[Member]) -> None:
    """A link and a directory with one name would make tar write outside of its target directory."""
    for member in siblings:
        if len(member.name) > PATH_BYTES_MAX:
            path = to_text(member.name.rpartition(b"/")[0])
            raise TaskFailed(Message("{path} is nested too deeply. Choose a subdirectory.", path=path))
        if not table.execute("INSERT OR IGNORE INTO siblings VALUES (?)", (member.name,)).rowcount:
            raise TaskFailed(Message("The backup contains {path} twice.", path=to_text(member.name)))
