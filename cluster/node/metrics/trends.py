"""Each node's CPU and memory load as a short series of percentages, for the sparklines in tables.

A series covers the last hour by minutes. Until a node has a few minutes of history it covers the recent samples
instead, so that a sparkline is a line from the first seconds. The history itself is in `archive.py`.
"""

from __future__ import annotations

import zlib
from collections.abc import Callable, Mapping
from typing import Any

from cluster.model import Trends
from cluster.node.metrics.archive import Archive

MINUTE_S, SPREAD_S = 60, 20  # nodes are refreshed at different seconds of the minute
AGAIN_S = 4.0  # refresh interval while a node has little history
MINUTES_MIN, POINTS_MAX = 5, 60


class TrendBoard:
    def __init__(self, archive: Archive, now_s: Callable[[], float]) -> None:
        self._archive, self._now_s = archive, now_s
        self._known: dict[str, tuple[float, Trends]] = {}  # with their expiry time

    def of(self, name: str) -> Trends:
        """Cached, because it is called for every published state."""
        now_s = self._now_s()
        until_s, trends = self._known.get(name, (0.0, Trends()))
        if now_s < until_s:
            return trends
        rows = self._archive.history(name, "hour", maximum=False)[:-1]
        next_s = now_s // MINUTE_S * MINUTE_S + MINUTE_S + zlib.crc32(name.encode()) % SPREAD_S
        if sum("cpu" in row for row in rows) < MINUTES_MIN:
            recent = [row for row in self._archive.history(name, "recent", maximum=False) if "cpu" in row]
            rows, next_s = recent[-POINTS_MAX:] or rows, now_s + AGAIN_S
        trends = Trends(_line(rows, _cpu), _line(rows, _memory))
        self._known[name] = (next_s, trends)
        return trends


def _line(rows: list[dict[str, Any]], figure: Callable[[Mapping[str, Any]], float | None]) -> tuple[int | None, ...]:
    """Percentages; empty if no row has the figure."""
    shares = [figure(row) for row in rows]
    found = tuple(None if share is None else round(100 * min(1.0, max(0.0, share))) for share in shares)
    return found if any(each is not None for each in found) else ()


def _cpu(row: Mapping[str, Any]) -> float | None:
    return row.get("cpu")


def _memory(row: Mapping[str, Any]) -> float | None:
    used, whole = row.get("memused"), row.get("memtotal")
    return used / whole if used is not None and whole else None
