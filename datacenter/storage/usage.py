"""A storage over all nodes: how full it is, on which nodes it is there, and where it is not and why. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from django.utils.translation import gettext_noop as _

NODES_NAMED = 6
Row = Mapping[str, Any]


@dataclass(frozen=True, slots=True)
class Usage:
    """Of a storage that every node has for itself, that of all together."""

    used: int
    total: int

    @property
    def share(self) -> float:
        return self.used / self.total


@dataclass(frozen=True, slots=True)
class Missing:
    """Nodes that do not have it, for one reason, and since when the first of them. `more` are not named."""

    reason: str
    nodes: tuple[str, ...]
    more: int = 0
    since_s: float | None = None


@dataclass(frozen=True, slots=True)
class Places:
    """`there` are the nodes that reach it, of the `wanted` that it is for."""

    there: tuple[str, ...]
    wanted: int
    missing: tuple[Missing, ...]


def usage(rows: Iterable[Row], *, shared: bool) -> Usage | None:
    """None while no node has measured it."""
    known = [row for row in rows if row["status"] == "available" and row.get("maxdisk")]
    if not known:
        return None
    if shared:
        known = [max(known, key=lambda row: row["disk"])]
    return Usage(sum(row["disk"] for row in known), sum(row["maxdisk"] for row in known))


def places(rows: Iterable[Row]) -> Places:
    """`rows` are those of one storage, as /cluster/resources has them: one for each node that it is for."""
    rows = list(rows)
    there = tuple(row["node"] for row in rows if row["status"] == "available")
    by_reason: dict[str, list[Row]] = {}
    for row in rows:
        if row["status"] != "available":
            by_reason.setdefault(row.get("reason") or _("The status is not available yet."), []).append(row)
    return Places(there, len(rows), tuple(_missing(reason, found) for reason, found in by_reason.items()))


def _missing(reason: str, rows: list[Row]) -> Missing:
    nodes = tuple(row["node"] for row in rows)
    since_s = min((row["since"] for row in rows if row.get("since")), default=None)
    return Missing(reason, nodes[:NODES_NAMED], max(0, len(nodes) - NODES_NAMED), since_s)
