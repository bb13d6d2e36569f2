"""Exports and imports Proxmox VE's `config.db`: one table with a row per entry, and the root as `__version__`.

An import is validated by pmxcfs's rules and this store's limits.
"""

from __future__ import annotations

import os
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass, replace
from pathlib import Path

import msgspec

from cluster.errors import InvalidInput, StoreRefusal, Unavailable
from cluster.formats.text import read_text
from cluster.message import Message
from cluster.replica.guests import KIND_OF_FOLDER
from cluster.replica.snapshot import Snapshot
from cluster.replica.tree import ENTRIES_MAX, FILE_SIZE_MAX, NAME_BYTES_MAX, TREE_SIZE_MAX, Entry, Tree
from cluster.store import schema
from cluster.store.base import first_point
from cluster.store.records import Records

DIRECTORY, FILE = 4, 8
LINES_NAMED_MAX = 10
ROOT_NAME = b"__version__"
CONFIGURATION, IMPORTED_CONFIGURATION = "corosync.conf", "corosync.conf.imported"
_COLUMNS = ("parent", "version", "writer", "mtime", "type")
TABLE = (
    "CREATE TABLE tree (inode INTEGER PRIMARY KEY NOT NULL, "
    + ", ".join(f"{name} INTEGER NOT NULL CHECK(typeof({name})=='integer')" for name in _COLUMNS)
    + ", name TEXT NOT NULL, data BLOB)"
)


@dataclass(frozen=True, slots=True)
class ConfigDatabase:
    """The content of a `config.db`. `entries` excludes the root, which the other fields describe."""

    entries: tuple[Entry, ...]
    version: int
    mtime_s: int
    writer: int


# --- export -----------------------------------------------------------------------------------------------------------


def write(path: Path, tree: Tree) -> None:
    """Create a `config.db` that only root can read. Raises Unavailable, also if `path` exists."""
    root = tree.entries[0]
    try:
        os.close(os.open(path, os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o600))
        with closing(sqlite3.connect(path, isolation_level=None)) as connection:
            connection.execute("PRAGMA page_size = 4096")
            connection.execute("PRAGMA journal_mode = DELETE")
            connection.execute("BEGIN")
            connection.execute(TABLE)
            row = (0, 0, tree.version, root.writer, root.mtime_s, FILE, ROOT_NAME.decode(), None)
            connection.execute("INSERT INTO tree VALUES (?, ?, ?, ?, ?, ?, ?, ?)", row)
            connection.executemany("INSERT INTO tree VALUES (?, ?, ?, ?, ?, ?, ?, ?)", map(_row, tree.walk()))
            connection.execute("COMMIT")
    except (OSError, sqlite3.Error) as error:
        raise Unavailable(f"{path} cannot be written: {error}.") from None


def _row(entry: Entry) -> tuple[int, int, int, int, int, int, str, bytes | None]:
    kind = DIRECTORY if entry.is_dir else FILE
    return (
        entry.inode, entry.parent, entry.version, entry.writer, entry.mtime_s, kind, entry.name, entry.data or None,
    )  # fmt: skip


# --- import -----------------------------------------------------------------------------------------------------------


def read(path: Path) -> ConfigDatabase:
    """Raises InvalidInput for the first problem."""
    try:
        uri = f"{path.absolute().as_uri()}?mode=ro"
        with closing(sqlite3.connect(uri, uri=True, isolation_level=None)) as connection:
            connection.text_factory = bytes
            rows = list(_rows(connection))
    except sqlite3.OperationalError as error:
        raise InvalidInput(f"The file is not a config.db: {error}.") from None
    except sqlite3.DatabaseError as error:
        raise InvalidInput(f"The file is damaged or is not a database: {error}.") from None
    root = next((entry for entry in rows if entry.inode == 0), None)
    entries = tuple(entry for entry in rows if entry.inode != 0)
    database = (
        ConfigDatabase(entries, root.version, root.mtime_s, root.writer) if root else ConfigDatabase(entries, 1, 0, 0)
    )
    _check_tree(database)
    # New inodes are taken from the version, which must therefore cover all existing ones.
    return replace(database, version=max(1, database.version, *(entry.inode for entry in entries), 0))


def _rows(connection: sqlite3.Connection) -> Iterator[Entry]:
    rows = connection.execute("SELECT inode, parent, version, writer, mtime, type, name, data FROM tree ORDER BY inode")
    for inode, parent, version, writer, mtime, kind, raw, data in rows:
        where = f"The entry with inode {inode}"
        if not all(isinstance(number, int) for number in (inode, parent, version, writer, mtime, kind)):
            raise InvalidInput(f"{where} has a non-numeric value in a numeric column.")
        if not raw or not isinstance(raw, bytes):
            raise InvalidInput(f"{where} has no name.")
        if inode == 0:
            if raw != ROOT_NAME:
                raise InvalidInput(f"{where} is not named {ROOT_NAME.decode()}.")
            yield Entry(0, 0, "", version, writer & 0xFFFFFFFF, mtime & 0xFFFFFFFF, None)
            continue
        name, kind = _name(raw, where), kind & 0xFF
        content = data if isinstance(data, bytes) else (b"" if data is None else str(data).encode())
        if kind not in (DIRECTORY, FILE):
            raise InvalidInput(f"{where} ({name}) is neither a file nor a directory: its type is {kind}.")
        if kind == DIRECTORY and content:
            raise InvalidInput(f"{where} ({name}) is a directory with content.")
        if len(content) > FILE_SIZE_MAX:
            raise InvalidInput(f"{where} ({name}) is larger than {FILE_SIZE_MAX} bytes.")
        if inode < 0 or version < 0 or parent < 0:
            raise InvalidInput(f"{where} ({name}) has a negative number.")
        yield Entry(
            inode, parent, name, version, writer & 0xFFFFFFFF, mtime & 0xFFFFFFFF,
            content if kind == FILE else None, inode if kind == FILE else 0,
        )  # fmt: skip


def _name(raw: bytes, where: str) -> str:
    try:
        name = raw.decode()
    except UnicodeDecodeError:
        raise InvalidInput(f"{where} has a name that is not UTF-8: {raw[:64]!r}.") from None
    if "/" in name or "\0" in name or name in (".", "..") or len(raw) > NAME_BYTES_MAX:
        raise InvalidInput(f"{where} has an invalid name: {name[:64]!r}.")
    return name


def _check_tree(database: ConfigDatabase) -> None:
    by_inode = {entry.inode: entry for entry in database.entries}
    seen: set[tuple[int, str]] = set()
    for entry in database.entries:
        parent = by_inode.get(entry.parent)
        if entry.parent and (parent is None or not parent.is_dir):
            raise InvalidInput(
                f"{entry.name} (inode {entry.inode}) has the parent {entry.parent}, which is not a directory."
            )
        if (entry.parent, entry.name) in seen:
            raise InvalidInput(f"There are two entries named {entry.name} in one directory.")
        seen.add((entry.parent, entry.name))
    if len(database.entries) >= ENTRIES_MAX or sum(entry.size for entry in database.entries) > TREE_SIZE_MAX:
        raise InvalidInput(f"The file has more than {ENTRIES_MAX} entries, or more than {TREE_SIZE_MAX >> 20} MiB.")
    try:
        tree = Tree.from_entries(database.entries, database.version)
    except StoreRefusal as refusal:
        raise InvalidInput(f"The entries do not form a tree: {refusal.message}.") from None
    _check_guests(tree)


def _check_guests(tree: Tree) -> None:
    """The tree itself has already refused duplicate guest IDs."""
    for node in tree.listing("nodes") or ():
        for folder in KIND_OF_FOLDER if node.is_dir else ():
            path = f"nodes/{node.name}/{folder}"
            found = tree.find(path)
            if found is not None and not found.is_dir:
                raise InvalidInput(f"{path} is a file; it must be a directory.")


def damaged_lines(database: ConfigDatabase) -> Iterator[str]:
    """A warning for each top-level config file that is not valid text."""
    for entry in database.entries:
        if (
            entry.parent == 0
            and entry.name.endswith((".cfg", ".conf"))
            and (lines := read_text(entry.data or b"").damaged)
        ):
            named = [str(line) for line in lines[:LINES_NAMED_MAX]]
            more = Message(" and {count} more", count=len(lines) - len(named)) if len(lines) > len(named) else ""
            yield f"{entry.name} has bytes that are not UTF-8 text in line {', '.join(named)}{more}."


def create_store(path: Path, database: ConfigDatabase, uuid: str) -> tuple[str, ...]:
    """Create a standalone store with this tree at `path`, and return notes for the user.

    corosync.conf is renamed, because it would make the node a member of a cluster whose keys it lacks.
    """
    entries, notes = database.entries, list(damaged_lines(database))
    if any(entry.name == CONFIGURATION and not entry.parent for entry in entries):
        if any(entry.name == IMPORTED_CONFIGURATION and not entry.parent for entry in entries):
            raise InvalidInput(f"It holds both {CONFIGURATION} and {IMPORTED_CONFIGURATION}.")
        entries = tuple(
            msgspec.structs.replace(entry, name=IMPORTED_CONFIGURATION)
            if entry.name == CONFIGURATION and not entry.parent
            else entry
            for entry in entries
        )
        notes.append(f"{CONFIGURATION} is kept as {IMPORTED_CONFIGURATION}, because this node is standalone.")
    begin = first_point(uuid)
    schema.create(path)
    header = schema.Header(uuid, 0, False, 0, begin, begin, 1, 0, 0, {0: 1})
    with closing(schema.connect(path)) as connection:
        connection.execute("BEGIN IMMEDIATE")
        schema.write_header(connection, header)
        records = Records(connection)
        snapshot = Snapshot(begin, database.version, database.mtime_s, entries, {0: 1}, (), database.writer)
        records.reset_lineage(uuid, 0, snapshot, blank=False, dropped=())
        records.finish()
        connection.execute("COMMIT")
    return tuple(notes)
