"""A tab made of sheets: which there are, the page of each, and their dialogs. One way for every such tab.

Which sheets are in a tab, and who may look at it, is said in the room of that page.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from django.http import HttpResponse
from django.urls import reverse
from django.utils.translation import gettext

from cluster.errors import NotFound
from datacenter.pages import load_picture, show
from datacenter.sheets import views
from datacenter.sheets.own import Own
from datacenter.sheets.sheet import Sheet

SEEN_AT_ONCE = 20  # rows; above a longer list there is a box to find some


@dataclass(frozen=True, slots=True)
class Room:
    """`address` names the view of one of its sheets; `about` is what the page is told changes of (`live/render.py`)."""

    tab: str
    label: str
    address: str
    sheets: Mapping[str, Sheet]
    about: str = "@config"
    above: Mapping[str, tuple[Sheet, ...]] = field(default_factory=dict)  # further sheets on the page of one

    def sheet(self, name: str) -> Sheet:
        """Raises NotFound."""
        every = {each.name: each for more in self.above.values() for each in more} | dict(self.sheets)
        if name not in every:
            raise NotFound(gettext("Page not found."))
        return replace(every[name], alone=name in self.sheets and name not in self.above)

    async def page(self, request: Any, name: str) -> HttpResponse:
        """Nothing when the page shows that already."""
        sheet = self.sheet(name)
        own, every = await Own.of(request), (*self.above.get(name, ()), sheet)
        shown = [await views.shown(request, each, own, reverse(self.address, args=[each.name])) for each in every]
        if request.GET.get("mark") == (mark := "".join(each["mark"] for each in shown)):
            return HttpResponse(status=204)
        context = {**self.context(name), "title": sheet.title, "sheets": shown, "mark": mark}
        context["long"] = len(shown[-1]["rows"]) > SEEN_AT_ONCE
        return await show(request, "sheets/page.html", await load_picture(), **context)

    async def act(self, request: Any, name: str, act: str) -> HttpResponse:
        return await views.dialog(request, self.sheet(name), act, reverse(self.address, args=[name]))

    def context(self, name: str) -> dict[str, Any]:
        """What the tabs of a page need; `name` is the sheet it shows."""
        return {"tab": self.tab, "room": self, "subtab": name}
