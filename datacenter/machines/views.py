"""The Guests page: the table of guests, the trash and the unmanaged guests."""

from __future__ import annotations

from typing import Any

from django.http import HttpResponse
from django.shortcuts import redirect
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET, require_http_methods

from cluster.control.guest_requests import StartableGuests
from datacenter import gateway
from datacenter.machines import table
from datacenter.machines.adoption import UNMANAGED
from datacenter.machines.missing_disks import MISSING_DISKS
from datacenter.machines.trash import TRASH
from datacenter.pages import fragment, load_snapshot, show
from datacenter.session.page import page
from datacenter.sheets.context import bind_table
from datacenter.sheets.page import TablePage
from datacenter.sheets.privileges import Privileges

PAGE = TablePage("machines", _("Guests"), (TRASH, UNMANAGED, MISSING_DISKS))
MOVED = {"machines": "machines", "maintenance": "cluster"}  # former subpage: URL name
STARTABLE_SHOWN = 8


@require_GET
@page
async def guests_page(request: Any) -> HttpResponse:
    snapshot = await load_snapshot()
    return await show(
        request,
        "machines/list.html",
        snapshot,
        holds_no_secret=True,
        guest_table=await table.context(request),
    )


@require_GET
@page
async def table_page(request: Any, name: str) -> HttpResponse:
    """Returns no content if the page already shows the current state."""
    if name in MOVED:
        return redirect(MOVED[name])
    found = await bind_table(request, PAGE.table(name), await Privileges.of(request), PAGE.url_of(name))
    if request.GET.get("mark") == found.etag:
        return HttpResponse(status=204)
    return await show(request, "machines/sheet.html", await load_snapshot(), tables=[found], etag=found.etag, view=name)


@require_http_methods(["GET", "POST"])
@page
async def dialog(request: Any, name: str, action: str) -> HttpResponse:
    return await PAGE.dialog(request, name, action)


@require_GET
@page
async def startable(request: Any) -> HttpResponse:
    """For the read-only banner. It is fetched separately, because the pushed banner is the same for all users."""
    guests = await gateway.call(StartableGuests(request.quire_user.username))
    more = len(guests[STARTABLE_SHOWN:])
    return fragment(request, "machines/_startable.html", guests=guests[:STARTABLE_SHOWN], more=more)
