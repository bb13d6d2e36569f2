"""The pages below Datacenter → Permissions: one for each sheet, and what somebody may."""

from __future__ import annotations

from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET

from datacenter.pages import load_picture, show
from datacenter.permissions import auth_methods, bridges, people, pools, realms, rights
from datacenter.session.page import page
from datacenter.sheets.forms import mark_of
from datacenter.sheets.tab import Room

SHEETS = {
    sheet.name: sheet
    for sheet in (
        people.USERS, people.GROUPS_SHEET, pools.POOLS, rights.ROLES, rights.LISTS, bridges.ACCESS,
        auth_methods.TOKENS, realms.REALMS, auth_methods.FACTORS,
    )
}  # fmt: skip
ROOM = Room("permissions", _("Permissions"), "permissions-sheet", SHEETS)


@require_GET
@page
async def rights_page(request: Any) -> HttpResponse:
    """What a user or token may, by path, and why."""
    user = request.GET.get("userid", "") or request.quire_user.username
    found = await rights.reasons(request, user)
    mark = mark_of(found)
    if request.GET.get("mark") == mark:
        return HttpResponse(status=204)
    context = {**ROOM.context(""), "about": user, "paths": found, "mark": mark}
    return await show(request, "permissions/rights.html", await load_picture(), **context)
