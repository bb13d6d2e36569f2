"""Merges the same event, as recorded by several nodes, into one row with a cell for each node. Pure.

Configuration changes match by revision; other events by code and subject, within `TOGETHER_S`.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field

from django.utils.translation import gettext

from cluster.control.event_requests import NodeView
from cluster.message import Message
from cluster.model import EventRow, TaskState
from datacenter.language.translation import translate
from datacenter.tasks import state as task_state

TOGETHER_S = 4.0
LEVELS = {
    "bad": ("node-gone", "quorum-lost", "link-down", "store-read-only", "store-trouble", "engine-lost", "task-failed"),
    "warning": ("started-unclean", "stopped", "node-removed", "cluster-left"),
    "good": ("node-here", "quorum-gained", "link-up", "store-writable", "store-well", "engine-back", "started"),
}
_LEVEL_OF = {code: level for level, codes in LEVELS.items() for code in codes}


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
        return _LEVEL_OF.get(self.first["code"], "plain")

    @property
    def text(self) -> str:
        """The event in the page's language. A task is named as in the task list, not by its type."""
        sentence, upid = self.first["sentence"], self.first["about"].split(":")
        if self.first["kind"] != "task" or len(upid) < 8:
            return translate(sentence)
        task = TaskState(self.first["about"], upid[1], 0, 0, 0, type=upid[5], id=upid[6], user=upid[7])
        name = gettext(task_state.description(task)) + task_state.subject(task)
        outcome = sentence.params.get("status") if isinstance(sentence, Message) else sentence.partition(" ended: ")[2]
        return f"{name}: {translate(outcome) if outcome else gettext('started')}"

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
