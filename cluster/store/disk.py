"""A node's store on disk: one SQLite file in WAL mode, one writer thread, and a connection for each reader.

A lock file restricts a store to one process. `create` and `restore` require a closed store.
"""

from __future__ import annotations

import asyncio
import fcntl
import os
import sqlite3
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from errno import ENOSPC
from pathlib import Path

from cluster.disk_space import is_full
from cluster.errors import Conflict as ConflictError
from cluster.errors import QuireError, StoreDamaged, Unavailable
from cluster.replica.effects import Committed, Record
from cluster.replica.log import Entry, is_chain
from cluster.replica.machine import DurableState
from cluster.replica.messages import Point
from cluster.store import mark as marks
from cluster.store import schema
from cluster.store.base import KEEP_LOG_BYTES, KEEP_LOG_ENTRIES, Conflict, Counters, first_point
from cluster.store.fsync import fsync
from cluster.store.load import has_point, load, read_log
from cluster.store.schema import translate_errors
from cluster.store.write_ahead_log import LOG_FILE_BYTES
from cluster.store.writer import Writer


class SqliteDisk:
    """Implements `Disk`. Call `load`, then `start`, before writing.

    With `even_if_full`, a full disk opens it read-only, and `start` reports that as a failed write.
    """

    def __init__(self, path: Path, *, even_if_full: bool = False) -> None:
        self.path = path
        self._writer: Writer | None = None
        self._mark = marks.Mark("", 0)
        self._inodes: dict[str, int] = {}
        self._lock: int | None = _lock(path)
        try:
            self.is_read_only = not _checkpoint_unless_full(path)
            if self.is_read_only and not even_if_full:
                raise Unavailable(f"The store {path} cannot be opened, because its disk is full.")
        except BaseException:
            self.close()
            raise

    # --- reading ----------------------------------------------------------------------------------------------------

    def load(self) -> DurableState:
        durable, _ = load(self.path)
        self._mark = marks.read(self.path) or self._mark
        problem = marks.mismatch(marks.read(self.path), durable)
        if problem:
            raise StoreDamaged(problem)
        return durable

    def history(self, have: Sequence[Point], want: Point) -> tuple[Point, tuple[Entry, ...]] | None:
        with schema.read_transaction(self.path) as connection:
            base = schema.read_header(connection).base

            if not has_point(connection, base, want):
                return None
            candidates = sorted((p for p in have if base.index <= p.index <= want.index), key=lambda p: -p.index)
            common = next((point for point in candidates if has_point(connection, base, point)), None)
            if common is None:
                return None
            entries = tuple(read_log(connection, common.index, want.index))
            if not is_chain(common, entries) or (entries and entries[-1].point != want):
                raise StoreDamaged("The log is corrupt.")
            return common, entries

    def conflicts(self, limit: int = 1000) -> tuple[Conflict, ...]:
        with schema.read_transaction(self.path) as connection:
            rows = connection.execute(
                "SELECT time_s, epoch, idx, hash, body FROM conflicts ORDER BY id DESC LIMIT ?", (limit,)
            )
            return tuple(Conflict(time_s, Entry(Point(*point), body)) for time_s, *point, body in rows)

    def verify(self) -> tuple[str, ...]:
        findings: list[str] = []
        try:
            with schema.read_transaction(self.path) as connection:
                findings += [row[0] for row in connection.execute("PRAGMA integrity_check(20)") if row[0] != "ok"]
            load(self.path)
        except QuireError as error:
            findings.append(error.message)
        return tuple(findings)

    # --- writing ----------------------------------------------------------------------------------------------------

    def start(
        self,
        loop: asyncio.AbstractEventLoop,
        on_persisted: Callable[[int], None],
        on_failed: Callable[[str, int], None],
    ) -> None:
        if self.is_read_only:
            loop.call_soon_threadsafe(on_failed, "The store was opened read-only, because the disk is full.", ENOSPC)
            return
        self._inodes = {"": _inode(self.path)}
        self._writer = Writer(self.path, loop, on_persisted, on_failed, self._mark)

    def persist(self, ticket: int, record: Record) -> None:
        if self._writer is not None:
            self._writer.persist(ticket, record)

    def save_applied(self, committed: tuple[Committed, ...]) -> None:
        if self._writer is not None:
            self._writer.save_applied(committed)

    def write_out(self, then: Callable[[], None]) -> None:
        if self._writer is not None:
            self._writer.write_out(then)
        elif self.is_read_only:
            then()

    def trim(self, keep_bytes: int = KEEP_LOG_BYTES, keep_entries: int = KEEP_LOG_ENTRIES) -> None:
        if self._writer is not None:
            self._writer.trim(keep_bytes, keep_entries)

    def missing(self) -> str:
        if self._writer is None:
            return ""
        for suffix in ("", "-wal"):
            inode = _inode(self.path.with_name(self.path.name + suffix))
            if inode != self._inodes.setdefault(suffix, inode):
                return "The store's file was removed or replaced while it was open."
        return ""

    def counters(self) -> Counters:
        return self._writer.counters if self._writer is not None else Counters()

    def backup_to(self, path: Path) -> None:
        with schema.read_transaction(self.path) as connection:
            _copy(connection, path)

    def close(self) -> None:
        writer, self._writer = self._writer, None
        if writer is not None:
            writer.stop()
        if self._lock is not None:
            os.close(self._lock)
            self._lock = None


# --- closed stores ----------------------------------------------------------------------------------------------------


def open_disk(path: Path, *, even_if_full: bool = False) -> SqliteDisk:
    """Raises StoreDamaged, or Unavailable if the store is unreadable or open in another process."""
    return SqliteDisk(path, even_if_full=even_if_full)


def create(path: Path, uuid: str, node_id: int, votes: int) -> None:
    """Create a standalone node's empty store. Raises Conflict if one exists."""
    if path.exists():
        raise ConflictError(f"There is a store at {path} already.")
    with locked(path), translate_errors(path):
        marks.delete(path)
        new = path.with_name(path.name + ".new")
        schema.create(new)
        header = schema.Header(uuid, node_id, False, 0, first_point(uuid), first_point(uuid), 1, 0, 0, {node_id: votes})
        with closing(schema.connect(new)) as connection:
            schema.write_header(connection, header)
        replace_database(new, path)


def restore(path: Path, backup: Path) -> None:
    """Replace the store with a backup. Raises StoreDamaged if the backup fails verification.

    A backup lacks all later promises and acknowledgements, so it must never rejoin a cluster that has continued.
    """
    load(backup)
    with locked(path), translate_errors(path), closing(schema.connect(backup, read_only=True)) as connection:
        new = path.with_name(path.name + ".new")
        _copy(connection, new)
        marks.delete(path)
        replace_database(new, path)


# --- files ------------------------------------------------------------------------------------------------------------


def _checkpoint(path: Path) -> None:
    """Move the WAL into the database and flush it. After an earlier failed flush, the page cache may hold data that is
    not on disk."""
    with translate_errors(path), closing(schema.connect(path)) as connection:
        os.chmod(path, 0o600)
        schema.check_format(connection, path)
        connection.execute("PRAGMA journal_mode = WAL")
        busy = connection.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchone()[0]
        if busy:
            raise Unavailable(f"The store {path} is being read by another process.")


def _checkpoint_unless_full(path: Path) -> bool:
    """Returns False if the disk has no room for it."""
    # Not even attempted without room for the index: SQLite maps it into memory, where a full disk causes SIGBUS.
    if not is_full(path.parent, schema.OPEN_BYTES):
        try:
            _checkpoint(path)
        except StoreDamaged:
            raise
        except Unavailable:
            if not is_full(path.parent, LOG_FILE_BYTES):
                raise
        else:
            return True
    with translate_errors(path):
        schema.index_of(path).unlink(missing_ok=True)  # a stale one would make readers rebuild it on the disk
    return False


def _lock(path: Path) -> int:
    """Take the store's exclusive lock. Raises Unavailable."""
    try:
        descriptor = os.open(path.with_name(path.name + ".lock"), os.O_CREAT | os.O_RDWR | os.O_CLOEXEC, 0o600)
    except OSError as error:
        raise Unavailable(f"The store {path} cannot be opened: {error.strerror}.") from None
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError:
        os.close(descriptor)
        raise Unavailable(f"The store {path} is open in another process.") from None
    return descriptor


@contextmanager
def locked(path: Path) -> Iterator[None]:
    descriptor = _lock(path)
    try:
        yield
    finally:
        os.close(descriptor)


def _copy(source: sqlite3.Connection, path: Path) -> None:
    """Copy the database atomically."""
    part = path.with_name(path.name + ".part")
    with translate_errors(path):
        part.unlink(missing_ok=True)
        os.close(os.open(part, os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o600))
        with closing(sqlite3.connect(part)) as target:
            source.backup(target)
        replace_database(part, path)


def replace_database(new: Path, path: Path) -> None:
    fsync(new, new.parent)
    for suffix in ("-wal", "-shm"):
        path.with_name(path.name + suffix).unlink(missing_ok=True)
    os.rename(new, path)
    fsync(path.parent)


def _inode(path: Path) -> int:
    """0 if the file is missing or inaccessible."""
    try:
        return path.stat().st_ino
    except OSError:
        return 0
