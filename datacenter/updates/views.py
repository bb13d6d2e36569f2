"""The Updates page, its dialogs, and the parts that load separately because every node has to respond."""

from __future__ import annotations

from typing import Any

from django.http import HttpResponse
from django.urls import reverse
from django.utils.translation import gettext
from django.views.decorators.http import require_GET, require_http_methods

from cluster.errors import NotFound, QuireError
from datacenter.api import internal_call
from datacenter.api.hosts.updates import PLAN
from datacenter.api.permission import AUDIT
from datacenter.pages import fragment, load_snapshot, needs, show
from datacenter.session.page import page
from datacenter.sheets import views
from datacenter.sheets.context import bind_table
from datacenter.sheets.privileges import Privileges
from datacenter.updates import progress, tables


@require_GET
@page
@needs(AUDIT)
async def updates_page(request: Any) -> HttpResponse:
    return await show(request, "updates/page.html", await load_snapshot(), **await progress.context(request))


@require_GET
@page
@needs(AUDIT)
async def nodes(request: Any) -> HttpResponse:
    table = await bind_table(request, tables.NODES, await Privileges.of(request), reverse("updates"))
    return fragment(request, "sheets/_table.html", table=table)


@require_GET
@page
@needs(AUDIT)
async def plan(request: Any) -> HttpResponse:
    given = {"nodes": ",".join(request.GET.getlist("nodes")), "restart": int("restart" in request.GET)}
    try:
        rows = await internal_call.ask(request, "GET", PLAN, given) if given["nodes"] else []
    except QuireError as error:
        return fragment(request, "nodes/_maintenance_plan.html", problem=error.message)
    for row in rows:
        row["stays"] = [each for each in row["guests"] if not each["target"]]
        row["has_losses"] = any(each.get("losses") for each in row["guests"])
        row["moving"] = len(row["guests"]) - len(row["stays"])
        row["reboots"] = {"always": True, "never": False}.get(request.GET.get("reboot"), row["reboot_expected"])
    return fragment(request, "updates/_plan.html", rows=rows, options=request.GET)


@require_http_methods(["GET", "POST"])
@page
@needs(AUDIT)
async def dialog(request: Any, action: str) -> HttpResponse:
    if action not in tables.ACTIONS:
        raise NotFound(gettext("This action does not exist."))
    return await views.standalone(request, tables.ACTIONS[action])
