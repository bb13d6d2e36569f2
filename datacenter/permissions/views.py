"""The pages below Datacenter → Permissions: one for each table, and what somebody may."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from django.http import HttpResponse
from django.urls import reverse
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET

from datacenter.pages import load_snapshot, show
from datacenter.permissions import auth_methods, bridges, people, pools, realms, rights, sync_jobs
from datacenter.sections import PERMISSION_TABS
from datacenter.session.page import page
from datacenter.sheets.context import etag_of
from datacenter.sheets.page import TablePage
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import TableView

TABLES = (
    people.USERS, people.GROUPS_TABLE, pools.POOLS, rights.ROLES, rights.LISTS, bridges.ACCESS,
    auth_methods.TOKENS, realms.REALMS, auth_methods.FACTORS,
)  # fmt: skip


def usable_tabs(privs: Privileges) -> tuple[TableView, ...]:
    return tuple(table for table in TABLES if PERMISSION_TABS[table.name](privs))


class PermissionsPage(TablePage):
    async def show_tab(self, request: Any, name: str) -> HttpResponse:
        """Lists the tabs that the user can use. The others stay available at their URLs."""
        usable = [table.name for table in usable_tabs(await Privileges.of(request))]
        if usable and request.path == reverse(self.name):
            name = usable[0]
        tabs = tuple(table for table in self.tabs if table.name in (name, *usable))
        return await TablePage.show_tab(replace(self, tabs=tabs), request, name)


PAGE = PermissionsPage("permissions", _("Permissions"), TABLES, below={"realms": (sync_jobs.SYNC_JOBS,)})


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
