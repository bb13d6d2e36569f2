"""Reconstructs the content of a path at an earlier revision, as far back as the log reaches. Read-only.

It combines the log, the `past` table (overwritten content that is not in the log) and the saved tree.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from itertools import islice
from pathlib import Path

import msgspec

from cluster.errors import NotFound, StoreDamaged, Unavailable
from cluster.message import Message
from cluster.replica.entry import clean
from cluster.replica.messages import Point
from cluster.replica.operations import Command, Mkdir, Remove, Rename, Write, decode_body
from cluster.store.base import Change
from cluster.store.load import TREE_ROWS, contents_of, verified_body, verified_entry
from cluster.store.overwritten import past_checksum
from cluster.store.records import HISTORY_ROWS_MAX
from cluster.store.schema import connect, read_header

INDEX_MAX = (1 << 63) - 1

_decode_paths = msgspec.msgpack.Decoder(tuple[tuple[str, str], ...]).decode


@dataclass(frozen=True, slots=True)
class PathState:
    """A path's type and content at one revision."""

    kind: str  # file, dir, absent
    data: bytes | None = None


ABSENT, DIRECTORY = PathState("absent"), PathState("dir")


class NotHeld(NotFound):
    """The revision is older than this node's retained history."""

    code = "not-held"


@contextmanager
def reading(path: Path) -> Iterator[History]:
    """The history within one read transaction. Raises Unavailable or StoreDamaged."""
    with closing(connect(path, read_only=True)) as connection:
        try:
            connection.execute("BEGIN")
            yield History(connection)
        except sqlite3.OperationalError as error:
            raise Unavailable(f"The store {path} cannot be read: {error}.") from None
        except sqlite3.DatabaseError as error:
            raise StoreDamaged(f"The store {path} is damaged: {error}.") from None


class History:
    """Contents are available for the revisions from `first` to `last`."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        self._db = connection
        header = read_header(connection)
        self.first, self.last = header.base, header.applied
        row = connection.execute(
            "SELECT epoch, idx, hash FROM log WHERE idx = ?", (self.last.index - HISTORY_ROWS_MAX,)
        ).fetchone()
        if row is not None:
            self.first = Point(*row)

    # --- changes ------------------------------------------------------------------------------------------------------

    def changes(self, path: str = "", limit: int = 100, before: int | None = None) -> tuple[Change, ...]:
        """The changes at or below `path` with an index less than `before`, newest first."""
        high = before - 1 if before is not None else INDEX_MAX
        return tuple(islice(self._rows(path, 0, high, newest_first=True), limit))

    def changes_since(self, index: int) -> tuple[Change, ...]:
        """The changes after this index, oldest first."""
        return tuple(self._rows("", index + 1, INDEX_MAX))

    def point(self, revision: str) -> Point:
        """Resolve `epoch.index` or a bare index. Raises NotFound or NotHeld."""
        epoch, _, index = revision.strip().rpartition(".")
        if not (_is_number(index) and (not epoch or _is_number(epoch))):
            raise NotFound(Message("{revision} is not a revision, like 4.17.", revision=revision))
        wanted = int(index)
        row = self._db.execute(
            "SELECT epoch, hash FROM log WHERE idx = ?1 UNION SELECT epoch, hash FROM history WHERE idx = ?1", (wanted,)
        ).fetchone()
        if wanted == self.first.index:
            row = (self.first.epoch, self.first.hash)
        if wanted > self.last.index or (row is not None and epoch and row[0] != int(epoch)):
            raise NotFound(Message("There is no revision {revision} in this store.", revision=revision))
        if row is None:
            raise self._too_old(Message("Revision {revision}", revision=revision))
        return Point(row[0], wanted, row[1])

    def _rows(self, path: str, low: int, high: int, *, newest_first: bool = False) -> Iterator[Change]:
        """Changes of `path` or below with `low` ≤ index ≤ `high`."""
        rows = self._db.execute(
            "SELECT epoch, idx, hash, time_ms, user, door, node_id, paths FROM history"
            " WHERE idx BETWEEN ? AND ? AND instr(paths, ?) ORDER BY idx" + (" DESC" if newest_first else ""),
            (low, high, path.encode("utf-8", "replace")),
        )
        for epoch, index, hashed, time_ms, user, door, node_id, encoded in rows:
            paths = _decode_paths(encoded)
            if any(is_within(changed, path) for changed, _ in paths):
                yield Change(Point(epoch, index, hashed), time_ms, user, door, node_id, paths)

    # --- contents -----------------------------------------------------------------------------------------------------

    def at(self, path: str, index: int) -> PathState:
        """The state of `path` after this index. Raises NotHeld."""
        if index < self.first.index:
            raise self._too_old(Message("Revision {revision}", revision=index))
        if not path:
            return DIRECTORY
        for place in self._touching(path, self.first.index + 1, index, newest_first=True):
            found = _backward(self._command(place), path)
            if isinstance(found, PathState):
                return found
            if found != path:  # renamed
                return self.at(found, place - 1)
        return self._from_later_changes(path, index)

    def current(self, path: str) -> PathState:
        inode, is_dir = 0, 1
        for part in path.split("/") if path else ():
            row = self._db.execute(
                "SELECT inode, is_dir FROM tree WHERE parent = ? AND name = ?", (inode, part)
            ).fetchone()
            if row is None or not is_dir:
                return ABSENT
            inode, is_dir = row
        return DIRECTORY if is_dir else PathState("file", self._content(inode))

    def _from_later_changes(self, path: str, index: int) -> PathState:
        """For content that predates the log: follow its renames until it is replaced, or up to the current tree."""
        name, low = path, index + 1
        while True:
            place = next(self._touching(name, low, INDEX_MAX), None)
            if place is None:
                return self.current(name)
            after = _forward(self._command(place), name)
            if after is None:
                return self._replaced_by(place, name, path)
            name, low = after, place + 1

    def _replaced_by(self, index: int, name: str, path: str) -> PathState:
        """The state of `name` that change `index` replaced. Raises NotHeld."""
        columns = "is_dir, data, checksum"
        row = self._db.execute(f"SELECT {columns} FROM past WHERE idx = ? AND path = ?", (index, name)).fetchone()
        if row is not None and row[1] is not None and past_checksum(index, name, row[1]) != row[2]:
            raise StoreDamaged(f"The earlier content of {path} does not match its checksum.")
        if row is not None and (row[0] or row[1] is not None):
            return DIRECTORY if row[0] else PathState("file", row[1])
        if row is None:
            earlier = next(self._rows(name, 0, self.first.index, newest_first=True), None)
            kind = dict(earlier.paths).get(name, "dir") if earlier is not None else "removed"
            if kind != "file":
                return DIRECTORY if kind == "dir" else ABSENT
        raise self._too_old(Message("The earlier content of {path}", path=path))

    def _content(self, inode: int) -> bytes:
        row = self._db.execute(TREE_ROWS, (inode - 1, 1)).fetchone()
        entry, _ = verified_entry(row, self._logged)
        return entry.data or b""

    def _logged(self, place: tuple[int, int]) -> bytes | None:
        body = verified_body(self._db, place[0])
        return contents_of(place[0], body).get(place) if body is not None else None

    def _touching(self, path: str, low: int, high: int, *, newest_first: bool = False) -> Iterator[int]:
        """The indexes of changes of `path` itself."""
        for change in self._rows(path, low, high, newest_first=newest_first):
            if any(changed == path for changed, _ in change.paths):
                yield change.point.index

    def _command(self, index: int) -> Command:
        held = verified_body(self._db, index)
        body = decode_body(held) if held is not None else None
        if not isinstance(body, Command):
            raise StoreDamaged(f"Log entry {index} is not the change it is listed as.")
        return body

    def _too_old(self, what: str) -> NotHeld:
        first = f"{self.first.epoch}.{self.first.index}"
        return NotHeld(
            Message("{what} is older than this node's history, which starts at {first}.", what=what, first=first)
        )


# --- one command and one path -----------------------------------------------------------------------------------------


def _backward(command: Command, name: str) -> PathState | str:
    """The state in which the command leaves `name` or, if it does not determine that, the path before the command."""
    for operation in reversed(command.operations):
        if isinstance(operation, Write) and clean(operation.path) == name:
            return PathState("file", operation.data)
        if isinstance(operation, Mkdir) and (clean(operation.path) + "/").startswith(name + "/"):
            return DIRECTORY
        if isinstance(operation, Remove) and clean(operation.path) == name:
            return ABSENT
        if isinstance(operation, Rename) and clean(operation.source) != clean(operation.target):
            if clean(operation.target) == name:
                name = clean(operation.source)
            elif clean(operation.source) == name:
                return ABSENT
    return name


def _forward(command: Command, name: str) -> str | None:
    """The entry's path after the command, or None if the command replaces or removes it."""
    for operation in command.operations:
        if isinstance(operation, Write | Remove) and clean(operation.path) == name:
            return None
        if isinstance(operation, Mkdir) and (clean(operation.path) + "/").startswith(name + "/"):
            return None
        if isinstance(operation, Rename) and clean(operation.source) != clean(operation.target):
            if clean(operation.source) == name:
                name = clean(operation.target)
            elif clean(operation.target) == name:
                return None
    return name


def _is_number(text: str) -> bool:
    return text.isascii() and text.isdecimal() and len(text) < 19


def is_within(path: str, ancestor: str) -> bool:
    return not ancestor or path == ancestor or path.startswith(ancestor + "/")
