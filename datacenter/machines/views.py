"""The Guests page: the table of guests, the trash and the unmanaged guests."""

from __future__ import annotations

from typing import Any

from django.http import HttpResponse
from django.shortcuts import redirect
from django.urls import reverse
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET, require_http_methods

from cluster.control.guest_requests import StartableGuests
from datacenter import gateway
from datacenter.machines import table
from datacenter.machines.adoption import UNMANAGED
from datacenter.machines.missing_disks import MISSING_DISKS
from datacenter.machines.trash import TRASH
from datacenter.pages import fragment, load_picture, show
from datacenter.session.page import page
from datacenter.sheets import views as sheets
from datacenter.sheets.own import Own
from datacenter.sheets.tab import Room

ROOM = Room("machines", _("Guests"), "machines-sheet", {each.name: each for each in (TRASH, UNMANAGED, MISSING_DISKS)})
MOVED = {"machines": "machines", "maintenance": "cluster"}  # former subpage: URL name
STARTABLE_SHOWN = 8


@require_GET
@page
async def guests_page(request: Any) -> HttpResponse:
    picture = await load_picture()
    return await show(
        request,
        "machines/list.html",
        picture,
        holds_no_secret=True,
        guest_table=await table.context(request, picture),
    )


@require_GET
@page
async def sheet_page(request: Any, name: str) -> HttpResponse:
    """Returns no content if the page already shows the current state."""
    if name in MOVED:
        return redirect(MOVED[name])
    found = await sheets.shown(request, ROOM.sheet(name), await Own.of(request), reverse(ROOM.address, args=[name]))
    if request.GET.get("mark") == found["mark"]:
        return HttpResponse(status=204)
    return await show(
        request, "machines/sheet.html", await load_picture(), sheets=[found], mark=found["mark"], view=name
    )


@require_http_methods(["GET", "POST"])
@page
async def dialog(request: Any, name: str, act: str) -> HttpResponse:
    return await ROOM.act(request, name, act)


@require_GET
@page
async def startable(request: Any) -> HttpResponse:
    """For the read-only banner. It is fetched separately, because the pushed banner is the same for all users."""
    guests = await gateway.call(StartableGuests(request.quire_user.username))
    more = len(guests[STARTABLE_SHOWN:])
    return fragment(request, "machines/_startable.html", guests=guests[:STARTABLE_SHOWN], more=more)
