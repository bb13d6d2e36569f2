"""The actions that start, stop and restart Ceph's daemons."""

from __future__ import annotations

from collections.abc import Iterable
from functools import partial
from typing import Any

from django.utils.translation import gettext_noop as _

from cluster.control.preview_requests import Consequence
from cluster.message import Message
from datacenter.api.ceph.operations import RESTART
from datacenter.ceph.state import ON_NODE, Row, State, read
from datacenter.sheets.actions import MODIFY_CLUSTER, Action, ApiCall, Dialog
from datacenter.sheets.fields import ADVANCED, Field

_TYPES = (
    ("all", _("All")),
    ("mon", _("Monitors")),
    ("mgr", _("Managers")),
    ("osd", _("OSDs")),
    ("mds", _("Metadata servers")),
)
ROLLING_RESTART = Action(
    "restart",
    _("Rolling restart"),
    ApiCall("POST", RESTART),
    (
        Field("service-type", _("Services"), "choice", choices=_TYPES),
        Field("only-outdated", _("Only services that run an outdated version"), "check"),
        Field("force", _("Start despite health warnings"), "check", layout=ADVANCED),
    ),
    guard=MODIFY_CLUSTER,
    dialog=Dialog(_("The services restart one at a time, each when it is safe to stop."), _("Restart")),
)


def node_field(names: Iterable[str]) -> Field:
    return Field("node", _("Node"), "choice", choices=tuple((each, each) for each in names), required=True)


def start_all(state: State) -> Action:
    """It also works without Ceph's quorum, when no daemon is listed."""
    return Action(
        "start",
        _("Start services"),
        ApiCall("POST", f"{ON_NODE}/start"),
        (node_field(state.online),),
        guard=MODIFY_CLUSTER,
        dialog=Dialog(_("Starts all stopped Ceph services of a node."), _("Start")),
    )


def controls(state: State) -> tuple[Action, ...]:
    """For rows with `node`, `service` (such as osd.3) and `is_up`."""

    def control(name: str, label: str, **more: Any) -> Action:
        call = ApiCall("POST", f"{ON_NODE}/{name}")
        return Action(name, label, call, keys=("node", "service"), guard=MODIFY_CLUSTER, **more)

    check = partial(_check_stop, state)
    return (
        control("start", _("Start"), immediate=True, applies=lambda row: not row["is_up"]),
        control("restart", _("Restart"), check=check),
        control("stop", _("Stop"), check=check, dangerous=True, applies=lambda row: row["is_up"]),
    )


async def check_deletion(state: State, kind: str, key: str, request: Any, params: Row) -> list[Consequence]:
    if params["node"] not in state.online:
        text = Message("{node} is offline. Start it, or retire it if it is permanently lost.", node=params["node"])
        return [Consequence(level="bad", text=text)]
    return await _check(request, state, "destroy", kind, params[key])


async def _check_stop(state: State, request: Any, params: Row) -> list[Consequence]:
    kind, _dot, name = params["service"].partition(".")
    return await _check(request, state, "stop", kind, name)


async def _check(request: Any, state: State, action: str, kind: str, name: str) -> list[Consequence]:
    if kind == "mgr":  # the API has no check for managers
        return []
    result = await read(request, state, "cmd-safety", action=action, service=kind, id=name)
    if "status" not in result:
        return []
    is_allowed = result.get("allowed", result["safe"])  # a node of release 0.4.0 reports only `safe`
    return [Consequence(level="warning" if is_allowed else "bad", text=result["status"])]
