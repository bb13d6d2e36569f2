"""The `past` table: overwritten content that came from a snapshot or outlived its log entry.

Only `history.py` reads it. `records.py` updates it within its transactions, and trims it with the log.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Mapping
from typing import Protocol

from cluster.replica.tree import Applied, Entry
from cluster.store.schema import PAST, digest

PAST_BYTES_MAX = 32 << 20


class PendingRow(Protocol):
    """A tree row that is not written yet, with the index of the log entry that holds its content, if any."""

    entry: Entry
    log_idx: int | None


class Past:
    def __init__(self, connection: sqlite3.Connection) -> None:
        self._db = connection
        columns = {row[1] for row in connection.execute("PRAGMA table_info(past)")}
        if columns and "checksum" not in columns:  # an earlier format; the table is expendable
            connection.execute("DROP TABLE past")
        connection.execute(PAST)
        self._bytes = self._total_bytes()

    def save(self, index: int, applied: Applied, rows: Mapping[int, PendingRow | None], unlogged: set[int]) -> int:
        """Saves the content that change `index` replaces, unless the log has it, and returns its size. `rows` are not
        in the tree table yet; `unlogged` are the inodes in that table whose content is not in the log."""
        after = {entry.inode: entry.content_version for entry in applied.entries}
        saved_bytes = 0
        for old in applied.before:
            if after.get(old.inode) == old.content_version or _is_logged(old, rows.get(old.inode), unlogged):
                continue
            path = self._path(old, rows)
            row = (index, path, int(old.is_dir), old.data, past_checksum(index, path, old.data or b""))
            self._db.execute("INSERT OR REPLACE INTO past VALUES (?, ?, ?, ?, ?)", row)
            saved_bytes += old.size
        self._bytes += saved_bytes
        while self._bytes > PAST_BYTES_MAX:
            self._evict_oldest()
        return saved_bytes

    def _evict_oldest(self) -> None:
        """Delete the oldest content. Its row remains, to show that the file existed."""
        row, size = self._db.execute(
            "SELECT rowid, length(data) FROM past WHERE length(data) > 0 ORDER BY idx LIMIT 1"
        ).fetchone()
        self._db.execute("UPDATE past SET data = NULL WHERE rowid = ?", (row,))
        self._bytes -= size

    def trim(self, until: int | None = None) -> None:
        """Delete the rows up to this log index, or all."""
        if until is None:
            self._db.execute("DELETE FROM past")
        else:
            self._db.execute("DELETE FROM past WHERE idx <= ?", (until,))
        self._bytes = self._total_bytes()

    def _total_bytes(self) -> int:
        return int(self._db.execute("SELECT total(length(data)) FROM past").fetchone()[0])

    def _path(self, entry: Entry, rows: Mapping[int, PendingRow | None]) -> str:
        names, inode = [entry.name], entry.parent
        while inode:
            row = rows.get(inode)
            if row is not None:
                name, inode = row.entry.name, row.entry.parent
            else:
                name, inode = self._db.execute("SELECT name, parent FROM tree WHERE inode = ?", (inode,)).fetchone()
            names.append(name)
        return "/".join(reversed(names))


def _is_logged(old: Entry, row: PendingRow | None, unlogged: set[int]) -> bool:
    return not old.is_dir and (old.inode not in unlogged if row is None else row.log_idx is not None)


def past_checksum(index: int, path: str, data: bytes) -> bytes:
    return digest(f"{index} {path}".encode(), data)
