"""Merges the same event, as recorded by several nodes, into one row with a cell for each node. Pure.

Configuration changes match by revision; other events by code and subject, within `TOGETHER_S`.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass, field

from cluster.control.event_requests import NodeView
from cluster.model import EventRow
from datacenter.language.translation import translate

TOGETHER_S = 4.0
LEVELS = {"error": "bad", "warning": "warning"}
GOOD = (
    "node-here",
    "quorum-gained",
    "link-up",
    "store-writable",
    "store-well",
    "engine-back",
    "started",
    "task-ended",
    "alert-over",
)
DAY_S = 86400
_UTC_TIME = re.compile(r"(\d\d):(\d\d):(\d\d) UTC")  # as `cluster/events/causes.py` writes it


@dataclass(frozen=True, slots=True)
class Cell:
    """One node's part in a row: `recorded`, `nothing` or `unknown`; `after_s` counts from the first to record it."""

    node: str
    state: str
    after_s: float = 0.0
    sees: tuple[str, ...] = ()
    quorate: bool | None = None


@dataclass(slots=True)
class Moment:
    """A row, with each node's event."""

    first: EventRow
    by_node: dict[str, EventRow] = field(default_factory=dict)
    cells: tuple[Cell, ...] = ()

    @property
    def id(self) -> str:
        return f"events-{self.first['id']}"

    @property
    def level(self) -> str:
        return LEVELS.get(self.first.get("severity", ""), "good" if self.first["code"] in GOOD else "plain")

    @property
    def text(self) -> str:
        return translate(self.first.get("text", self.first["sentence"]))

    @property
    def cause_parts(self) -> list[tuple[str, float | None]]:
        """The cause as texts, each followed by a Unix time or None, so that the browser shows times in its zone."""
        cause, event_s = translate(self.cause), int(self.first["time"])
        parts: list[tuple[str, float | None]] = []
        while found := _UTC_TIME.search(cause):
            of_day_s = int(found[1]) * 3600 + int(found[2]) * 60 + int(found[3])
            parts.append((cause[: found.start()], of_day_s + round((event_s - of_day_s) / DAY_S) * DAY_S))
            cause = cause[found.end() :]
        return [*parts, (cause, None)]

    @property
    def cause(self) -> str:
        return next((event["cause"] for event in self.by_node.values() if event["cause"]), "")


def moments(events: Sequence[EventRow], nodes: Sequence[NodeView]) -> list[Moment]:
    """`events` come newest first, and so do the rows."""
    found: list[Moment] = []
    open_: dict[tuple[object, ...], Moment] = {}
    for event in reversed(events):
        key = _key(event)
        known = open_.get(key)
        if known is None or event["node"] in known.by_node or not _together(known.first, event):
            known = open_[key] = Moment(event)
            found.append(known)
        known.by_node[event["node"]] = event
    for one in found:
        one.cells = tuple(_cell(one, node) for node in nodes)
    return found[::-1]


def _key(event: EventRow) -> tuple[object, ...]:
    if event["revision"]:
        return (event["code"], event["revision"], event["about"])
    ends = (event["node"], event["about"]) if event["kind"] in ("link", "store", "task", "node") else (event["about"],)
    if event["kind"] == "link":
        return (event["code"], event.get("link"), tuple(sorted(ends)))
    return (event["code"], *ends)


def _together(first: EventRow, event: EventRow) -> bool:
    return bool(event["revision"]) or event["time"] - first["time"] <= TOGETHER_S


def _cell(row: Moment, node: NodeView) -> Cell:
    event = row.by_node.get(node["name"])
    if event is not None:
        after_s = event["time"] - row.first["time"]
        return Cell(node["name"], "recorded", after_s, tuple(event.get("sees") or ()), event.get("quorate"))
    unknown = not node["known"] and (node["since_s"] is None or row.first["time"] >= node["since_s"] - TOGETHER_S)
    return Cell(node["name"], "unknown" if unknown else "nothing")
