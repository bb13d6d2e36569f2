"""Recovers from a damaged store the data that no other node may have: the conflict journal and uncommitted entries.

Entries are recovered only with an intact hash chain. Unreadable data is skipped, and never causes an error.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import TypeVar

from cluster.errors import QuireError
from cluster.replica.log import FIRST, Entry, follows
from cluster.replica.machine import REMEMBERED_MS, body_of
from cluster.replica.messages import Point
from cluster.replica.operations import Command
from cluster.store.load import read_log
from cluster.store.mark import Mark
from cluster.store.schema import read_header, read_transaction

LAST_ENTRIES = 1000  # examined if the header is unreadable

NO_ENTRIES: tuple[Point, tuple[Entry, ...]] = (FIRST, ())

ConflictRow = tuple[int, int, int, bytes, bytes]  # time_s, idx, epoch, hash, body
T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class Salvage:
    """`entries` follow `before`. `identity` is None if the header is unreadable."""

    identity: Mark | None = None
    conflicts: tuple[ConflictRow, ...] = ()
    before: Point = FIRST
    entries: tuple[Entry, ...] = ()


def salvage(path: Path) -> Salvage:
    with suppress(QuireError, sqlite3.Error), read_transaction(path) as connection:
        identity = _or_default(lambda: _identity(connection), None)
        before, entries = _or_default(lambda: _uncommitted(connection), NO_ENTRIES)
        return Salvage(identity, _or_default(lambda: _conflicts(connection), ()), before, entries)
    return Salvage()


def _or_default(read: Callable[[], T], default: T) -> T:
    with suppress(QuireError, sqlite3.Error, ValueError, TypeError, OverflowError):
        return read()
    return default


def _identity(connection: sqlite3.Connection) -> Mark:
    header = read_header(connection)
    return Mark(header.uuid, header.node_id)


def _conflicts(connection: sqlite3.Connection) -> tuple[ConflictRow, ...]:
    rows = connection.execute("SELECT time_s, idx, epoch, hash, body FROM conflicts ORDER BY id")
    return tuple((int(time_s), int(idx), int(epoch), bytes(hashed), bytes(body))
                 for time_s, idx, epoch, hashed, body in rows)  # fmt: skip


def _uncommitted(connection: sqlite3.Connection) -> tuple[Point, tuple[Entry, ...]]:
    """The valid entries after the applied point or, without a header, the log's last valid run."""
    header = _or_default(lambda: read_header(connection), None)
    if header is not None:
        return header.applied, _valid_prefix(header.applied, read_log(connection, header.applied.index))
    last = connection.execute("SELECT max(idx) FROM log").fetchone()[0] or 0
    rest = list(read_log(connection, max(0, last - LAST_ENTRIES)))
    before, run = FIRST, tuple[Entry, ...]()
    while rest:
        before, run = rest[0].point, _valid_prefix(rest[0].point, rest[1:])
        rest = rest[1 + len(run) :]
    while run and _time_ms(run[-1]) - _time_ms(run[0]) > REMEMBERED_MS:  # too old to deduplicate
        before, run = run[0].point, run[1:]
    return before, run


def _time_ms(entry: Entry) -> int:
    body = body_of(entry)
    return body.time_ms if isinstance(body, Command) else 0


def _valid_prefix(before: Point, entries: Iterable[Entry]) -> tuple[Entry, ...]:
    found: list[Entry] = []
    for entry in entries:
        if not follows(before, entry):
            break
        found.append(entry)
        before = entry.point
    return tuple(found)
