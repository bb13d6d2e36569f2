"""What a dialog shows while it is filled in: the next runs of a schedule, and retention as a calendar."""

from __future__ import annotations

import calendar
from collections.abc import Iterable
from datetime import date, datetime, timedelta
from typing import Any

from django.http import HttpResponse
from django.views.decorators.http import require_GET

from cluster import codec
from cluster.errors import QuireError
from datacenter.api import internal_call
from datacenter.backups.fields import KEEP, retention_of
from datacenter.backups.guests import PRUNE_PATH
from datacenter.pages import fragment
from datacenter.session.page import page
from datacenter.sheets.fields import Values

RUNS_SHOWN, MONTHS_DRAWN, OLDER_NAMED = 3, 3, 36
REFUSED = "machines/_no_plan.html"


@require_GET
@page
async def next_runs(request: Any) -> HttpResponse:
    asked = {"schedule": request.GET.get("schedule", "").strip(), "iterations": RUNS_SHOWN}
    try:
        told = await internal_call.ask(request, "GET", "/cluster/jobs/schedule-analyze", asked)
    except QuireError as error:
        return fragment(request, REFUSED, error=error)
    moments = [datetime.fromtimestamp(each.timestamp).astimezone() for each in told]
    runs = [{"day": at.date(), "time": at.strftime("%H:%M %Z")} for at in moments]
    return fragment(request, "backups/_next_runs.html", runs=runs)


@require_GET
@page
async def retention(request: Any) -> HttpResponse:
    """Of a job that had always run as the fields say."""
    asked = {"schedule": request.GET.get("schedule", "").strip(), "prune-backups": retention_of(request.GET)}
    try:
        days = await internal_call.ask(request, "GET", "/cluster/jobs/retention-analyze", asked)
    except QuireError as error:  # what is wrong with the schedule stands at its own field
        return HttpResponse() if "schedule" in error.fields else fragment(request, REFUSED, error=error)
    return fragment(request, "backups/_retention.html", is_said=bool(asked["prune-backups"]), **drawn(days))


@require_GET
@page
async def pruning(request: Any) -> HttpResponse:
    """Of the backups that a guest has on a storage."""
    asked = {name: request.GET.get(name, "") for name in ("node", "storage", "vmid")}
    asked |= {"prune-backups": keep} if (keep := retention_of(request.GET)) else {}
    try:
        backups = codec.to_builtins(await internal_call.ask(request, "GET", PRUNE_PATH, asked))
    except QuireError as error:
        return fragment(request, REFUSED, error=error)
    days: dict[str, dict[str, Any]] = {}
    for each in sorted(backups, key=lambda each: each["ctime"]):
        day = date.fromtimestamp(each["ctime"]).isoformat()
        row = days.setdefault(day, {"day": day, "made": 0, "kept": 0, "by": ""})
        row.update(made=row["made"] + 1, kept=row["kept"] + (each["mark"] != "remove"))
    return fragment(request, "backups/_pruning.html", **drawn(days.values()))


def drawn(told: Iterable[Values]) -> dict[str, Any]:
    """The newest months as calendars, and what is kept of those before as a list. `told` are days, oldest first."""
    days = {date.fromisoformat(each["day"]): each for each in told}
    firsts = sorted({day.replace(day=1) for day in days})[-MONTHS_DRAWN:]
    months = [
        {
            "first": first,
            "days": [
                {"date": day, **days.get(day, {})} if day.month == first.month else None
                for day in calendar.Calendar().itermonthdates(first.year, first.month)
            ],
        }
        for first in firsts
    ]
    older = [each for day, each in reversed(days.items()) if each["kept"] and day < firsts[0]]
    kept, monday = sum(each["kept"] for each in days.values()), date.fromisocalendar(2024, 1, 1)
    return {
        "months": months, "older": older[:OLDER_NAMED], "unnamed": len(older[OLDER_NAMED:]), "kept": kept,
        "removed": sum(each["made"] for each in days.values()) - kept,
        "oldest": next((each["day"] for each in days.values() if each["kept"]), ""),
        "options": [(name, words) for name, words in KEEP.items() if any(one["by"] == name for one in days.values())],
        "weekdays": [monday + timedelta(step) for step in range(7)],
    }  # fmt: skip
