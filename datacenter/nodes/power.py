"""The dialogs that reboot, shut down and wake a node."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET

from cluster.errors import QuireError
from cluster.message import Message
from cluster.model import NodeState
from datacenter.api import internal_call
from datacenter.nodes import readings, tables
from datacenter.pages import fragment, load_snapshot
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


def has_ceph(node: NodeState) -> bool:
    """Only a node with Ceph daemons reports their memory."""
    return readings.of(node, "cephmem") is not None


def for_node(action: Action, node: NodeState) -> Action:
    may_force = has_ceph(node) and action in (REBOOT, SHUT_DOWN)
    return replace(action, fields=(*action.fields, FORCE)) if may_force else action


async def ceph_warning(request: Any, name: str) -> str:
    """The warning that entering maintenance mode would log. Empty for a user who may not reboot the node."""
    if (node := (await load_snapshot()).cluster.node(name)) is None or not has_ceph(node):
        return ""
    try:
        found = await internal_call.ask(request, "GET", "/nodes/{node}/power-plan", {"node": name, "command": "reboot"})
    except QuireError:
        return ""
    reason = found.get("ceph")
    return Message("Do not reboot or shut down the node yet. {reason}", reason=reason) if reason else ""


@require_GET
@page
async def plan(request: Any) -> HttpResponse:
    given = {name: request.GET.get(name, "") for name in ("node", "command")}
    try:
        found = await internal_call.ask(request, "GET", "/nodes/{node}/power-plan", given)
    except QuireError as error:
        return fragment(request, "nodes/_maintenance_plan.html", problem=error.message)
    return fragment(request, "nodes/_power_plan.html", plan=found)
