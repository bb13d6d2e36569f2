"""The pages Datacenter → Storage and Datacenter → Images, and their dialogs."""

from __future__ import annotations

from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET, require_http_methods

from datacenter.session.page import page
from datacenter.sheets.tab import Room
from datacenter.storage.library import LIBRARY
from datacenter.storage.sheets import STORAGES

ROOM = Room("storage", _("Storage"), "storage-sheet", {STORAGES.name: STORAGES}, about="@storages")
IMAGES = Room("images", _("Images"), "images-sheet", {LIBRARY.name: LIBRARY}, about="@storages")


@require_GET
@page
async def storage_page(request: Any, name: str = STORAGES.name) -> HttpResponse:
    return await ROOM.page(request, name)


@require_http_methods(["GET", "POST"])
@page
async def act(request: Any, name: str, act: str) -> HttpResponse:
    return await ROOM.act(request, name, act)


@require_GET
@page
async def images_page(request: Any, name: str = LIBRARY.name) -> HttpResponse:
    return await IMAGES.page(request, name)


@require_http_methods(["GET", "POST"])
@page
async def images_act(request: Any, name: str, act: str) -> HttpResponse:
    return await IMAGES.act(request, name, act)
