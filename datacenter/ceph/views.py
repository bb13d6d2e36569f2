"""The Ceph pages, their dialogs, and the parts that load separately."""

from __future__ import annotations

from typing import Any

from django.http import HttpResponse, JsonResponse
from django.utils.translation import gettext
from django.views.decorators.http import require_GET, require_http_methods, require_POST

from cluster.errors import NotFound, QuireError
from datacenter.api.permission import AUDIT
from datacenter.ceph import changes, osds, overview, tabs
from datacenter.ceph.state import Row, State, load_summary, read, tab_url
from datacenter.ceph.urls import TABS
from datacenter.pages import fragment, load_snapshot, needs, show
from datacenter.session.page import page
from datacenter.sheets import views
from datacenter.sheets.context import bind_action
from datacenter.sheets.tables import TableView

LOG_LINES = 500


@require_GET
@page
@needs(AUDIT)
async def ceph_page(request: Any, tab: str = "overview") -> HttpResponse:
    """`?storage=` selects an external cluster, and `?node=` expands a host of the OSD tree."""
    if tab not in TABS:
        raise NotFound(gettext("Page not found."))
    snapshot, storage = await load_snapshot(), request.GET.get("storage", "")
    state = await State.load(request, snapshot.cluster, storage)
    tab = tab if tab in tabs.available(state) else "overview"
    parts = await tabs.fragments(request, state, tab)
    context: Row = {
        "heading": parts.pop("heading"),
        "parts": [(f"ceph/_{name}.html", part) for name, part in parts.items()],
        "tab": tab,
        "storage": state.summary["storage"],
        "expanded": request.GET.get("node"),
    }
    return await show(request, "ceph/page.html", snapshot, holds_no_secret=True, **context)


@require_http_methods(["GET", "POST"])
@page
@needs(AUDIT)
async def dialog(request: Any, name: str, action: str) -> HttpResponse:
    return await views.dialog(request, await _table(request, name), action, tab_url(name), close_only=True)


@require_POST
@page
@needs(AUDIT)
async def review(request: Any, name: str, action: str) -> HttpResponse:
    found = (await _table(request, name)).action(action)
    if found is None or not changes.has_review(found):
        raise NotFound(gettext("This action does not exist."))
    return await changes.review(request, found)


@require_GET
@page
@needs(AUDIT)
async def osd_menu(request: Any) -> HttpResponse:
    state = await _state(request)
    row = next((each for each in osds.rows(state.summary) if each["osdid"] == request.GET.get("osdid")), None)
    if row is None or not state.is_managed:
        raise NotFound(gettext("This item no longer exists."))
    actions = [bind_action(each, state.privs, row) for each in osds.table(state).row_actions if each.applies(row)]
    return fragment(request, "ceph/_menu.html", actions=actions, address=tab_url("osds"))


@require_GET
@page
@needs(AUDIT)
async def charts(request: Any, storage: str = "") -> HttpResponse:
    return fragment(request, "charts/_panel.html", **overview.charts(storage))


@require_GET
@page
@needs(AUDIT)
async def history(request: Any, storage: str = "") -> HttpResponse:
    """Only the last minutes are kept. The panel falls back to them when the hour has no rows."""
    rows = (await load_summary(request, storage))["history"] if request.GET.get("timeframe") == "recent" else []
    return JsonResponse({"data": rows})


@require_GET
@page
@needs(AUDIT)
async def settings(request: Any) -> HttpResponse:
    """The file can be read while Ceph is down."""
    state = await _state(request)
    context: Row = {}
    try:
        context["file"] = await read(request, state, "cfg/raw")
        context["database"] = await read(request, state, "cfg/db") if state.is_responding else []
    except QuireError as error:
        context["problem"] = error.message
    return fragment(request, "ceph/_settings.html", **context)


@require_GET
@page
@needs(AUDIT)
async def log(request: Any) -> HttpResponse:
    try:
        lines = await read(request, await _state(request), "log", limit=0)
    except QuireError as error:
        return fragment(request, "ceph/_log.html", problem=error.message)
    return fragment(request, "ceph/_log.html", lines=lines[-LOG_LINES:])


async def _state(request: Any) -> State:
    return await State.load(request, (await load_snapshot()).cluster)


async def _table(request: Any, name: str) -> TableView:
    if name not in tabs.TABLES:
        raise NotFound(gettext("Page not found."))
    return tabs.TABLES[name](await _state(request))
