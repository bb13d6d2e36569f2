"""Converts an SQL dump or a gzipped file into a database, detecting the format by content.

Proxmox VE writes such a dump before a join, to `/var/lib/pve-cluster/backup/config-<epoch>.sql.gz`. The SQL is
untrusted: it may only create and fill one table, which `exchange.py` then validates.
"""

from __future__ import annotations

import gzip
import re
import sqlite3
import zlib
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import BinaryIO

from cluster.errors import InvalidInput
from cluster.replica.entry import ENTRIES_MAX, FILE_SIZE_MAX, TREE_SIZE_MAX

# A dump has one line per entry, with the content in hexadecimal.
LINE_BYTES_MAX = 2 * FILE_SIZE_MAX + 4096
UNPACKED_BYTES_MAX = 2 * TREE_SIZE_MAX + 1024 * ENTRIES_MAX
GZIP, DATABASE = b"\x1f\x8b", b"SQLite format 3\0"
CHUNK_BYTES = 1 << 20
TABLE = "tree"

_SQL_START = re.compile(rb"(\s|--[^\n]*\n|/\*.*?\*/)*(PRAGMA|BEGIN|CREATE|INSERT)\b", re.IGNORECASE | re.DOTALL)
_PREAMBLE = re.compile(r"\s*(PRAGMA\s+foreign_keys\s*=|BEGIN\b)", re.IGNORECASE)
_END = re.compile(r"\s*(COMMIT|END|ROLLBACK)\b", re.IGNORECASE)
_LINE_END = re.compile(rb";[ \t]*(--[^\n]*)?\r?\n?\Z")
_FUNCTIONS = frozenset({"typeof", "replace", "char", "unistr"})  # the last three encode control characters
_TABLE_ACTIONS = frozenset({sqlite3.SQLITE_INSERT, sqlite3.SQLITE_UPDATE, sqlite3.SQLITE_READ})


def unpack(source: Path, target: Path) -> bool:
    """Write the database to the empty file `target`. Returns False if `source` is neither gzip nor SQL. Raises
    InvalidInput if it is truncated or too large, and OSError."""
    with source.open("rb") as file:
        is_gzip = file.read(len(GZIP)) == GZIP
        file.seek(0)
        if not is_gzip and not _is_sql(file):
            return False
        try:
            with gzip.open(file) if is_gzip else file as plain:
                if not is_gzip or _is_sql(plain):
                    _execute(plain, target)
                else:
                    _copy(plain, target)
        except (EOFError, gzip.BadGzipFile, zlib.error):
            raise InvalidInput(f"The gzip file {source} is damaged or truncated.") from None
    return True


def _is_sql(file: BinaryIO | gzip.GzipFile) -> bool:
    start = file.read(4096)
    file.seek(0)
    return _SQL_START.match(start) is not None


def _copy(plain: BinaryIO | gzip.GzipFile, target: Path) -> None:
    if plain.read(len(DATABASE)) != DATABASE:
        raise InvalidInput("The compressed file is neither a database nor an SQL dump.")
    plain.seek(0)
    with target.open("wb") as out:
        while chunk := plain.read(CHUNK_BYTES):
            if out.tell() + len(chunk) > UNPACKED_BYTES_MAX:
                raise _too_large()
            out.write(chunk)


def _execute(plain: BinaryIO | gzip.GzipFile, target: Path) -> None:
    with closing(sqlite3.connect(target, isolation_level=None)) as connection:
        connection.execute("PRAGMA synchronous = OFF")  # the target is temporary
        connection.execute("BEGIN")
        connection.setlimit(sqlite3.SQLITE_LIMIT_LENGTH, LINE_BYTES_MAX)
        connection.set_authorizer(_authorize)
        for number, statement in _statements(plain):
            if _PREAMBLE.match(statement):
                continue
            end = _END.match(statement)
            if end is not None and end[1].upper() == "ROLLBACK":
                raise InvalidInput("The SQL dump ends with a rollback: the database was damaged when it was dumped.")
            if end is not None:
                break
            try:
                connection.execute(statement)
            except sqlite3.Error as error:
                raise InvalidInput(f"The SQL dump is not a config.db, in line {number}: {error}.") from None
        else:
            raise InvalidInput("The SQL dump is truncated.")
        connection.set_authorizer(None)
        connection.execute("COMMIT")


def _authorize(action: int, table: str | None, function: str | None, database: str | None, trigger: str | None) -> int:
    """SQLite's authorizer callback."""
    allowed = (
        (action in _TABLE_ACTIONS and table in (TABLE, "sqlite_master"))
        or (action == sqlite3.SQLITE_CREATE_TABLE and table == TABLE)
        or (action == sqlite3.SQLITE_FUNCTION and function in _FUNCTIONS)
    )
    return sqlite3.SQLITE_OK if allowed else sqlite3.SQLITE_DENY


def _statements(plain: BinaryIO | gzip.GzipFile) -> Iterator[tuple[int, str]]:
    """Each statement with its last line number. It ends at a line with a final, unquoted semicolon."""
    lines: list[bytes] = []
    size = total = quotes = 0
    for number, line in enumerate(iter(lambda: plain.readline(LINE_BYTES_MAX + 1), b""), 1):
        size, total = size + len(line), total + len(line)
        if size > LINE_BYTES_MAX or total > UNPACKED_BYTES_MAX:
            raise _too_large()
        quotes += line.count(b"'")
        lines.append(line)
        if quotes % 2 == 0 and _LINE_END.search(line):
            try:
                yield number, b"".join(lines).decode()
            except UnicodeDecodeError:
                raise InvalidInput(f"The SQL dump is not UTF-8, in line {number}.") from None
            lines, size, quotes = [], 0, 0


def _too_large() -> InvalidInput:
    return InvalidInput(f"The file is larger than the store's limit of {TREE_SIZE_MAX >> 20} MiB.")
