"""The list of all snapshots, which the daemon filters and pages, and the URLs of the Snapshots page."""

from __future__ import annotations

import asyncio
import contextlib
from typing import Any

from django.http import HttpResponse
from django.urls import URLPattern, path
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET, require_http_methods

from cluster.control.snapshot_requests import OLD_DAYS, ClusterSnapshots, SnapshotRow
from cluster.deadline import time_limit
from cluster.errors import QuireError
from cluster.model import ClusterState
from datacenter import gateway
from datacenter.api import internal_call
from datacenter.api.guests.snapshot_lists import OF_NODE
from datacenter.cells import guest_cell
from datacenter.pages import load_snapshot, show
from datacenter.session.page import page
from datacenter.sheets import views
from datacenter.sheets.page import TablePage
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import TableView
from datacenter.snapshots import deletion
from datacenter.snapshots.schedules import SCHEDULES

SIZES_S = 2.0  # a slow node must not hold up the page
KINDS = {"": _("All snapshots"), "old": _("Old"), "unscheduled": _("Without a schedule"), "scheduled": _("Scheduled")}


async def _no_rows(_request: Any) -> list[dict[str, Any]]:
    return []


LIST = TableView("list", _("Snapshots"), (), _no_rows)  # only the tab: `snapshot_list` serves it
PAGE = TablePage("snapshots", _("Snapshots"), (LIST, SCHEDULES))


@require_GET
@page
async def snapshot_list(request: Any) -> HttpResponse:
    search, kind = request.GET.get("search", "")[:64], request.GET.get("kind", "")
    text, limit = request.GET.get("start", "")[:9], deletion.SELECTED_MAX
    start = int(text) if text.isdecimal() else 0
    found = await gateway.call(
        ClusterSnapshots(request.quire_user.username, kind if kind in KINDS else "", search, start, limit)
    )
    state, privs = await load_snapshot(), await Privileges.of(request)
    rows = [
        {
            **row,
            "link": guest_cell(row["vmid"], row["guest"], "snapshots", row["type"]),
            "may_delete": privs.holds("VM.Snapshot", f"/vms/{row['vmid']}"),
        }
        for row in await _with_sizes(request, state.cluster, found["rows"])
    ]
    context: dict[str, Any] = {
        "page": PAGE,
        "subtab": LIST.name,
        "kinds": KINDS,
        "kind": kind,
        "search": search,
        "rows": rows,
        "total": found["total"],
        "old": found["old"],
        "old_days": OLD_DAYS,
        "start": start,
        "end": start + len(rows),
        "previous": max(min(start, found["total"]) - limit, 0),
        "may_delete": any(row["may_delete"] for row in rows),
        "is_measuring": any("measuring" in row for row in rows),
    }
    return await show(request, "snapshots/page.html", state, **context)


async def _with_sizes(request: Any, cluster: ClusterState, rows: list[SnapshotRow]) -> list[SnapshotRow]:
    measured: dict[tuple[int, str], SnapshotRow] = {}

    async def request_sizes(node: str) -> None:
        if vms := ",".join({str(row["vmid"]) for row in rows if row["node"] == node}):
            with contextlib.suppress(QuireError, TimeoutError):
                async with time_limit(SIZES_S):
                    found = await internal_call.ask(request, "GET", OF_NODE, {"node": node, "vms": vms})
                measured.update({(row["vmid"], row["name"]): row for row in found})

    await asyncio.gather(*(request_sizes(node.name) for node in cluster.nodes if node.online or node.local))
    return [measured.get((row["vmid"], row["name"]), row) for row in rows]


@require_http_methods(["GET", "POST"])
@page
async def delete(request: Any) -> HttpResponse:
    return await views.standalone(request, deletion.DELETE)


def urls() -> list[URLPattern]:
    return [
        path("datacenter/snapshots", snapshot_list),
        path("datacenter/snapshots/list", snapshot_list),
        path("datacenter/snapshots/list/delete", delete, name="snapshots-delete"),
        *PAGE.urls(),
    ]
