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
from datacenter.api.network.sdn import SDN
from datacenter.networks import hosts, interfaces, new_network, overview, progress, rollout, sdn
from datacenter.networks.addresses import ADDRESSES
from datacenter.networks.interfaces import INTERFACES
from datacenter.networks.port_forwards import FORWARDS
from datacenter.networks.probes import TEST
from datacenter.networks.subnets import SUBNETS
from datacenter.networks.vnets import VNETS
from datacenter.networks.zones import ZONES
from datacenter.pages import fragment, load_snapshot, show
from datacenter.session.page import page
from datacenter.sheets import forms, views
from datacenter.sheets.context import bind_action, bind_table, etag_of
from datacenter.sheets.page import UNFILTERED_ROWS_MAX
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import TableView

OVERVIEW = "overview"
TABS = {OVERVIEW: _("Overview"), **{each.name: each.title for each in (INTERFACES, VNETS, FORWARDS, ADDRESSES)}}
# Never shown as a table: it has the dialogs of the page's heading and of the panels above the tables.
ACTIONS = TableView("actions", "", (), interfaces.nodes, actions=(*interfaces.CHANGES, sdn.APPLY, sdn.REVERT, TEST))
TABLES = {each.name: each for each in (INTERFACES, VNETS, SUBNETS, ZONES, FORWARDS, ADDRESSES, ACTIONS)}


def _address(table: TableView) -> str:
    return reverse("networks-sheet", args=[table.name])


@require_GET
@page
async def tab(request: Any, name: str) -> HttpResponse:
    """Returns nothing if the page already shows the current state."""
    if name not in TABS:
        raise NotFound(gettext("Page not found."))
    privs = await Privileges.of(request)
    context = await (_host_tab if name in (OVERVIEW, INTERFACES.name) else _sdn_tab)(request, name, privs)
    if request.GET.get("mark") == context["etag"]:
        return HttpResponse(status=204)
    return await show(
        request,
        "networks/page.html",
        await load_snapshot(),
        **context,
        tabs=TABS,
        subtab=name,
        actions=_address(ACTIONS),
        test=bind_action(TEST, privs, {}),
        is_long=sum(len(each.rows) for each in context["tables"]) > UNFILTERED_ROWS_MAX,
    )


async def _host_tab(request: Any, name: str, privs: Privileges) -> dict[str, Any]:
    found = await hosts.load(request, with_usage=name == OVERVIEW)
    context = {**interfaces.changes(found, privs), "tables": [], "etag": etag_of(found)}
    if name == OVERVIEW:
        drawn = await overview.context(request, found)
        creators = ((interfaces.CREATE_BRIDGE, INTERFACES), (new_network.CREATE, VNETS))
        offers = [(bind_action(action, privs, {}), _address(owner)) for action, owner in creators]
        return context | drawn | {"etag": etag_of([found, drawn]), "creators": offers}

    async def rows(_request: Any) -> list[dict[str, Any]]:
        return interfaces.rows_of(found)

    table = await bind_table(request, replace(INTERFACES, rows=rows), privs, _address(INTERFACES))
    return context | {"tables": [table], "unavailable": [host.node for host in found if host.error]}


async def _sdn_tab(request: Any, name: str, privs: Privileges) -> dict[str, Any]:
    tables = (VNETS, SUBNETS, ZONES) if name == VNETS.name else (TABLES[name],)
    shown = [await bind_table(request, each, privs, _address(each)) for each in tables]
    status = await ask(request, "GET", f"{SDN}/status")
    return {
        "tables": shown,
        "sdn": status,
        "sdn_actions": [bind_action(action, privs, {}) for action in (sdn.APPLY, sdn.REVERT)],
        "shows_access": name == VNETS.name and privs.holds("Sys.Audit", "/access"),
        "etag": etag_of([status, *(each.etag for each in shown)]),
    }


@require_http_methods(["GET", "POST"])
@page
async def dialog(request: Any, name: str, action: str) -> HttpResponse:
    if name not in TABLES:
        raise NotFound(gettext("Page not found."))
    return await views.dialog(request, TABLES[name], action, _address(TABLES[name]), close_only=True)


@require_POST
@page
async def check(request: Any, action: str) -> HttpResponse:
    """Each node's check result for the dialog as it is filled in."""
    found = interfaces.APPLY if action == interfaces.APPLY.name else INTERFACES.action(action)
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
            await ask(request, "POST", interfaces.CONFIRM.call.path, {"node": request.POST.get("node", "")})
        except QuireError as error:
            return fragment(request, "sheets/_errors.html", status=422, error=error)
        return HttpResponse()
    return fragment(request, "networks/_progress.html", result=await progress.context(request, upid))
