"""Preallocates and checkpoints SQLite's write-ahead log (WAL).

An automatic checkpoint would delay a client's commit and hide a full disk. The fill level is read from the WAL itself
(sqlite.org/fileformat2.html, section 4), because opening and closing its index would release SQLite's locks.
"""

from __future__ import annotations

import logging
import os
import sqlite3
from pathlib import Path

LOG_FILE_BYTES = 4_200_000  # the size that triggers a checkpoint
HEAD_BYTES, FRAME_HEAD_BYTES = 32, 24
SALT_BYTES, HEAD_SALT_AT, FRAME_SALT_AT = 8, 16, 8  # a frame is current if it has the header's salt
CACHE_SIZE = -2000  # SQLite's default; negative means KiB

log = logging.getLogger(__name__)


class WriteAheadLog:
    """Use it only on the thread of the write connection, which must be in WAL mode."""

    def __init__(self, connection: sqlite3.Connection, path: Path) -> None:
        self._connection = connection
        self._file = f"{path}-wal"
        frame_bytes = int(connection.execute("PRAGMA page_size").fetchone()[0]) + FRAME_HEAD_BYTES
        self._last_frame_at = HEAD_BYTES + (LOG_FILE_BYTES // frame_bytes - 1) * frame_bytes
        connection.execute("PRAGMA wal_autocheckpoint = 0")
        self._preallocate()

    def checkpoint_if_full(self) -> None:
        """Never waits for readers. Raises sqlite3.Error or OSError."""
        if self._is_full():
            self._connection.execute("PRAGMA wal_checkpoint(PASSIVE)").fetchone()

    def _is_full(self) -> bool:
        """Frames are written in order, so the last one decides."""
        file = os.open(self._file, os.O_RDONLY | os.O_CLOEXEC)
        try:
            salt = os.pread(file, SALT_BYTES, HEAD_SALT_AT)
            return bool(salt) and os.pread(file, SALT_BYTES, self._last_frame_at + FRAME_SALT_AT) == salt
        finally:
            os.close(file)

    def _preallocate(self) -> None:
        """Flushing a growing file also writes the file system's journal, which triples the bytes. A transaction that
        overflows SQLite's cache extends the WAL even if it is rolled back."""
        connection = self._connection
        try:
            connection.execute("PRAGMA cache_size = 10")
            connection.execute("BEGIN IMMEDIATE")
            connection.execute("CREATE TABLE stretch (room BLOB) STRICT")
            connection.execute("INSERT INTO stretch VALUES (zeroblob(?))", (LOG_FILE_BYTES,))
        except sqlite3.OperationalError as error:
            log.debug("The write-ahead log could not be preallocated: %s", error)  # the first write will report it
        finally:
            if connection.in_transaction:
                connection.execute("ROLLBACK")
            connection.execute(f"PRAGMA cache_size = {CACHE_SIZE}")
