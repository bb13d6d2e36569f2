"""Parts of the shell that load on demand: the command palette and its index, and the Create menu."""

from __future__ import annotations

from typing import Any

from django.http import HttpResponse, JsonResponse
from django.views.decorators.http import require_GET

from datacenter.guest_forms.create import may_create
from datacenter.pages import compressible, fragment
from datacenter.sections import datacenter_menu
from datacenter.session.page import page
from datacenter.sheets.privileges import Privileges
from datacenter.shell import create, search


@require_GET
@page
async def palette(request: Any) -> HttpResponse:
    return compressible(fragment(request, "shell/_palette.html", menu=await datacenter_menu(request)))


@require_GET
@page
async def palette_index(request: Any) -> HttpResponse:
    return JsonResponse(await search.index(request), json_dumps_params={"separators": (",", ":")})


@require_GET
@page
async def create_menu(request: Any) -> HttpResponse:
    privs = await Privileges.of(request)
    return fragment(request, "shell/_create_menu.html", may_create=may_create(privs), entries=create.entries(privs))
