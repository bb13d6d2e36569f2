"""The page of one's own account, and its dialogs."""

from __future__ import annotations

from typing import Any

from django.http import HttpResponse
from django.urls import reverse
from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET, require_http_methods

from cluster.errors import NotFound
from datacenter.account.tables import TABLES
from datacenter.pages import load_snapshot, show
from datacenter.session.page import page
from datacenter.sheets import views
from datacenter.sheets.context import bind_table, etag_of
from datacenter.sheets.privileges import Privileges

ACTIONS = "account-sheet"


@require_GET
@page
async def account_page(request: Any, name: str = "") -> HttpResponse:
    """Nothing when the page shows that already."""
    if name and name not in TABLES:
        raise NotFound(gettext("Page not found."))
    privs = await Privileges.of(request)
    shown = [await bind_table(request, table, privs, reverse(ACTIONS, args=[table.name])) for table in TABLES.values()]
    etag = etag_of([one.etag for one in shown])
    if request.GET.get("mark") == etag:
        return HttpResponse(status=204)
    context: dict[str, Any] = {"account": True, "title": _("My account"), "tables": shown, "etag": etag}
    return await show(request, "sheets/page.html", await load_snapshot(), **context)


@require_http_methods(["GET", "POST"])
@page
async def action(request: Any, name: str, action: str) -> HttpResponse:
    if name not in TABLES:
        raise NotFound(gettext("Page not found."))
    about = {"userid": request.quire_user.username}
    return await views.dialog(request, TABLES[name], action, reverse(ACTIONS, args=[name]), about)
