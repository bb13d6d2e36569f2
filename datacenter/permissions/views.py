"""The pages below Datacenter → Permissions: one for each table, and what somebody may."""

from __future__ import annotations

from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET

from datacenter.pages import load_snapshot, show
from datacenter.permissions import auth_methods, bridges, people, pools, realms, rights
from datacenter.session.page import page
from datacenter.sheets.context import etag_of
from datacenter.sheets.page import TablePage

TABLES = (
    people.USERS, people.GROUPS_TABLE, pools.POOLS, rights.ROLES, rights.LISTS, bridges.ACCESS,
    auth_methods.TOKENS, realms.REALMS, auth_methods.FACTORS,
)  # fmt: skip
PAGE = TablePage("permissions", _("Permissions"), TABLES)


@require_GET
@page
async def rights_page(request: Any) -> HttpResponse:
    """What a user or token may, by path, and why."""
    user = request.GET.get("userid", "") or request.quire_user.username
    found = await rights.reasons(request, user)
    etag = etag_of(found)
    if request.GET.get("mark") == etag:
        return HttpResponse(status=204)
    context: dict[str, Any] = {"about": user, "paths": found, "etag": etag}
    return await show(request, "permissions/rights.html", await load_snapshot(), **context)
