"""Merges and filters the events of all nodes, and exports them as CSV or JSON. Pure."""

from __future__ import annotations

import csv
import io
import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from itertools import islice

from cluster.events import activity
from cluster.events.causes import Past, Placed, cause_of
from cluster.events.recorded import Recorded
from cluster.model import EventRow

COLUMNS = (
    "time", "node", "kind", "code", "about", "sentence", "cause", "user", "door", "by", "revision", "link", "count",
    "number", "life", "mono_s", "text", "severity", "vmid",
)  # fmt: skip
FORMULA = ("=", "+", "-", "@", "\t", "\r")  # a spreadsheet would evaluate such a cell
_rank = activity.SEVERITIES.index


@dataclass(frozen=True, slots=True)
class Chosen:
    """A filter; empty means all. `limit` keeps the newest."""

    kinds: frozenset[str] = frozenset()
    nodes: frozenset[str] = frozenset()
    since_s: float | None = None
    until_s: float | None = None
    limit: int = 200
    severity: str = ""  # the minimum
    vmid: int = 0
    search: str = ""  # words that must all occur, in any case
    activity: bool = False  # without file operations and other details

    def takes(self, one: Placed) -> bool:
        return (
            (not self.kinds or one.event.kind in self.kinds)
            and (not self.nodes or one.node in self.nodes)
            and (self.since_s is None or one.time_s >= self.since_s)
            and (self.until_s is None or one.time_s <= self.until_s)
            and (not self.vmid or activity.guest_id(one.event) == self.vmid)
            and (not self.severity or _rank(activity.severity(one.event)) >= _rank(self.severity))
        )

    def finds(self, one: Placed, text: str) -> bool:
        searched = f"{text} {one.event.cause} {one.event.user} {one.node}".casefold()
        return all(word in searched for word in self.search.casefold().split())


def place(views: Mapping[str, Sequence[Recorded]]) -> list[Placed]:
    return [Placed(node, event) for node, events in views.items() for event in events]


def rows(events: Sequence[Placed], chosen: Chosen, guest_name: activity.GuestName | None = None) -> list[EventRow]:
    """Newest first. Causes are searched among all events, not only the chosen ones."""
    past = Past(events)
    candidates = activity.without_details(list(events)) if chosen.activity else events
    wanted = sorted(
        filter(chosen.takes, candidates), key=lambda one: (one.time_s, one.node, one.event.number), reverse=True
    )

    def text_of(event: Recorded) -> str:
        return activity.text(event, guest_name, with_paths=not chosen.activity)

    found = ((one, text) for one in wanted if chosen.finds(one, text := text_of(one.event)))
    return [_row(one, text, cause_of(one, past)) for one, text in islice(found, max(chosen.limit, 0))]


def _row(one: Placed, text: str, cause: str) -> EventRow:
    event = one.event
    row = EventRow(
        id=f"{one.node}-log-{event.life}-{event.number}" if event.code == "log" else f"{one.node}-{event.number}",
        time=event.time_s,
        node=one.node,
        kind=event.kind,
        code=event.code,
        about=event.about,
        sentence=event.sentence,
        cause=cause,
        user=event.user,
        door=event.door,
        by=event.by,
        revision=event.revision,
        count=event.count,
        number=event.number,
        life=event.life,
        mono_s=round(event.mono_s, 3),
        text=text,
        severity=activity.severity(event),
    )
    if vmid := activity.guest_id(event):
        row["vmid"] = vmid
    if event.link is not None:
        row["link"] = event.link
    if event.sees is not None:
        row["sees"] = list(event.sees)
    if event.quorate is not None:
        row["quorate"] = event.quorate
    return row


def as_csv(found: Iterable[EventRow]) -> str:
    """Times are in UTC. No cell can start a formula."""
    file = io.StringIO()
    writer = csv.writer(file)
    writer.writerow(COLUMNS)
    for row in found:
        moment = datetime.fromtimestamp(row["time"], UTC).isoformat(timespec="milliseconds")
        writer.writerow([_cell({**row, "time": moment}.get(name, "")) for name in COLUMNS])
    return file.getvalue()


def as_json(whole: Mapping[str, object]) -> str:
    return json.dumps(whole, ensure_ascii=False, indent=1) + "\n"


def _cell(value: object) -> str:
    text = str(value)
    return f"'{text}" if text.startswith(FORMULA) else text
