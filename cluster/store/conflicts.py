"""Writes the journal of discarded log entries, within the caller's transaction. It is limited by size, not by age."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable

from cluster.replica.log import Entry

ROWS_MAX, BYTES_MAX = 10_000, 64 << 20
INSERT = "INSERT INTO conflicts (time_s, idx, epoch, hash, body) VALUES (?, ?, ?, ?, ?)"
# The newest row is always retained.
EVICT = """
DELETE FROM conflicts WHERE id <= (
    SELECT id FROM (
        SELECT id, row_number() OVER newest AS number, sum(length(body)) OVER newest AS bytes
        FROM conflicts WINDOW newest AS (ORDER BY id DESC))
    WHERE number > ? OR (number > 1 AND bytes > ?) ORDER BY id DESC LIMIT 1)
"""


def journal(connection: sqlite3.Connection, dropped: Iterable[Entry], now_s: int) -> list[int]:
    """Insert the entries and evict the oldest rows. Returns the entries' sizes."""
    sizes = []
    for entry in dropped:
        point = entry.point
        connection.execute(INSERT, (now_s, point.index, point.epoch, point.hash, entry.body))
        sizes.append(len(entry.body))
    if sizes:
        connection.execute(EVICT, (ROWS_MAX, BYTES_MAX))
    return sizes
