"""The Updates page, its dialogs, and the parts that load separately because every node has to respond."""

from __future__ import annotations

from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext
from django.views.decorators.http import require_GET, require_http_methods

from cluster.errors import NotFound, QuireError
from datacenter.api import internal_call
from datacenter.api.permission import AUDIT
from datacenter.api.updates import PLAN
from datacenter.pages import fragment, load_picture, needs, show
from datacenter.session.page import page
from datacenter.sheets import views
from datacenter.sheets.own import Own
from datacenter.updates import progress, sheets


@require_GET
@page
@needs(AUDIT)
async def updates_page(request: Any) -> HttpResponse:
    return await show(request, "updates/page.html", await load_picture(), **await progress.context(request))


@require_GET
@page
@needs(AUDIT)
async def nodes(request: Any) -> HttpResponse:
    return fragment(
        request, "sheets/_sheet.html", **await views.shown(request, sheets.NODES, await Own.of(request), "")
    )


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
async def dialog(request: Any, act: str) -> HttpResponse:
    if act not in sheets.ACTIONS:
        raise NotFound(gettext("This action does not exist."))
    return await views.standalone(request, sheets.ACTIONS[act])
