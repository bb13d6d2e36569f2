"""The Summary page, and the parts of it that load separately."""

from __future__ import annotations

from typing import Any

from django.http import HttpResponse, HttpResponseRedirect, JsonResponse
from django.urls import reverse
from django.utils.translation import gettext
from django.views.decorators.http import require_GET, require_POST

from cluster.control.event_requests import ClusterEvents
from cluster.control.node_requests import NodeHistory
from cluster.control.status_requests import EVERY_GUEST
from cluster.errors import InvalidInput
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.monitoring.history import METRICS
from datacenter.api.permission import AUDIT, ROOT, permitted
from datacenter.charts import catalog
from datacenter.charts.rows import SUMMED, total_history
from datacenter.events.moments import moments
from datacenter.pages import fragment, load_snapshot, needs, show
from datacenter.session.page import page
from datacenter.summary import checklist, context, facts

EVENT_KINDS = ["membership", "quorum", "link", "store", "task", "node", "alert"]  # not locks and file changes
EVENTS_REQUESTED, EVENTS_SHOWN = 200, 5  # thirty nodes' records of one event are one row
HISTORY_FIELDS = {name: METRICS[name] for name in ("cpu", "maxcpu", *SUMMED)}


@page
async def landing_page(request: Any) -> HttpResponse:
    """Where a user lands after signing in: the Summary, or the guest list for users who may not see it."""
    if await permitted(Call.of(request), AUDIT):
        return await _show(request)
    return HttpResponseRedirect(reverse("machines"))


@require_GET
@page
@needs(AUDIT)
async def summary_page(request: Any) -> HttpResponse:
    return await _show(request)


async def _show(request: Any) -> HttpResponse:
    snapshot, loaded = await load_snapshot(states_of=EVERY_GUEST), await facts.load(request)
    return await show(
        request,
        "summary/summary.html",
        snapshot,
        holds_no_secret=True,
        section_url=reverse("summary"),
        is_root=await permitted(Call.of(request), ROOT),
        steps=await checklist.steps(request, snapshot.cluster, loaded),
        **context.build(snapshot.cluster, loaded),
    )


@require_GET
@page
@needs(AUDIT)
async def guest_map(request: Any) -> HttpResponse:
    """With `failed`, the map as it would be after that node's failure."""
    cluster = (await load_snapshot(states_of=EVERY_GUEST)).cluster
    preview = await context.load_preview(request, cluster, request.GET.get("failed", ""))
    values = context.build(cluster, await facts.load(request), preview.node if preview else "", preview)
    return fragment(request, "summary/_map_slot.html", cluster=cluster, **values)


@require_POST
@page
@needs(AUDIT)
async def dismiss_checklist(request: Any) -> HttpResponse:
    await checklist.dismiss(request)
    return fragment(request, "summary/_checklist.html", steps=[])


@require_GET
@page
@needs(AUDIT)
async def recent_events(request: Any) -> HttpResponse:
    """Loads after the page, because it waits for every node."""
    user = request.quire_user.username
    found = await gateway.call(ClusterEvents(kinds=EVENT_KINDS, limit=EVENTS_REQUESTED, user=user, activity=True))
    rows = [row for row in moments(found["events"], found["nodes"]) if row.first["code"] not in ("task-started", "log")]
    return fragment(request, "summary/_events.html", rows=rows[:EVENTS_SHOWN], loaded=True)


@require_GET
@page
@needs(AUDIT)
async def history(request: Any) -> HttpResponse:
    """The cluster's charts: the sum of the nodes' rrddata."""
    timeframe = request.GET.get("timeframe", "")
    if timeframe not in catalog.TIMEFRAMES:
        raise InvalidInput(
            gettext("Unknown timeframe. Use one of: {names}.").format(names=", ".join(catalog.TIMEFRAMES))
        )
    histories = [
        [
            {"time": row["time"]} | {name: row[key] for name, key in HISTORY_FIELDS.items() if key in row}
            for row in await gateway.call(NodeHistory(node.name, timeframe))
        ]
        for node in (await load_snapshot()).cluster.guest_nodes
    ]
    return JsonResponse({"data": total_history(histories)})
