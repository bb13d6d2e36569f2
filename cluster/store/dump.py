"""A database that was written down as SQL text, and either of the two packed with gzip, made a database again.

`sqlite3 .dump` writes such text. Proxmox VE keeps its `config.db` so before a node joins a cluster, as
`/var/lib/pve-cluster/backup/config-<epoch>.sql.gz`. What a file is, its first bytes say and not its name. SQLite runs
the text, which may do nothing but make one table and fill it; what is in the table is judged in `exchange.py`.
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

# Text has two digits for each byte of a content, and a line of its own for each entry.
LINE_BYTES_MAX = 2 * FILE_SIZE_MAX + 4096
UNPACKED_BYTES_MAX = 2 * TREE_SIZE_MAX + 1024 * ENTRIES_MAX
GZIP, DATABASE = b"\x1f\x8b", b"SQLite format 3\0"
PIECE_BYTES = 1 << 20
TABLE = "tree"

_BEGINNING = re.compile(rb"(\s|--[^\n]*\n|/\*.*?\*/)*(PRAGMA|BEGIN|CREATE|INSERT)\b", re.IGNORECASE | re.DOTALL)
_ABOUT_ITSELF = re.compile(r"\s*(PRAGMA\s+foreign_keys\s*=|BEGIN\b)", re.IGNORECASE)
_END = re.compile(r"\s*(COMMIT|END|ROLLBACK)\b", re.IGNORECASE)
_LINE_END = re.compile(rb";[ \t]*(--[^\n]*)?\r?\n?\Z")
_FUNCTIONS = frozenset({"typeof", "replace", "char", "unistr"})  # the last three stand for odd characters in a text
_MAKING = frozenset({sqlite3.SQLITE_INSERT, sqlite3.SQLITE_UPDATE, sqlite3.SQLITE_READ})


def unpack(source: Path, target: Path) -> bool:
    """Make `target`, an empty file, the database that `source` holds packed or as text. Returns False, having done
    nothing, for a file that is neither. Raises InvalidInput for one that is not whole or too large, OSError."""
    with source.open("rb") as file:
        packed = file.read(len(GZIP)) == GZIP
        file.seek(0)
        if not packed and not _is_text(file):
            return False
        try:
            with gzip.open(file) if packed else file as plain:
                if not packed or _is_text(plain):
                    _run(plain, target)
                else:
                    _copy(plain, target)
        except (EOFError, gzip.BadGzipFile, zlib.error):
            raise InvalidInput(f"The gzip file {source} is damaged or truncated.") from None
    return True


def _is_text(file: BinaryIO | gzip.GzipFile) -> bool:
    start = file.read(4096)
    file.seek(0)
    return _BEGINNING.match(start) is not None


def _copy(plain: BinaryIO | gzip.GzipFile, target: Path) -> None:
    if plain.read(len(DATABASE)) != DATABASE:
        raise InvalidInput("The compressed file is neither a database nor an SQL dump.")
    plain.seek(0)
    with target.open("wb") as out:
        while piece := plain.read(PIECE_BYTES):
            if out.tell() + len(piece) > UNPACKED_BYTES_MAX:
                raise _too_large()
            out.write(piece)


def _run(plain: BinaryIO | gzip.GzipFile, target: Path) -> None:
    with closing(sqlite3.connect(target, isolation_level=None)) as connection:
        connection.execute("PRAGMA synchronous = OFF")  # whoever reads it next is told if this did not end
        connection.execute("BEGIN")
        connection.setlimit(sqlite3.SQLITE_LIMIT_LENGTH, LINE_BYTES_MAX)
        connection.set_authorizer(_allow)
        for number, statement in _statements(plain):
            if _ABOUT_ITSELF.match(statement):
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


def _allow(action: int, one: str | None, other: str | None, database: str | None, trigger: str | None) -> int:
    """Asked by SQLite for each thing a statement would do."""
    allowed = (
        (action in _MAKING and one in (TABLE, "sqlite_master"))
        or (action == sqlite3.SQLITE_CREATE_TABLE and one == TABLE)
        or (action == sqlite3.SQLITE_FUNCTION and other in _FUNCTIONS)
    )
    return sqlite3.SQLITE_OK if allowed else sqlite3.SQLITE_DENY


def _statements(plain: BinaryIO | gzip.GzipFile) -> Iterator[tuple[int, str]]:
    """Each statement, with the number of the line it ends in: that line ends with a semicolon outside of quotes."""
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
