"""Translates the replica's records and applied results into SQL, within the caller's transaction."""

from __future__ import annotations

import sqlite3
import time
from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass
from functools import lru_cache
from typing import Any

import msgspec

from cluster.errors import StoreDamaged
from cluster.replica.effects import AppendRecord, Committed, InstallRecord, PromiseRecord, Record
from cluster.replica.log import Entry
from cluster.replica.machine import REMEMBERED_MAX, REMEMBERED_MS
from cluster.replica.messages import Point
from cluster.replica.snapshot import RequestResult, Snapshot
from cluster.replica.tree import Entry as TreeEntry
from cluster.store import conflicts
from cluster.store.base import KEEP_LOG_BYTES, KEEP_LOG_ENTRIES, Counters
from cluster.store.load import contents_of, last_point, read_log
from cluster.store.overwritten import Past
from cluster.store.schema import (
    ZERO_CHECKSUM,
    Header,
    read_header,
    remembered_checksum,
    tree_checksum,
    write_header,
    xor,
)

HISTORY_ROWS_MAX = 100_000
TRIM_SLICE_BYTES = 2 << 20
TRIM_SLICE_ENTRIES = 2_000
# Each statement releases the GIL and must wait to regain it, so rows are batched. The batches are small, because SQLite
# retains the last values of every cached statement.
STATEMENT_ROWS_MAX = 16
STATEMENT_BYTES_MAX = 32 << 10

Values = tuple[object, ...]


@dataclass(slots=True)
class Row:
    """A tree row and the location of its content in the log. `operation` is resolved only when the row is written,
    because most rows of a frequently changed file are superseded first."""

    entry: TreeEntry
    log_idx: int | None
    operation: int | None


class Records:
    """The tables of one write connection. The header is cached, and written at most once per transaction."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        self._db = connection
        self.header: Header = read_header(connection)
        self._header_changed = False
        self.last = last_point(connection, self.header)
        self.log_bytes = int(connection.execute("SELECT total(length(body)) FROM log").fetchone()[0])
        self.counters = Counters()
        self._remembered_rows: int = connection.execute("SELECT count(*) FROM remembered").fetchone()[0]
        self._past = Past(connection)

    def finish(self) -> None:
        """Call this before each COMMIT."""
        if self._header_changed:
            write_header(self._db, self.header)
            self._header_changed = False
            self.counters.rows += 1

    # --- records ------------------------------------------------------------------------------------------------------

    def persist(self, record: Record) -> None:
        if isinstance(record, PromiseRecord):
            self._promise(record.epoch)
        elif isinstance(record, AppendRecord):
            self._append(record.entries)
        else:
            self._install(record)

    def _promise(self, epoch: int) -> None:
        self.header.promised = max(self.header.promised, epoch)
        self._header_changed = True

    def _append(self, entries: Iterable[Entry]) -> None:
        rows: list[Values] = []
        before_bytes = self.log_bytes
        for entry in entries:
            point = entry.point
            if point.index != self.last.index + 1:
                raise StoreDamaged(f"Log entry {point.index} cannot follow entry {self.last.index}.")
            rows.append((point.index, point.epoch, point.hash, entry.body))
            self.last = point
            self.log_bytes += len(entry.body)
            self._count(len(entry.body))
        self._insert("INSERT INTO log", rows, self.log_bytes - before_bytes)

    def _insert(self, into: str, rows: list[Values], size: int = 0) -> None:
        """Rows within both limits are one statement; `size` is the bytes of their contents."""
        step = STATEMENT_ROWS_MAX if size <= STATEMENT_BYTES_MAX else 1
        for start in range(0, len(rows), step):
            batch = rows[start : start + step]
            self._db.execute(_statement(into, len(batch[0]), len(batch)), [value for row in batch for value in row])

    def _install(self, record: InstallRecord) -> None:
        self._journal(record.dropped)
        if record.snapshot is not None:
            self.replace_all(record.snapshot)
        else:
            if record.keep_index < self.header.applied.index:
                raise StoreDamaged(f"The log cannot end at {record.keep_index}: more is committed.")
            self._drop_after(record.keep_index)
        self._append(record.entries)
        self._promise(record.epoch)
        self.header.blank = False

    def _drop_after(self, index: int) -> None:
        size = self._db.execute("SELECT total(length(body)) FROM log WHERE idx > ?", (index,)).fetchone()[0]
        self._db.execute("DELETE FROM log WHERE idx > ?", (index,))
        self.log_bytes -= int(size)
        self.last = last_point(self._db, self.header)

    def _journal(self, dropped: Iterable[Entry]) -> None:
        for size in conflicts.journal(self._db, dropped, int(time.time())):
            self._count(size)

    def replace_all(self, snapshot: Snapshot) -> None:
        """Replace the store with a snapshot, and an empty log that starts at its point."""
        for table in ("log", "tree", "content", "remembered"):
            self._db.execute(f"DELETE FROM {table}")  # noqa: S608 - names from the line above
        self._past.trim()
        self.last, self.log_bytes, self._remembered_rows = snapshot.point, 0, 0
        header = self.header
        header.base = header.applied = snapshot.point
        header.version, header.mtime_s, header.writer = snapshot.version, snapshot.mtime_s, snapshot.writer
        header.electorate, header.rows_sum = dict(snapshot.electorate), ZERO_CHECKSUM
        self._header_changed = True
        self._insert_rows([Row(entry, None, None) for entry in snapshot.entries])
        for entry in snapshot.entries:
            if entry.data is not None:
                self._db.execute("INSERT INTO content VALUES (?, ?)", (entry.content_version, entry.data))
                self._count(len(entry.data))
        self._remember(snapshot.remembered)

    # --- applied results ----------------------------------------------------------------------------------------------

    def save_applied(self, committed: Sequence[Committed]) -> None:
        """Advance the tree tables over these entries, writing only the final version of each row."""
        rows: dict[int, Row | None] = {}
        remembered: list[RequestResult] = []
        changes: list[Committed] = []
        replaced = list({old.inode for each in committed if each.applied is not None for old in each.applied.before})
        unlogged = {
            row[0] for row in self._select_in("SELECT inode FROM tree WHERE log_idx IS NULL AND inode", replaced)
        }
        for each in committed:
            header = self.header
            if each.point.index <= header.applied.index:
                raise StoreDamaged(f"Entry {each.point.index} is kept already.")
            if each.applied is not None:
                self.counters.bytes += self._past.save(each.point.index, each.applied, rows, unlogged)
                old_versions = {old.content_version for old in each.applied.before}
                for entry in each.applied.entries:
                    rows[entry.inode] = self._row_for(entry, old_versions, rows.get(entry.inode), each.point.index)
                rows.update(dict.fromkeys(each.applied.removed))
                changes.append(each)
            if each.version != header.version:
                header.version, header.mtime_s, header.writer = each.version, each.time_ms // 1000, each.node_id
            if each.electorate is not None:
                header.electorate = dict(each.electorate)
            if each.remembered is not None:
                remembered.append(each.remembered)
            header.applied = each.point
            self._header_changed = True
        self._add_history(changes)
        self._remember(remembered)
        self._delete_rows(rows)
        self._insert_rows([row for row in rows.values() if row is not None])

    def _row_for(self, entry: TreeEntry, old_versions: set[int], latest: Row | None, index: int) -> Row:
        """Locate the content: in log entry `index`, unless its version is one of `old_versions`."""
        if entry.data is None:
            return Row(entry, None, None)
        if entry.content_version not in old_versions:
            return Row(entry, index, None)
        if latest is not None:
            return Row(entry, latest.log_idx, latest.operation)
        known = self._db.execute(
            "SELECT log_idx, operation FROM tree WHERE inode = ? AND content_version = ?",
            (entry.inode, entry.content_version),
        ).fetchone()
        if known is None:
            raise StoreDamaged(f"Log entry {index} does not hold the content of {entry.name}.")
        return Row(entry, known[0], known[1])

    def _find_operations(self, rows: list[Row]) -> None:
        """Search the stored log itself, so that no row can refer to missing content."""
        wanted: dict[int, list[Row]] = {}
        for row in rows:
            if row.log_idx is not None and row.operation is None:
                wanted.setdefault(row.log_idx, []).append(row)
        for index, body in self._select_in("SELECT idx, body FROM log WHERE idx", list(wanted)):
            operations = {data: place[1] for place, data in reversed(contents_of(index, body).items())}
            for row in wanted[index]:
                row.operation = operations.get(row.entry.data or b"")
        for row in rows:
            if row.log_idx is not None and row.operation is None:
                raise StoreDamaged(f"Log entry {row.log_idx} does not hold the content of {row.entry.name}.")

    def _delete(self, where: str, keys: list[int]) -> None:
        for start in range(0, len(keys), STATEMENT_ROWS_MAX):
            batch = keys[start : start + STATEMENT_ROWS_MAX]
            self._db.execute(f"DELETE FROM {where} IN ({_placeholders(len(batch))})", batch)

    def _select_in(self, statement: str, keys: list[int]) -> Iterator[Any]:
        """Run `statement IN (keys)` in batches."""
        for start in range(0, len(keys), STATEMENT_ROWS_MAX):
            batch = keys[start : start + STATEMENT_ROWS_MAX]
            yield from self._db.execute(f"{statement} IN ({_placeholders(len(batch))})", batch).fetchall()

    def _insert_rows(self, rows: list[Row]) -> None:
        self._find_operations(rows)
        values: list[Values] = []
        for row in rows:
            entry, checksum = row.entry, tree_checksum(row.entry)
            values.append((
                entry.inode, entry.parent, entry.name, entry.version, entry.writer, entry.mtime_s, int(entry.is_dir),
                entry.content_version, row.log_idx, row.operation, entry.size, checksum,
            ))  # fmt: skip
            self.header.rows_sum = xor(self.header.rows_sum, checksum)
            self._count(0)
        self._insert("INSERT INTO tree", values)

    def _delete_rows(self, rows: dict[int, Row | None]) -> None:
        """Delete the tree rows of these inodes, and any content that their replacements do not use."""
        old = list(
            self._select_in("SELECT inode, content_version, log_idx, checksum FROM tree WHERE inode", list(rows))
        )
        unused: list[int] = []
        for inode, content_version, log_idx, checksum in old:
            row = rows[inode]
            self.header.rows_sum = xor(self.header.rows_sum, checksum)
            if log_idx is None and content_version != (row.entry.content_version if row is not None else 0):
                unused.append(content_version)
        self._delete("tree WHERE inode", [inode for inode, *_ in old])
        self._delete("content WHERE version", unused)

    def _remember(self, outcomes: Sequence[RequestResult]) -> None:
        """Evict exactly as `StateMachine._remember` does: all nodes must agree on which requests are duplicates."""
        if not outcomes:
            return
        values: list[Values] = []
        for each in outcomes:
            checksum = remembered_checksum(each)
            values.append((each.index, each.epoch, each.request_id, each.errno, each.message, each.time_ms, checksum))
            self.header.rows_sum = xor(self.header.rows_sum, checksum)
            self._count(0)
        self._insert("INSERT INTO remembered", values)
        evicted_index = -1
        with closing(self._db.execute("SELECT idx, time_ms, checksum FROM remembered ORDER BY idx")) as oldest_first:
            index, time_ms, checksum = oldest_first.fetchone()
            for each in outcomes:
                self._remembered_rows += 1
                while self._remembered_rows > REMEMBERED_MAX or each.time_ms - time_ms > REMEMBERED_MS:
                    evicted_index = index
                    self.header.rows_sum = xor(self.header.rows_sum, checksum)
                    self._remembered_rows -= 1
                    index, time_ms, checksum = oldest_first.fetchone()
        if evicted_index >= 0:
            self._db.execute("DELETE FROM remembered WHERE idx <= ?", (evicted_index,))

    def _add_history(self, changes: list[Committed]) -> None:
        values: list[Values] = []
        newest = 0
        for each in changes:
            if each.applied is not None and each.applied.paths:
                paths = msgspec.msgpack.encode([(change.path, change.kind) for change in each.applied.paths])
                point, newest = each.point, each.point.index
                values.append(
                    (newest, point.epoch, point.hash, each.time_ms, each.user, each.door, each.node_id, paths)
                )
                self._count(len(paths))
        self._insert("INSERT OR REPLACE INTO history", values)
        if newest >= HISTORY_ROWS_MAX:
            self._db.execute("DELETE FROM history WHERE idx <= ?", (newest - HISTORY_ROWS_MAX,))

    def _count(self, size: int) -> None:
        self.counters.rows += 1
        self.counters.bytes += size

    # --- log compaction -----------------------------------------------------------------------------------------------

    def needs_trim(self) -> bool:
        entries = self.header.applied.index - self.header.base.index
        return self.log_bytes > KEEP_LOG_BYTES + TRIM_SLICE_BYTES or entries > KEEP_LOG_ENTRIES + TRIM_SLICE_ENTRIES

    def exceeds(self, keep_bytes: int, keep_entries: int) -> bool:
        return self.log_bytes > keep_bytes or self.last.index - self.header.base.index > keep_entries

    def trim(self, keep_bytes: int, keep_entries: int) -> bool:
        """Delete one slice of the log beyond the limits. Returns whether more remains to be deleted."""
        end, size = self._trim_end(keep_bytes, keep_entries)
        if end is None:
            return False
        self._move_contents(end.index)
        self._db.execute("DELETE FROM log WHERE idx <= ?", (end.index,))
        self._past.trim(end.index)
        self.header.base = end
        self._header_changed = True
        self.log_bytes -= size
        return self._trim_end(keep_bytes, keep_entries)[0] is not None

    def _trim_end(self, keep_bytes: int, keep_entries: int) -> tuple[Point | None, int]:
        end, size, base = None, 0, self.header.base.index
        if not self.exceeds(keep_bytes, keep_entries):
            return None, 0
        for entry in read_log(self._db, base, self.header.applied.index):
            left_bytes, left_entries = self.log_bytes - size, self.last.index - entry.point.index + 1
            if (left_bytes <= keep_bytes and left_entries <= keep_entries) or size > TRIM_SLICE_BYTES:
                break
            end, size = entry.point, size + len(entry.body)
        return end, size

    def _move_contents(self, until: int) -> None:
        """Copy the content that the tree still references out of the log entries up to `until`."""
        rows = self._db.execute(
            "SELECT tree.inode, content_version, idx, operation, body FROM tree JOIN log ON idx = log_idx"
            " WHERE log_idx <= ?",
            (until,),
        ).fetchall()
        for inode, version, index, operation, body in rows:
            data = contents_of(index, body)[index, operation]
            self._db.execute("INSERT INTO content VALUES (?, ?)", (version, data))
            self._db.execute("UPDATE tree SET log_idx = NULL, operation = NULL WHERE inode = ?", (inode,))
            self._count(len(data))

    # --- lineage ------------------------------------------------------------------------------------------------------

    def reset_lineage(
        self, uuid: str, node_id: int, snapshot: Snapshot, *, blank: bool, dropped: Iterable[Entry]
    ) -> None:
        """Start another lineage from this snapshot."""
        self._journal(dropped)
        self.replace_all(snapshot)
        self._db.execute("DELETE FROM history")
        self.header = msgspec.structs.replace(self.header, uuid=uuid, node_id=node_id, blank=blank, promised=0)


@lru_cache(maxsize=256)
def _statement(into: str, columns: int, rows: int) -> str:
    return f"{into} VALUES " + ", ".join([f"({_placeholders(columns)})"] * rows)


def _placeholders(count: int) -> str:
    return ", ".join("?" * count)
