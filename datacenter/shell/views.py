"""Parts of the shell that load on demand: the command palette and its index, the Create menu and the tag picker."""

from __future__ import annotations

from typing import Any

from django.http import HttpResponse, JsonResponse
from django.shortcuts import redirect
from django.views.decorators.http import require_GET

from cluster import codec
from datacenter.guest_forms.create import may_create
from datacenter.machines import listed
from datacenter.machines.sections import SECTIONS_OF
from datacenter.pages import compressible, fragment
from datacenter.sections import datacenter_menu
from datacenter.session.page import page
from datacenter.sheets.privileges import Privileges
from datacenter.shell import create, search, tags


@require_GET
@page
async def palette(request: Any) -> HttpResponse:
    return compressible(fragment(request, "shell/_palette.html", menu=await datacenter_menu(request)))


@require_GET
@page
async def palette_index(request: Any) -> HttpResponse:
    return HttpResponse(codec.to_json(await search.index(request)), content_type="application/json")


@require_GET
@page
async def create_menu(request: Any) -> HttpResponse:
    privs = await Privileges.of(request)
    return fragment(request, "shell/_create_menu.html", may_create=may_create(privs), entries=create.entries(privs))


@require_GET
@page
async def tag_picker(request: Any) -> HttpResponse:
    return JsonResponse(await tags.offer(request))


@require_GET
@page
async def guest_section(request: Any, vmid: int, name: str) -> HttpResponse:
    """For the tree: leads to the section if the guest's menu has it, and otherwise to its Summary."""
    (_row, guest), privs = await listed.machine(request, vmid), await Privileges.of(request)
    if any(each.name == name and each.applies(guest, privs) for each in SECTIONS_OF[guest.type]):
        return redirect("machine-tab", vmid, name)
    return redirect("machine", vmid)
