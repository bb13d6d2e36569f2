"""The page Datacenter → Replication and its dialogs. Everybody sees the jobs of the guests they may look at."""

from __future__ import annotations

from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET, require_http_methods

from datacenter.replication.sheets import OF_CLUSTER
from datacenter.session.page import page
from datacenter.sheets.tab import Room

ROOM = Room("replication", _("Replication"), "replication-sheet", {OF_CLUSTER.name: OF_CLUSTER})


@require_GET
@page
async def replication_page(request: Any, name: str = OF_CLUSTER.name) -> HttpResponse:
    return await ROOM.page(request, name)


@require_http_methods(["GET", "POST"])
@page
async def act(request: Any, name: str, act: str) -> HttpResponse:
    return await ROOM.act(request, name, act)
