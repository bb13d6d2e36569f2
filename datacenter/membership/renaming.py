"""Rename a node or the cluster. The dialog shows the daemon's plan (`cluster/membership/rename/workflow.py`) while
typing."""

from __future__ import annotations

from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_http_methods

from cluster.control.membership_requests import Plan, Preview, Rename
from cluster.errors import InvalidInput
from datacenter import gateway
from datacenter.api.permission import ROOT
from datacenter.membership import dialogs
from datacenter.pages import fragment, needs
from datacenter.session.page import page
from datacenter.sheets.fields import Field, Values

PLAN_TIMEOUT_S = 35.0
NAME = Field("name", _("New name"), required=True)


@require_http_methods(["GET", "POST"])
@page
@needs(ROOT)
async def rename(request: Any, name: str = "") -> HttpResponse:
    """`name` is the node's current name, or empty for the cluster."""
    user = request.quire_user.username
    title = gettext("Rename {name}").format(name=name) if name else _("Rename cluster")
    action = dialogs.form("membership/_rename.html", title, _("Rename"), NAME)
    if request.method == "GET" and "name" not in request.GET:
        return await dialogs.show_form(request, action, node=name)
    if request.method == "GET":
        typed = request.GET["name"].strip()
        plan = await _preview(Rename(typed, name, user)) if typed else None
        return fragment(request, "membership/_preview.html", plan=plan)

    async def renaming(values: Values) -> Rename:
        wanted = Rename(values["name"], name, user)
        if obstacle := (await _plan(wanted)).obstacle:
            raise dialogs.invalid("name", obstacle)
        return wanted

    return await dialogs.start_task(request, action, renaming)


async def _preview(wanted: Rename) -> Preview:
    try:
        return await _plan(wanted)
    except InvalidInput as error:
        return Preview((), obstacle=next(iter(error.fields.values()), error.message))


async def _plan(wanted: Rename) -> Preview:
    return await gateway.call(Plan(wanted, wanted.user), timeout_s=PLAN_TIMEOUT_S)
