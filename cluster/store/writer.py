"""The store's writer thread, with group commit: all queued records share one transaction and one flush.

A failed write is never retried, because the disk's content is then unknown: the store must be reopened. Applied results
are deferred, and join a later transaction or are written without a flush when the store is idle.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import sqlite3
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import closing
from dataclasses import dataclass
from errno import EIO, ENOSPC, EROFS
from pathlib import Path
from queue import Empty, SimpleQueue

from cluster.disk_space import is_full
from cluster.errors import QuireError
from cluster.replica.effects import AppendRecord, Committed, InstallRecord, PromiseRecord, Record
from cluster.replica.log import Entry
from cluster.store.base import KEEP_LOG_BYTES, KEEP_LOG_ENTRIES, Counters
from cluster.store.mark import Mark, MarkFile
from cluster.store.records import STATEMENT_BYTES_MAX, STATEMENT_ROWS_MAX, Records
from cluster.store.schema import OPEN_BYTES, connect
from cluster.store.write_ahead_log import WriteAheadLog

BATCH_MAX = 256
WAL_CHECK_EVERY = 16  # small appends; any other transaction is followed by a check
ENQUEUE_AFTER_S = 0.2
SAVE_AFTER_S = 0.8
SAVE_ENTRIES = 200
SAVE_BYTES = 8 << 20
BACKLOG_BYTES_MAX = 128 << 20
CLOSE_TIMEOUT_S = 60.0

log = logging.getLogger(__name__)


class _Ticket:
    def __init__(self, number: int, record: Record, size: int) -> None:
        self.number, self.record, self.bytes = number, record, size


@dataclass(frozen=True, slots=True)
class _Trim:
    keep_bytes: int
    keep_entries: int


@dataclass(frozen=True, slots=True)
class _WriteOut:
    then: Callable[[], None]


@dataclass(frozen=True, slots=True)
class _Stop:
    pass


_Item = _Ticket | tuple[Committed, ...] | _Trim | _WriteOut | _Stop


class Writer:
    def __init__(
        self,
        path: Path,
        loop: asyncio.AbstractEventLoop,
        on_persisted: Callable[[int], None],
        on_failed: Callable[[str, int], None],
        mark: Mark,
    ) -> None:
        self._mark = mark
        self._path, self._loop = path, loop
        self._on_persisted, self._on_failed = on_persisted, on_failed
        self._queue: SimpleQueue[_Item] = SimpleQueue()
        self._applied: list[Committed] = []  # queued with the next record, which saves a wake-up
        self._enqueue_timer: asyncio.TimerHandle | None = None
        self._lock = threading.Lock()
        self._closing = threading.Event()
        self._backlog_bytes = 0
        self._failed = False
        self._deferred = _Deferred()
        self._synchronous = "FULL"  # as `connect` sets it
        self.counters = Counters()
        self._worker = threading.Thread(target=self._run, name="store-writer", daemon=True)
        self._worker.start()

    # --- on the event loop --------------------------------------------------------------------------------------------

    def persist(self, ticket: int, record: Record) -> None:
        size = 0 if isinstance(record, PromiseRecord) else sum(len(entry.body) for entry in record.entries)
        with self._lock:
            self._backlog_bytes += size
            backlog_bytes = self._backlog_bytes
        if backlog_bytes > BACKLOG_BYTES_MAX:
            self._fail(f"The disk is too slow: {backlog_bytes >> 20} MiB wait to be written.", EIO)
        self._enqueue_applied()
        self._put(_Ticket(ticket, record, size))

    def save_applied(self, committed: tuple[Committed, ...]) -> None:
        self._applied += committed
        if _is_urgent(committed) or len(self._applied) >= SAVE_ENTRIES:
            self._enqueue_applied()
        elif self._enqueue_timer is None:
            self._enqueue_timer = self._loop.call_later(ENQUEUE_AFTER_S, self._on_enqueue_timer)

    def write_out(self, then: Callable[[], None]) -> None:
        if self._failed:
            then()
            return
        self._enqueue_applied()
        self._put(_WriteOut(then))

    def trim(self, keep_bytes: int, keep_entries: int) -> None:
        self._enqueue_applied()
        self._put(_Trim(keep_bytes, keep_entries))

    def stop(self) -> None:
        """Drain the queue and end the thread."""
        self._enqueue_applied()
        if self._enqueue_timer is not None:
            self._enqueue_timer.cancel()
        self._closing.set()
        self._queue.put(_Stop())
        self._worker.join(CLOSE_TIMEOUT_S)
        if self._worker.is_alive():
            log.error("The store's disk did not finish writing within %.0f s.", CLOSE_TIMEOUT_S)

    def _enqueue_applied(self) -> None:
        if self._applied:
            applied, self._applied = tuple(self._applied), []
            self._put(applied)

    def _on_enqueue_timer(self) -> None:
        """The timer is not reset by each change, which would cost more than letting it fire."""
        self._enqueue_timer = None
        self._enqueue_applied()

    def _put(self, item: _Item) -> None:
        if not self._failed:
            self._queue.put(item)

    # --- in the writer thread -----------------------------------------------------------------------------------------

    def _run(self) -> None:
        try:
            with closing(connect(self._path)) as connection, MarkFile(self._path) as mark_file:
                records = Records(connection)
                self.counters = records.counters
                try:
                    self._write_loop(connection, records, mark_file)
                except Exception as error:
                    self._fail(_describe(error), _errno(error, self._path))
                    self._stay_open(connection)
        except Exception as error:  # any error leaves the disk's content unknown
            self._fail(_describe(error), _errno(error, self._path))

    def _write_loop(self, connection: sqlite3.Connection, records: Records, mark_file: MarkFile) -> None:
        self._update_mark(mark_file, records)  # allocates the mark before the disk can fill up
        wal = WriteAheadLog(connection, self._path)
        unchecked = 0
        while not self._failed:
            batch = self._next_batch()
            if self._try_append(connection, records, mark_file, batch):
                unchecked += 1
            elif self._write(connection, records, mark_file, batch):
                unchecked = WAL_CHECK_EVERY
            else:
                break
            if unchecked >= WAL_CHECK_EVERY:
                unchecked = 0
                wal.checkpoint_if_full()  # after the report, so that no client waits for it
        if not self._failed:
            mark_file.flush()

    def _stay_open(self, connection: sqlite3.Connection) -> None:
        """Otherwise a reader would rebuild SQLite's memory-mapped index, which causes SIGBUS on a full disk."""
        with contextlib.suppress(sqlite3.Error):
            connection.rollback()
        self._closing.wait()

    def _next_batch(self) -> list[_Item]:
        """The next batch, which is empty if the deferred results have become due."""
        batch: list[_Item] = []
        with contextlib.suppress(Empty):
            batch.append(self._queue.get(timeout=self._deferred.remaining_s()))
            while len(batch) < BATCH_MAX and not self._queue.empty():
                batch.append(self._queue.get_nowait())
        return batch

    def _try_append(
        self, connection: sqlite3.Connection, records: Records, mark_file: MarkFile, batch: list[_Item]
    ) -> bool:
        """The fast path: write a few small entries with one autocommit statement. Returns False, without any effect,
        for other batches."""
        entries: list[Entry] = []
        applied: list[Committed] = []
        ticket = size = 0
        for item in batch:
            if isinstance(item, _Ticket) and isinstance(item.record, AppendRecord):
                entries += item.record.entries
                ticket, size = item.number, size + item.bytes
            elif isinstance(item, tuple) and not _is_urgent(item):
                applied += item
            else:
                return False
        if not 0 < len(entries) <= STATEMENT_ROWS_MAX or size > STATEMENT_BYTES_MAX or self._deferred.due():
            return False
        self._set_synchronous(connection, "FULL")
        records.persist(AppendRecord(tuple(entries)))
        records.counters.transactions += 1
        self._flushed(mark_file, records, ticket, size)
        self._deferred.add(tuple(applied))
        return True

    def _flushed(self, mark_file: MarkFile, records: Records, ticket: int, size: int) -> None:
        self._update_mark(mark_file, records)
        with self._lock:
            self._backlog_bytes -= size
        self._notify(self._on_persisted, ticket)

    def _write(self, connection: sqlite3.Connection, records: Records, mark_file: MarkFile, batch: list[_Item]) -> bool:
        """Write a batch in one transaction. Returns False if the thread must stop."""
        stopping = any(isinstance(item, _Stop) for item in batch)
        tickets = [item for item in batch if isinstance(item, _Ticket)]
        awaited = [item for item in batch if isinstance(item, _WriteOut)]
        urgent = any(_is_urgent(item) for item in batch if isinstance(item, tuple))
        if batch and not urgent and all(isinstance(item, tuple) for item in batch):
            for item in batch:
                self._write_item(item, records)
            if not self._deferred.due():
                return True  # nothing to write yet
            batch = []
        elif batch:  # skip needless trims: even an empty transaction writes
            batch = [
                each
                for each in batch
                if not isinstance(each, _Trim) or records.exceeds(each.keep_bytes, each.keep_entries)
            ]
            if not batch:
                return True
        self._set_synchronous(connection, "FULL" if tickets or urgent or stopping else "NORMAL")
        connection.execute("BEGIN IMMEDIATE")
        for item in batch:
            self._write_item(item, records)
        if stopping or urgent or awaited or self._deferred.due():
            records.save_applied(self._deferred.take())
            if records.needs_trim():
                self._queue.put(_Trim(KEEP_LOG_BYTES, KEEP_LOG_ENTRIES))
        records.finish()
        connection.execute("COMMIT")
        records.counters.transactions += 1
        for each in awaited:
            self._notify(each.then)
        if tickets:
            self._flushed(mark_file, records, tickets[-1].number, sum(ticket.bytes for ticket in tickets))
        return not stopping

    def _update_mark(self, mark_file: MarkFile, records: Records) -> None:
        header, last = records.header, records.last
        mark = Mark(header.uuid, header.node_id, header.promised, last.epoch, last.index)
        if mark != self._mark:
            mark_file.put(mark)
            self._mark = mark

    def _set_synchronous(self, connection: sqlite3.Connection, mode: str) -> None:
        if mode != self._synchronous:
            connection.execute(f"PRAGMA synchronous = {mode}")
            self._synchronous = mode

    def _write_item(self, item: _Item, records: Records) -> None:
        if isinstance(item, _Ticket):
            if isinstance(item.record, InstallRecord):
                records.save_applied(self._deferred.take())
            records.persist(item.record)
        elif isinstance(item, tuple):
            self._deferred.add(item)
        elif isinstance(item, _Trim):
            records.save_applied(self._deferred.take())
            if records.trim(item.keep_bytes, item.keep_entries):
                self._queue.put(item)

    def _fail(self, reason: str, errno: int) -> None:
        with self._lock:
            if self._failed:
                return
            self._failed = True
        self._queue.put(_Stop())
        self._notify(self._on_failed, reason, errno)

    def _notify(self, callback: Callable[..., None], *arguments: int | str) -> None:
        with contextlib.suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(callback, *arguments)


class _Deferred:
    """Applied results that are not written yet."""

    def __init__(self) -> None:
        self._waiting: list[Committed] = []
        self._bytes = 0
        self._since_s = 0.0

    def add(self, committed: tuple[Committed, ...]) -> None:
        if not self._waiting:
            self._since_s = time.monotonic()
        self._waiting += committed
        self._bytes += sum(
            entry.size for each in committed if each.applied is not None for entry in each.applied.entries
        )

    def take(self) -> list[Committed]:
        taken, self._waiting, self._bytes = self._waiting, [], 0
        return taken

    def due(self) -> bool:
        return bool(self._waiting) and self.remaining_s() == 0.0

    def remaining_s(self) -> float | None:
        """The time until they are due, or None if there are none."""
        if not self._waiting:
            return None
        if len(self._waiting) >= SAVE_ENTRIES or self._bytes >= SAVE_BYTES:
            return 0.0
        return max(0.0, self._since_s + SAVE_AFTER_S - time.monotonic())


def _is_urgent(committed: Sequence[Committed]) -> bool:
    """An electorate change is flushed immediately: after a restart, the old voters may be gone."""
    return any(each.electorate is not None for each in committed)


def _describe(error: Exception) -> str:
    if isinstance(error, QuireError):
        return error.message
    return f"Writing the store failed: {error or type(error).__name__}."


def _errno(error: Exception, path: Path) -> int:
    """The errno for clients. SQLite does not report SQLITE_FULL if the allocation of its index failed."""
    with contextlib.suppress(OSError):
        disk = os.statvfs(path.parent)
        if disk.f_flag & os.ST_RDONLY:
            return EROFS
        if is_full(path.parent, OPEN_BYTES):
            return ENOSPC
    if isinstance(error, OSError) and error.errno is not None:
        return error.errno
    code = getattr(error, "sqlite_errorcode", 0) & 0xFF
    return {sqlite3.SQLITE_FULL: ENOSPC, sqlite3.SQLITE_READONLY: EROFS}.get(code, EIO)
