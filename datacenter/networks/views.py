"""The tabs of the Networks page, and their dialogs."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from django.http import HttpResponse
from django.urls import reverse
from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET, require_http_methods, require_POST

from cluster.errors import NotFound, QuireError
from datacenter.api.internal_call import ask
from datacenter.api.sdn import SDN
from datacenter.networks import hosts, interfaces, new_network, overview, progress, rollout, sdn
from datacenter.networks.addresses import ADDRESSES
from datacenter.networks.interfaces import INTERFACES
from datacenter.networks.port_forwards import FORWARDS
from datacenter.networks.probes import TEST
from datacenter.networks.subnets import SUBNETS
from datacenter.networks.vnets import VNETS
from datacenter.networks.zones import ZONES
from datacenter.pages import fragment, load_picture, show
from datacenter.session.page import page
from datacenter.sheets import forms, views
from datacenter.sheets.own import Own
from datacenter.sheets.sheet import Sheet
from datacenter.sheets.tab import SEEN_AT_ONCE

OVERVIEW = "overview"
TABS = {OVERVIEW: _("Overview"), **{each.name: each.title for each in (INTERFACES, VNETS, FORWARDS, ADDRESSES)}}
# Never shown as a table: it has the dialogs of the page's heading and of the panels above the tables.
ACTIONS = Sheet("actions", "", "", (), interfaces.nodes, ("", ""), (*interfaces.CHANGES, sdn.APPLY, sdn.REVERT, TEST))
SHEETS = {each.name: each for each in (INTERFACES, VNETS, SUBNETS, ZONES, FORWARDS, ADDRESSES, ACTIONS)}


def _address(sheet: Sheet) -> str:
    return reverse("networks-sheet", args=[sheet.name])


@require_GET
@page
async def tab(request: Any, name: str) -> HttpResponse:
    """Returns nothing if the page already shows the current state."""
    if name not in TABS:
        raise NotFound(gettext("Page not found."))
    own = await Own.of(request)
    context = await (_host_tab if name in (OVERVIEW, INTERFACES.name) else _sdn_tab)(request, name, own)
    if request.GET.get("mark") == context["mark"]:
        return HttpResponse(status=204)
    return await show(
        request,
        "networks/page.html",
        await load_picture(),
        **context,
        tabs=TABS,
        subtab=name,
        actions=_address(ACTIONS),
        test=views.offered(TEST, own, {}),
        is_long=sum(len(each["rows"]) for each in context["sheets"]) > SEEN_AT_ONCE,
    )


async def _host_tab(request: Any, name: str, own: Own) -> dict[str, Any]:
    found = await hosts.load(request, with_usage=name == OVERVIEW)
    context = {**interfaces.changes(found, own), "sheets": [], "mark": forms.mark_of(found)}
    if name == OVERVIEW:
        drawn = await overview.context(request, found)
        creators = ((interfaces.CREATE_BRIDGE, INTERFACES), (new_network.CREATE, VNETS))
        offers = [(views.offered(act, own, {}), _address(sheet)) for act, sheet in creators]
        return context | drawn | {"mark": forms.mark_of([found, drawn]), "creators": offers}

    async def rows(_request: Any) -> list[dict[str, Any]]:
        return interfaces.rows_of(found)

    table = await views.shown(request, replace(INTERFACES, rows=rows), own, _address(INTERFACES))
    return context | {"sheets": [table], "unavailable": [host.node for host in found if host.error]}


async def _sdn_tab(request: Any, name: str, own: Own) -> dict[str, Any]:
    sheets = (VNETS, SUBNETS, ZONES) if name == VNETS.name else (SHEETS[name],)
    shown = [await views.shown(request, each, own, _address(each)) for each in sheets]
    status = await ask(request, "GET", f"{SDN}/status")
    return {
        "sheets": shown,
        "sdn": status,
        "sdn_acts": [views.offered(act, own, {}) for act in (sdn.APPLY, sdn.REVERT)],
        "shows_access": name == VNETS.name and own.holds("Sys.Audit", "/access"),
        "mark": forms.mark_of([status, *(each["mark"] for each in shown)]),
    }


@require_http_methods(["GET", "POST"])
@page
async def dialog(request: Any, name: str, act: str) -> HttpResponse:
    if name not in SHEETS:
        raise NotFound(gettext("Page not found."))
    return await views.dialog(request, SHEETS[name], act, _address(SHEETS[name]), changed="sheets/_closed.html")


@require_POST
@page
async def check(request: Any, act: str) -> HttpResponse:
    """Each node's check result for the dialog as it is filled in."""
    found = interfaces.APPLY if act == interfaces.APPLY.name else INTERFACES.act(act)
    if found is None or found.prepare is None:
        raise NotFound(gettext("This action does not exist."))
    try:
        prepared = await found.prepare(request, found, {key: request.POST.get(key, "") for key in found.keys})
        context = await rollout.check(request, forms.read(prepared, request.POST))
    except QuireError as error:
        context = {"is_incomplete": True} if error.fields else {"problem": error.message}
    return fragment(request, "networks/_check.html", **context)


@require_http_methods(["GET", "POST"])
@page
async def rollout_progress(request: Any, upid: str) -> HttpResponse:
    """A POST confirms the change on a node."""
    if request.method == "POST":
        try:
            await ask(request, "POST", interfaces.CONFIRM.path, {"node": request.POST.get("node", "")})
        except QuireError as error:
            return fragment(request, "sheets/_errors.html", status=422, error=error)
        return HttpResponse()
    return fragment(request, "networks/_progress.html", answer=await progress.context(request, upid))
