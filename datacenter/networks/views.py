"""The page Datacenter → Networks, and its dialogs."""

from __future__ import annotations

from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET, require_http_methods

from datacenter.networks.bridges import BRIDGES
from datacenter.session.page import page
from datacenter.sheets.tab import Room

ROOM = Room("networks", _("Networks"), "networks-sheet", {BRIDGES.name: BRIDGES}, about="@machines")


@require_GET
@page
async def networks_page(request: Any, name: str = BRIDGES.name) -> HttpResponse:
    return await ROOM.page(request, name)


@require_http_methods(["GET", "POST"])
@page
async def act(request: Any, name: str, act: str) -> HttpResponse:
    return await ROOM.act(request, name, act)
