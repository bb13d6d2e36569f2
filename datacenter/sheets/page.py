"""A Datacenter page with one tab for each table view, and its URLs."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from itertools import chain
from typing import Any

from django.http import HttpResponse
from django.urls import URLPattern, path, reverse
from django.utils.translation import gettext
from django.views.decorators.http import require_GET, require_http_methods

from cluster.errors import NotFound
from datacenter.api.permission import Permission
from datacenter.pages import load_snapshot, needs, show
from datacenter.session.page import View, page
from datacenter.sheets import views
from datacenter.sheets.context import bind_table
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import TableView

UNFILTERED_ROWS_MAX = 20  # a longer table gets a filter box


@dataclass(frozen=True, slots=True)
class TablePage:
    name: str  # its URL name, and its path below /datacenter/
    label: str
    tabs: tuple[TableView, ...]  # the first is the default
    reload_on: str = "@config"  # any write to the store; or "@events", "@storages", "@machines" (`live/render.py`)
    above: Mapping[str, tuple[TableView, ...]] = field(default_factory=dict)  # by tab name, tables above its own
    below: Mapping[str, tuple[TableView, ...]] = field(default_factory=dict)

    def urls(self, permission: Permission | None = None, dialog: View | None = None) -> list[URLPattern]:
        """By default any signed-in user may open them. `dialog` replaces `self.dialog` and does its own checks."""

        def guarded(view: View) -> View:
            return page(needs(permission)(view) if permission else view)

        show_tab = require_GET(guarded(self.show_tab))
        dialog = dialog or require_http_methods(["GET", "POST"])(guarded(self.dialog))
        return [
            path(f"datacenter/{self.name}", show_tab, {"name": self.tabs[0].name}, name=self.name),
            path(f"datacenter/{self.name}/<str:name>", show_tab, name=f"{self.name}-sheet"),
            path(f"datacenter/{self.name}/<str:name>/<str:action>", dialog),
        ]

    def url_of(self, name: str) -> str:
        return reverse(f"{self.name}-sheet", args=[name])

    def table(self, name: str) -> TableView:
        for table in chain(self.tabs, *self.above.values(), *self.below.values()):
            if table.name == name:
                return replace(table, headless=table in self.tabs and name not in self.above)
        raise NotFound(gettext("Page not found."))

    async def show_tab(self, request: Any, name: str) -> HttpResponse:
        main, privs = self.table(name), await Privileges.of(request)
        above = self.above.get(name, ())
        declared = (*above, main, *self.below.get(name, ()))
        tables = [await bind_table(request, each, privs, self.url_of(each.name)) for each in declared]
        if request.GET.get("mark") == (etag := "".join(each.etag for each in tables)):
            return HttpResponse(status=204)
        context: dict[str, Any] = {"page": self, "subtab": name, "title": main.title, "tables": tables, "etag": etag}
        context["main"] = tables[len(above)]
        context["has_filter"] = len(tables[len(above)].rows) > UNFILTERED_ROWS_MAX
        return await show(request, "sheets/page.html", await load_snapshot(), **context)

    async def dialog(self, request: Any, name: str, action: str) -> HttpResponse:
        return await views.dialog(request, self.table(name), action, self.url_of(name))
