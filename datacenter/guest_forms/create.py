"""The dialogs Create VM and Create Container, which open from any page."""

from __future__ import annotations

from typing import Any

from django.http import HttpResponse
from django.views.decorators.http import require_http_methods

from datacenter.machines.container_making import CREATE_CONTAINER
from datacenter.machines.making import CREATE, choices
from datacenter.session.page import page
from datacenter.sheets import views
from datacenter.sheets.own import Own
from datacenter.sheets.sheet import Act


def may_create(own: Own) -> bool:
    return own.somewhere("VM.Allocate", "/vms")


@require_http_methods(["GET", "POST"])
@page
async def vm(request: Any) -> HttpResponse:
    return await _dialog(request, CREATE)


@require_http_methods(["GET", "POST"])
@page
async def container(request: Any) -> HttpResponse:
    return await _dialog(request, CREATE_CONTAINER)


async def _dialog(request: Any, act: Act) -> HttpResponse:
    """`?node=NAME` preselects a node."""
    values = {"node": request.GET["node"]} if "node" in request.GET else {}
    return await views.standalone(request, act, choices, values)
