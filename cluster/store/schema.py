"""The store's SQLite schema, connections and checksums.

An append writes only one `log` row. A `tree` row refers to its content in the log while that entry exists; `content`
holds whatever came from a snapshot or outlived its entry. The single `header` row holds all remaining state.
"""

from __future__ import annotations

import hashlib
import os
import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import msgspec

from cluster.disk_space import is_full
from cluster.errors import StoreDamaged, StoreTooNew, Unavailable
from cluster.replica.messages import Point
from cluster.replica.snapshot import RequestResult
from cluster.replica.tree import Entry as TreeEntry

APPLICATION_ID = 0x51756972
FORMAT = 1
BUSY_TIMEOUT_S = 10.0
OPEN_BYTES = 256 << 10  # of free space, for SQLite to create the WAL and its index
CHECKSUM_BYTES = 16
PAGE_BYTES = 512  # SQLite's minimum, because the WAL is written in whole pages
ZERO_CHECKSUM = b"\0" * CHECKSUM_BYTES

TABLES = """
CREATE TABLE header (id INTEGER PRIMARY KEY CHECK (id = 1), body BLOB NOT NULL, checksum BLOB NOT NULL) STRICT;
CREATE TABLE log (idx INTEGER PRIMARY KEY, epoch INTEGER NOT NULL, hash BLOB NOT NULL, body BLOB NOT NULL) STRICT;
CREATE TABLE tree (
    inode INTEGER PRIMARY KEY, parent INTEGER NOT NULL, name TEXT NOT NULL, version INTEGER NOT NULL,
    writer INTEGER NOT NULL, mtime_s INTEGER NOT NULL, is_dir INTEGER NOT NULL, content_version INTEGER NOT NULL,
    log_idx INTEGER, operation INTEGER, size INTEGER NOT NULL, checksum BLOB NOT NULL) STRICT;
CREATE TABLE content (version INTEGER PRIMARY KEY, data BLOB NOT NULL) STRICT;
CREATE TABLE remembered (
    idx INTEGER PRIMARY KEY, epoch INTEGER NOT NULL, request_id TEXT NOT NULL, errno INTEGER NOT NULL,
    message TEXT NOT NULL, time_ms INTEGER NOT NULL, checksum BLOB NOT NULL) STRICT;
CREATE TABLE history (
    idx INTEGER PRIMARY KEY, epoch INTEGER NOT NULL, hash BLOB NOT NULL, time_ms INTEGER NOT NULL, user TEXT NOT NULL,
    door TEXT NOT NULL, node_id INTEGER NOT NULL, paths BLOB NOT NULL) STRICT;
CREATE TABLE conflicts (
    id INTEGER PRIMARY KEY, time_s INTEGER NOT NULL, idx INTEGER NOT NULL, epoch INTEGER NOT NULL, hash BLOB NOT NULL,
    body BLOB NOT NULL) STRICT;
"""
# See overwritten.py. `data` is NULL for a directory and for evicted content.
PAST = """
CREATE TABLE IF NOT EXISTS past (
    idx INTEGER NOT NULL, path TEXT NOT NULL, is_dir INTEGER NOT NULL, data BLOB, checksum BLOB NOT NULL,
    PRIMARY KEY (idx, path)) STRICT;
"""


class Header(msgspec.Struct, array_like=True):
    """`base` is the point before the first log row, and `applied` the point of the tree tables. `rows_sum` is the XOR
    of the checksums of all `tree` and `remembered` rows, which reveals a missing row."""

    uuid: str
    node_id: int
    blank: bool
    promised: int
    base: Point
    applied: Point
    version: int
    mtime_s: int
    writer: int
    electorate: dict[int, int]
    rows_sum: bytes = ZERO_CHECKSUM


# --- opening ----------------------------------------------------------------------------------------------------------


def connect(path: Path, *, read_only: bool = False) -> sqlite3.Connection:
    """A connection in autocommit mode. Raises Unavailable or StoreDamaged."""
    if not read_only:
        return _connect(path, "mode=rw", "PRAGMA synchronous = FULL")
    if index_of(path).exists() or not is_full(path.parent, OPEN_BYTES):
        return _connect(path, "mode=ro")
    # SQLite cannot create its files. Without an index there is no writer, so the reader needs no locks.
    if path.with_name(path.name + "-wal").exists():
        return _connect(path, "mode=ro&vfs=unix-none", "PRAGMA locking_mode = EXCLUSIVE")  # indexes the WAL in memory
    return _connect(path, "mode=ro&immutable=1")


def index_of(path: Path) -> Path:
    """The WAL's index, which SQLite rebuilds for the first connection."""
    return path.with_name(path.name + "-shm")


def _connect(path: Path, parameters: str, pragma: str = "") -> sqlite3.Connection:
    uri = f"{path.absolute().as_uri()}?{parameters}"
    with translate_errors(path):
        connection = sqlite3.connect(
            uri, uri=True, timeout=BUSY_TIMEOUT_S, isolation_level=None, check_same_thread=False
        )
        try:
            connection.execute(pragma)
        except BaseException:
            connection.close()
            raise
    return connection


@contextmanager
def translate_errors(path: Path) -> Iterator[None]:
    """Convert SQLite and OS errors into Unavailable or StoreDamaged."""
    try:
        yield
    except (sqlite3.Error, UnicodeDecodeError) as error:  # SQLite's message may quote corrupt bytes
        raise classify_error(error, path) from None
    except OSError as error:
        raise Unavailable(f"The store {path} cannot be used: {error.strerror}.") from None


@contextmanager
def read_transaction(path: Path) -> Iterator[sqlite3.Connection]:
    with closing(connect(path, read_only=True)) as connection, translate_errors(path):
        connection.execute("BEGIN")
        yield connection


def classify_error(error: Exception, path: Path) -> Unavailable:
    """Distinguish corruption from a failure of the environment."""
    code = getattr(error, "sqlite_errorcode", sqlite3.SQLITE_CORRUPT)
    refused = isinstance(error, sqlite3.OperationalError) and code & 0xFF != sqlite3.SQLITE_ERROR
    if refused and code not in (sqlite3.SQLITE_IOERR_SHORT_READ, sqlite3.SQLITE_IOERR_CORRUPTFS):
        return Unavailable(f"The store {path} cannot be used: {error}.")
    return StoreDamaged(f"The store {path} is damaged: {error}.")


def create(path: Path) -> None:
    """Create an empty database that only root can read, replacing any existing one."""
    for name in (path, path.with_name(path.name + "-wal"), path.with_name(path.name + "-shm")):
        name.unlink(missing_ok=True)
    os.close(os.open(path, os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o600))
    with closing(connect(path)) as connection:
        connection.execute(f"PRAGMA page_size = {PAGE_BYTES}")
        connection.execute("PRAGMA journal_mode = WAL")
        connection.execute(f"PRAGMA application_id = {APPLICATION_ID}")
        connection.execute(f"PRAGMA user_version = {FORMAT}")
        connection.executescript(f"BEGIN; {TABLES} {PAST} COMMIT;")


def check_format(connection: sqlite3.Connection, path: Path) -> None:
    """Raises `StoreDamaged` for a file that is not a store, or one of a later format."""
    application_id = connection.execute("PRAGMA application_id").fetchone()[0]
    version = connection.execute("PRAGMA user_version").fetchone()[0]
    if application_id != APPLICATION_ID:
        raise StoreDamaged(f"{path} is not a store.")
    if version != FORMAT:
        raise StoreTooNew(f"The store {path} has format {version}; this version of Quire reads format {FORMAT}.")


# --- the header and the checksums -------------------------------------------------------------------------------------

_decode_header = msgspec.msgpack.Decoder(Header).decode


def read_header(connection: sqlite3.Connection) -> Header:
    """Raises `StoreDamaged`."""
    row = connection.execute("SELECT body, checksum FROM header WHERE id = 1").fetchone()
    if row is None or digest(row[0]) != row[1]:
        raise StoreDamaged("The store's header does not match its checksum.")
    try:
        return _decode_header(row[0])
    except (msgspec.DecodeError, ValueError) as error:
        raise StoreDamaged(f"The store's header cannot be read: {error}.") from None


def write_header(connection: sqlite3.Connection, header: Header) -> None:
    body = msgspec.msgpack.encode(header)
    connection.execute("INSERT OR REPLACE INTO header VALUES (1, ?, ?)", (body, digest(body)))


def digest(*parts: bytes) -> bytes:
    summary = hashlib.blake2b(digest_size=CHECKSUM_BYTES)
    for part in parts:
        summary.update(part)
    return summary.digest()


def tree_checksum(entry: TreeEntry) -> bytes:
    """Covers the row and the content it points to, wherever that is."""
    fields = (
        entry.inode, entry.parent, entry.name, entry.version, entry.writer, entry.mtime_s, entry.is_dir,
        entry.content_version,
    )  # fmt: skip
    return digest(msgspec.msgpack.encode(fields), entry.data or b"")


def remembered_checksum(result: RequestResult) -> bytes:
    fields = (result.index, result.epoch, result.request_id, result.errno, result.message, result.time_ms)
    return digest(msgspec.msgpack.encode(fields))


def xor(left: bytes, right: bytes) -> bytes:
    return (int.from_bytes(left, "big") ^ int.from_bytes(right, "big")).to_bytes(CHECKSUM_BYTES, "big")
