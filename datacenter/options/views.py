"""The page of options, and the dialog of each."""

from __future__ import annotations

from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET, require_http_methods

from datacenter.api.permission import AUDIT
from datacenter.options.tables import COMPATIBILITY, GENERAL
from datacenter.pages import needs
from datacenter.session.page import page
from datacenter.sheets.tab import Room

ROOM = Room("options", _("Options"), "options-sheet", {each.name: each for each in (GENERAL, COMPATIBILITY)})


@require_GET
@page
@needs(AUDIT)
async def options_page(request: Any, name: str = GENERAL.name) -> HttpResponse:
    return await ROOM.page(request, name)


@require_http_methods(["GET", "POST"])
@page
@needs(AUDIT)
async def act(request: Any, name: str, act: str) -> HttpResponse:
    return await ROOM.act(request, name, act)
