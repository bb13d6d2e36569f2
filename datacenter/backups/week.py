"""The calendar of all jobs: a row for each coming day, with what runs in each hour and how busy it keeps nodes."""

from __future__ import annotations

from datetime import date
from itertools import groupby
from typing import Any

from django.utils.formats import date_format
from django.utils.translation import gettext_noop as _

from datacenter.api import internal_call
from datacenter.sheets.fields import Values
from datacenter.sheets.tables import Column, EmptyState, TableView

HOUR_S = 3600
STEPS = 6  # of a bar's height: ten minutes each
KINDS = {"vzdump": _("Backup"), "drill": _("Restore test"), "replication": _("Replication")}


def _hour(number: int, told: Values | None) -> dict[str, Any]:
    if told is None:
        return {"number": number}
    node, busy_s = max(told["busy"].items(), key=lambda one: one[1])
    kinds = [kind for kind in KINDS if any(job["type"] == kind for job in told["jobs"])]
    return {
        "number": number, "kinds": kinds, "node": node, "busy_s": busy_s, "is_full": busy_s > HOUR_S,
        "step": min(STEPS, max(1, -(-busy_s * STEPS // HOUR_S))),
    }  # fmt: skip


def _spans(numbers: list[int]) -> str:
    """`1–3, 21–22`: from the beginning of an hour to the end of one."""
    runs = [[one for _place, one in run] for _key, run in groupby(enumerate(numbers), lambda one: one[1] - one[0])]
    return ", ".join(f"{run[0]}–{run[-1] + 1}" for run in runs)


def _jobs(hours: list[Values]) -> list[dict[str, Any]]:
    """Replications are many and alike: they are one."""
    found: dict[tuple[str, str], set[int]] = {}
    for hour in hours:
        for job in hour["jobs"]:
            found.setdefault((job["type"], job["id"] if job["type"] == "vzdump" else ""), set()).add(hour["hour"])
    return [
        {"kind": kind, "words": KINDS[kind], "name": name, "hours": _spans(sorted(numbers))}
        for (kind, name), numbers in found.items()
    ]


async def _days(request: Any) -> list[dict[str, Any]]:
    rows = []
    for day, of_day in groupby(
        await internal_call.ask(request, "GET", "/cluster/jobs/calendar"), lambda one: one["day"]
    ):
        told = {each["hour"]: each for each in of_day}
        hours = [_hour(number, told.get(number)) for number in range(24)]
        peak = max(hours, key=lambda one: one.get("busy_s", -1))
        rows.append({
            "day": {"template": "backups/_day.html", "day": day, "name": date_format(date.fromisoformat(day), "l")},
            "hours": {"template": "backups/_hours.html", "hours": hours, "jobs": _jobs(list(told.values()))},
            "peak": {"template": "backups/_peak.html", **peak},
        })  # fmt: skip
    return rows


WEEK = TableView(
    "calendar", _("Calendar"),
    (
        Column("day", _("Day"), "template"), Column("hours", _("Load by hour"), "template"),
        Column("peak", _("Peak hour"), "template"),
    ),
    _days,
    EmptyState("clock", _("No jobs scheduled this week"),
               _("Backup jobs, restore tests and replication jobs appear here.")),
    intro=_("Estimated job time on the busiest node, in this node's time zone."),
)  # fmt: skip
