"""The dialogs that reboot, shut down and wake a node."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET

from cluster.errors import QuireError
from datacenter.api import internal_call
from datacenter.nodes import tables
from datacenter.pages import fragment
from datacenter.session.page import page
from datacenter.sheets.sheet import Act, Field

REBOOT = Act(
    "reboot",
    _("Reboot"),
    _("Reboot"),
    "POST",
    "/nodes/{node}/status",
    (Field("command", "", "hidden", value="reboot"),),
    plan="power-plan",
    icon="reboot",
    dangerous=True,
    may=tables.holds("Sys.PowerMgmt"),
    why=_("Requires Sys.PowerMgmt on this node."),
)
SHUT_DOWN = replace(
    REBOOT,
    name="shutdown",
    label=_("Shut down"),
    title=_("Shut down"),
    fields=(Field("command", "", "hidden", value="shutdown"),),
    icon="power",
)
WAKE = Act(
    "wake",
    "Wake-on-LAN",
    "Wake-on-LAN",
    "POST",
    "/nodes/{node}/wakeonlan",
    lead=_("Sends a packet to the MAC address in the node's options."),
    submit=_("Send"),
    icon="power",
    may=REBOOT.may,
    why=REBOOT.why,
)


@require_GET
@page
async def plan(request: Any) -> HttpResponse:
    given = {name: request.GET.get(name, "") for name in ("node", "command")}
    try:
        found = await internal_call.ask(request, "GET", "/nodes/{node}/power-plan", given)
    except QuireError as error:
        return fragment(request, "nodes/_maintenance_plan.html", problem=error.message)
    return fragment(request, "nodes/_power_plan.html", plan=found)
