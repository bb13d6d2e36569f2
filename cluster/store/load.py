"""Loads a store and verifies its hash chain, checksums and tree structure. Read-only."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import msgspec

from cluster.errors import StoreDamaged, StoreRefusal
from cluster.replica.log import Entry, follows
from cluster.replica.machine import DurableState
from cluster.replica.messages import Point
from cluster.replica.operations import Command, Write, decode_body
from cluster.replica.snapshot import RequestResult, Snapshot
from cluster.replica.tree import Entry as TreeEntry
from cluster.replica.tree import Tree
from cluster.store.schema import (
    ZERO_CHECKSUM,
    Header,
    check_format,
    classify_error,
    connect,
    read_header,
    remembered_checksum,
    tree_checksum,
    xor,
)

ContentRef = tuple[int, int]  # log index, and the operation's position in that command


def load(path: Path) -> tuple[DurableState, Header]:
    """Raises StoreDamaged, or Unavailable if the file cannot be read."""
    connection = connect(path, read_only=True)
    try:
        connection.execute("BEGIN")
        check_format(connection, path)
        check_pages(connection)
        return _load(connection)
    except (sqlite3.Error, UnicodeDecodeError, ValueError, TypeError, OverflowError) as error:
        raise classify_error(error, path) from None
    finally:
        connection.close()


def check_pages(connection: sqlite3.Connection) -> None:
    found = connection.execute("PRAGMA quick_check(1)").fetchone()[0]
    if found != "ok":
        raise StoreDamaged(f"The store's file is damaged: {found}.")


def _load(connection: sqlite3.Connection) -> tuple[DurableState, Header]:
    header = read_header(connection)
    references = {
        (index, operation)
        for index, operation in connection.execute(
            "SELECT log_idx, operation FROM tree WHERE log_idx IS NOT NULL AND is_dir = 0"
        )
    }
    suffix, contents = _read_log(connection, header, references)
    rows_sum, entries = _read_tree(connection, contents)
    remembered = tuple(read_remembered(connection))
    for result in remembered:
        rows_sum = xor(rows_sum, remembered_checksum(result))
    if rows_sum != header.rows_sum:
        raise StoreDamaged("Rows of the store are missing.")
    try:
        Tree.from_entries(entries, header.version)
    except StoreRefusal as refusal:
        raise StoreDamaged(f"The tree is inconsistent: {refusal.message}.") from None
    snapshot = Snapshot(
        header.applied, header.version, header.mtime_s, entries, dict(header.electorate), remembered, header.writer
    )
    return DurableState(header.uuid, header.node_id, header.blank, header.promised, snapshot, suffix), header


def read_log(connection: sqlite3.Connection, after: int, until: int | None = None) -> Iterator[Entry]:
    """Log entries with `after` < index ≤ `until`, oldest first, as they are stored."""
    rows = connection.execute(
        "SELECT idx, epoch, hash, body FROM log WHERE idx > ? AND idx <= ? ORDER BY idx",
        (after, until if until is not None else (1 << 63) - 1),
    )
    for index, epoch, hashed, body in rows:
        yield Entry(Point(epoch, index, hashed), body)


def last_point(connection: sqlite3.Connection, header: Header) -> Point:
    row = connection.execute("SELECT epoch, idx, hash FROM log ORDER BY idx DESC LIMIT 1").fetchone()
    return Point(*row) if row is not None else header.base


def has_point(connection: sqlite3.Connection, base: Point, point: Point) -> bool:
    row = connection.execute("SELECT epoch, hash FROM log WHERE idx = ?", (point.index,)).fetchone()
    return point == base or row == (point.epoch, point.hash)


def verified_body(connection: sqlite3.Connection, index: int) -> bytes | None:
    """An entry's body, verified against its predecessor's hash, or None if it is absent. Raises StoreDamaged."""
    entry = next(read_log(connection, index - 1, index), None)
    if entry is None:
        return None
    row = connection.execute("SELECT epoch, idx, hash FROM log WHERE idx = ?", (index - 1,)).fetchone()
    before = Point(*row) if row is not None else read_header(connection).base
    if not follows(before, entry):
        raise StoreDamaged(f"Log entry {index} does not follow the one before it.")
    return entry.body


def _read_log(
    connection: sqlite3.Connection, header: Header, references: set[ContentRef]
) -> tuple[tuple[Entry, ...], dict[ContentRef, bytes]]:
    """Verify the chain. Returns the entries after the applied point, and the requested contents."""
    before = header.base
    reaches_applied = header.applied == header.base
    wanted = {index for index, _ in references}
    suffix: list[Entry] = []
    contents: dict[ContentRef, bytes] = {}
    for entry in read_log(connection, header.base.index):
        if not follows(before, entry) or entry.point.epoch < before.epoch:
            raise StoreDamaged(f"Log entry {entry.point.index} does not follow the one before it.")
        before = entry.point
        if entry.point.index in wanted:
            contents.update(contents_of(entry.point.index, entry.body))
        if entry.point.index > header.applied.index:
            suffix.append(entry)
        reaches_applied = reaches_applied or entry.point == header.applied
    if not reaches_applied:
        raise StoreDamaged(f"The log does not reach entry {header.applied.index}, which the tree was kept at.")
    return tuple(suffix), contents


def contents_of(index: int, body: bytes) -> dict[ContentRef, bytes]:
    """The content of each `Write` in a log entry."""
    try:
        command = decode_body(body)
    except (msgspec.DecodeError, ValueError):
        return {}
    operations = command.operations if isinstance(command, Command) else ()
    return {(index, number): write.data for number, write in enumerate(operations) if isinstance(write, Write)}


TREE_ROWS = (
    "SELECT inode, parent, name, tree.version, writer, mtime_s, is_dir, content_version, log_idx, operation, size,"
    " checksum, data FROM tree LEFT JOIN content ON content.version = content_version AND log_idx IS NULL"
    " WHERE inode > ? ORDER BY inode LIMIT ?"
)


def _read_tree(
    connection: sqlite3.Connection, contents: dict[ContentRef, bytes]
) -> tuple[bytes, tuple[TreeEntry, ...]]:
    rows_sum = ZERO_CHECKSUM
    entries: list[TreeEntry] = []
    for row in connection.execute(TREE_ROWS, (-1, -1)):
        entry, checksum = verified_entry(row, contents.get)
        rows_sum = xor(rows_sum, checksum)
        entries.append(entry)
    return rows_sum, tuple(entries)


def verified_entry(row: tuple[Any, ...], logged: Callable[[ContentRef], bytes | None]) -> tuple[TreeEntry, bytes]:
    """Convert a row of `TREE_ROWS` into an entry and its checksum. `logged` reads content from the log."""
    inode, parent, name, version, writer, mtime_s, is_dir, content_version, index, operation, size, checksum, data = row
    if is_dir:
        data = None
    elif index is not None:
        data = logged((index, operation))
    if not is_dir and data is None:
        raise StoreDamaged(f"The content of entry {inode} ({name}) is missing.")
    entry = TreeEntry(inode, parent, name, version, writer, mtime_s, data, content_version)
    if tree_checksum(entry) != checksum or size != entry.size:
        raise StoreDamaged(f"Entry {inode} ({name}) does not match its checksum.")
    return entry, checksum


def read_remembered(connection: sqlite3.Connection) -> Iterator[RequestResult]:
    """The results of recent requests, oldest first. Raises StoreDamaged."""
    rows = connection.execute(
        "SELECT request_id, epoch, idx, errno, message, time_ms, checksum FROM remembered ORDER BY idx"
    )
    for request_id, epoch, index, errno, message, time_ms, checksum in rows:
        result = RequestResult(request_id, epoch, index, errno, message, time_ms)
        if remembered_checksum(result) != checksum:
            raise StoreDamaged(f"The remembered outcome of log entry {index} does not match its checksum.")
        yield result
