"""The tables of nodes: how each is known to be dead and how long that takes, silent ones, and fence devices."""

from __future__ import annotations

import time
from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.api import internal_call
from datacenter.api.availability.ha import PATH
from datacenter.availability import fence_devices
from datacenter.availability.common import change, overview
from datacenter.cells import status_cell
from datacenter.sheets.actions import ApiCall, Button, Dialog, Guard, ShowResult
from datacenter.sheets.fields import Field
from datacenter.sheets.tables import Column, EmptyState, TableView

STATES = {
    "online": (_("Online"), "good"), "maintenance": (_("Maintenance mode"), "warning"), "fence": (_("Fencing"), "bad"),
    "unknown": (_("Offline"), "bad"), "gone": (_("Removed"), "plain"),
}  # fmt: skip
SWITCH_S, START_S, WIDTH = 2, 2, 300  # what a fence device and a start usually take; of the time line's drawing

ROOT_ONLY = Guard(lambda privs, row: privs.is_root, _("Requires root@pam."))


def _time_line(node: dict[str, Any], known_s: float) -> dict[str, Any]:
    """From the node's death until its guests run elsewhere."""
    told = {"template": "availability/_time_line.html", "holds_lease": node["holds_lease"]}
    if not node["holds_lease"] or not (node["has_fence_device"] or node["certain_s"]):
        return told
    certain_s = known_s + (SWITCH_S if node["has_fence_device"] else node["certain_s"])
    moments = {"known": known_s, "certain": certain_s, "runs": certain_s + START_S}
    widths = {f"{name}_width": round(WIDTH * at_s / moments["runs"]) for name, at_s in moments.items()}
    return told | {name: round(at_s) for name, at_s in moments.items()} | widths


async def _rows(request: Any) -> list[dict[str, Any]]:
    told = await overview(request)
    devices = {row["node"]: row for row in await internal_call.ask(request, "GET", f"{PATH}/fence-devices")}
    rows = []
    for node in told["nodes"]:
        words, level = STATES.get(node["state"], STATES["unknown"])
        reason = told["problem"] if node["node"] == told["quorum"]["node"] and node["holds_lease"] else ""
        state, device = status_cell(level, words, reason), devices.get(node["node"], {})
        rows.append({
            "name": node["node"], "state": state, "line": _time_line(node, told["known_s"]),
            "maintenance": node["maintenance"], "agent": "", **device,
            **fence_devices.field_values(device.get("options", "")),
        })  # fmt: skip
    return rows


async def _silent(request: Any) -> list[dict[str, Any]]:
    told = await overview(request)
    waiting = [each for each in told["services"] if each["crm_state"] in ("fence", "freeze")]
    return [
        {
            "name": node["node"], "since": node["fence"]["since_s"], "guests": ",".join(sids),
            "next": {
                "template": "availability/_silent.html", "trouble": node["fence"].get("trouble", ""),
                "at_s": int(time.time()) + node["left_s"] if node["certain_s"] and node["left_s"] else 0,
            },
        }
        for node in told["nodes"]
        if node["fence"] and (sids := [each["sid"] for each in waiting if each["node"] == node["node"]])
    ]  # fmt: skip


NODES = TableView(
    "nodes",
    _("Nodes"),
    (
        Column("name", _("Node"), "name"),
        Column("state", _("Status"), "template"),
        Column("line", _("Failover time"), "template"),
        Column("agent", _("Fence device")),
    ),
    _rows,
    EmptyState(),
    row_actions=(
        change(
            "empty",
            _("Enter maintenance mode"),
            ApiCall("POST", "/nodes/{name}/maintenance"),
            keys=("name",),
            dialog=Dialog(
                intro=_(
                    "HA guests migrate to other nodes and return when maintenance mode ends. The mode persists across"
                    " reboots."
                )
            ),
            applies=lambda row: not row["maintenance"],
        ),
        change(
            "fill",
            _("Exit maintenance mode"),
            ApiCall("DELETE", "/nodes/{name}/maintenance"),
            keys=("name",),
            applies=lambda row: row["maintenance"],
        ),
        change(
            "device",
            _("Fence device"),
            ApiCall("PUT", "/fence-devices/{name}", convert=fence_devices.parameters),
            fence_devices.FIELDS,
            keys=("name",),
            button=Button(prominent=True),
            dialog=Dialog(
                intro=_(
                    "If this node fails, another node uses this device to power it off. It is not powered on again"
                    " automatically."
                )
            ),
            guard=ROOT_ONLY,
        ),
        change(
            "try",
            _("Test fence device"),
            ApiCall("POST", "/fence-devices/{name}/status"),
            keys=("name",),
            dialog=Dialog(intro=_("Queries the node's power state without changing it.")),
            applies=lambda row: bool(row["agent"]),
            on_success=ShowResult("availability/_tried.html", "find .form-errors"),
        ),
        change(
            "forget",
            _("Remove fence device"),
            ApiCall("DELETE", "/fence-devices/{name}"),
            keys=("name",),
            applies=lambda row: bool(row["agent"]),
            dangerous=True,
            guard=ROOT_ONLY,
        ),
    ),
)
SILENT = TableView(
    "silent",
    _("Unresponsive nodes"),
    (
        Column("name", _("Node"), "name"),
        Column("since", _("Since"), "datetime"),
        Column("guests", _("Guests"), "tags"),
        Column("next", _("Failover"), "template"),
    ),
    _silent,
    EmptyState(),
    row_actions=(
        change(
            "off",
            _("Confirm node is powered off"),
            ApiCall("POST", "/nodes/{name}/is-off"),
            (Field("confirm", _("Enter the node name to confirm"), required=True),),
            keys=("name",),
            dangerous=True,
            dialog=Dialog(
                intro=_(
                    "Continue only if you have verified that the node is powered off. If it is still running, its"
                    " guests will run twice and corrupt their disks."
                )
            ),
        ),
    ),
)
