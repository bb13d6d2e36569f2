"""The dialogs that reboot, shut down and wake a node."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET

from cluster.errors import QuireError
from cluster.model import NodeState
from datacenter.api import internal_call
from datacenter.nodes import readings, tables
from datacenter.pages import fragment
from datacenter.session.page import page
from datacenter.sheets.actions import Action, ApiCall, Button, Dialog, Guard
from datacenter.sheets.fields import Field

REBOOT = Action(
    "reboot",
    _("Reboot"),
    ApiCall("POST", "/nodes/{node}/status"),
    (Field("command", "", "hidden", value="reboot"),),
    dialog=Dialog(preview="power-plan"),
    button=Button("reboot"),
    dangerous=True,
    guard=Guard(tables.holds("Sys.PowerMgmt"), _("Requires Sys.PowerMgmt on this node.")),
)
SHUT_DOWN = replace(
    REBOOT,
    name="shutdown",
    label=_("Shut down"),
    title=_("Shut down"),
    fields=(Field("command", "", "hidden", value="shutdown"),),
    button=Button("power"),
)
WAKE = Action(
    "wake",
    "Wake-on-LAN",
    ApiCall("POST", "/nodes/{node}/wakeonlan"),
    dialog=Dialog(intro=_("Sends a packet to the MAC address in the node's options."), submit=_("Send")),
    button=Button("power"),
    guard=REBOOT.guard,
)
FORCE = Field("force", _("Continue even if Ceph cannot spare the node"), "check")


def for_node(action: Action, node: NodeState) -> Action:
    """Only a node with Ceph daemons reports their memory."""
    has_ceph = readings.of(node, "cephmem") is not None
    return replace(action, fields=(*action.fields, FORCE)) if has_ceph and action in (REBOOT, SHUT_DOWN) else action


@require_GET
@page
async def plan(request: Any) -> HttpResponse:
    given = {name: request.GET.get(name, "") for name in ("node", "command")}
    try:
        found = await internal_call.ask(request, "GET", "/nodes/{node}/power-plan", given)
    except QuireError as error:
        return fragment(request, "nodes/_maintenance_plan.html", problem=error.message)
    return fragment(request, "nodes/_power_plan.html", plan=found)
