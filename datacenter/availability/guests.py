"""The tables of protected guests: how they stand, whether each really is protected, and the lamp above them."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from django.utils.translation import gettext_noop as _

from cluster.control.preview_requests import Consequence, PreviewHaState
from cluster.events.task_text import guest_label
from datacenter import gateway
from datacenter.api import internal_call
from datacenter.api.availability.ha import PATH
from datacenter.availability.common import change, notes, overview
from datacenter.cells import guest_cell, status_cell
from datacenter.ceph import tips
from datacenter.firewall.places import guest_of
from datacenter.guest_forms.config import PREVIEW_S
from datacenter.sheets.actions import Action, ApiCall, Button, Dialog
from datacenter.sheets.fields import ADVANCED, ADVANCED_INLINE, Field, Select, Values
from datacenter.sheets.tables import TILES, Column, EmptyState, Notes, TableView

# Proxmox VE's word: ours, and its level.
STATES = {
    "started": (_("Running"), "good"), "starting": (_("Starting"), "running"), "stopping": (_("Stopping"), "running"),
    "stopped": (_("Stopped"), "plain"), "disabled": (_("Disabled"), "plain"), "queued": (_("Queued"), "running"),
    "ignored": (_("Ignored"), "plain"), "not found": (_("Guest not found"), "warning"),
    "freeze": (_("Frozen"), "warning"), "fence": (_("Waiting for fencing"), "bad"),
    "recovery": (_("No eligible node"), "bad"), "error": (_("Error"), "bad"),
    **dict.fromkeys(("migrate", "relocate", "request_start_balance"), (_("Migrating"), "running")),
}  # fmt: skip
NAMED_MAX = 5  # guests that the status lists by name
ARMED = {"": _("Armed"), "disarming": _("Disarming"), "disarmed": _("Disarmed")}
WANTED = (
    ("started", _("Running")),
    ("stopped", _("Stopped (with failover)")),
    ("disabled", _("Disabled (stopped, no failover)")),
    ("ignored", _("Ignored")),
)
SETTINGS = (
    Field("state", _("Requested state"), "choice", choices=WANTED, value="started"),
    Field(
        "after",
        _("Start after"),
        placeholder=_("none"),
        hint=_("Guest IDs, each with an optional TCP port to wait for. Example: 101:5432, 102"),
    ),
    Field("comment", _("Comment")),
    Field("max_restart", _("Max. restarts"), "number", value=1, layout=ADVANCED_INLINE),
    Field("max_relocate", _("Max. relocations"), "number", value=1, layout=ADVANCED_INLINE),
    Field("failback", _("Fail back to preferred node"), "check", value=1, layout=ADVANCED),
)


async def _rows(request: Any) -> list[dict[str, Any]]:
    settings = {row["sid"]: row for row in await internal_call.ask(request, "GET", f"{PATH}/resources")}
    rows, only = [], guest_of(request).get("vmid")
    for told in (await overview(request))["services"]:
        vmid, (words, level) = int(told["sid"][3:]), STATES.get(told["state"], (_("Queued"), "running"))
        if only in (None, vmid) and told["sid"] in settings:
            drawn = {
                "guest": guest_cell(
                    vmid, told["name"], "availability", "lxc" if told["sid"].startswith("ct:") else "qemu"
                ),
                "standing": {"template": "availability/_state.html", "words": words, "level": level, **told},
                "fate": {"template": "availability/_fate.html", **(told["fate"] or {})},
                "wanted": dict(WANTED).get(settings[told["sid"]]["state"], ""),
            }
            rows.append(
                settings[told["sid"]]
                | drawn
                | {"node": told["node"], "now": told["state"], "label": f"{vmid} {told['name']}"}
            )
    return sorted(rows, key=lambda row: row["guest"]["vmid"])


async def _lamps(request: Any) -> list[dict[str, Any]]:
    told = await overview(request)
    disarm = told["status"].get("disarm", {}).get("state", "disarming") if "disarm" in told["status"] else ""
    fates = [
        each["fate"] | {"name": each["name"]} for each in told["services"] if each["fate"] and each["fate"]["starts"]
    ]
    exposed = [each for each in fates if not each["target"]]
    if not fates and not disarm:
        return []
    armed = status_cell("warning" if disarm else "good", ARMED[disarm])
    lamp = {
        "template": "availability/_lamp.html",
        "has_guests": bool(fates),
        "count": len(exposed),
        "guests": [guest_label(int(each["sid"][3:]), each["name"]) for each in exposed[:NAMED_MAX]],
        "more": len(exposed[NAMED_MAX:]),
    }
    return [{"armed": armed, "lamp": lamp, "master": told["status"].get("master_node", ""), "disarm": disarm}]


async def _for_arming(request: Any, _row: Values) -> Values:
    return {"is_copy": (await overview(request))["status"].get("is_copy", False)}


async def _own_row(request: Any) -> list[dict[str, Any]]:
    """One also for a guest that is not protected."""
    alone = status_cell("plain", _("HA not enabled"))
    blank = {"sid": str(guest_of(request)["vmid"]), "standing": alone, "fate": {"template": "availability/_fate.html"}}
    return await _rows(request) or [blank]


async def _as_it_is(request: Any, _row: Values) -> Values:
    """A guest that is off stays off."""
    every = await internal_call.ask(request, "GET", "/cluster/resources", {"type": "vm"})
    vmid = guest_of(request)["vmid"]
    guest: Values = next((each for each in every if each["vmid"] == vmid), {})
    state = "stopped" if guest.get("status") == "stopped" else "started"
    return {"state": state, "label": guest_label(vmid, guest.get("name", ""))}


async def _check(request: Any, values: dict[str, Any]) -> list[Consequence]:
    return await gateway.call(PreviewHaState(values["sid"], values["state"], request.quire_user.username), PREVIEW_S)


async def _with_guests(request: Any, action: Action, _keys: Values) -> Action:
    """Selecting a guest presets its current state, so that enabling HA neither starts nor stops it."""
    every = await internal_call.ask(request, "GET", "/cluster/resources", {"type": "vm"})
    free = {str(each["vmid"]): each for each in every if "hastate" not in each and not each.get("template")}
    presets = {sid: {"state": "stopped" if each["status"] == "stopped" else "started"} for sid, each in free.items()}
    choices = tuple((sid, f"{sid} {each['name']}") for sid, each in free.items())
    guest = Field("sid", _("Guest"), "choice", choices=choices, select=Select(presets=presets))
    state = replace(SETTINGS[0], value=next((each["state"] for each in presets.values()), "started"))
    return replace(action, fields=(guest, state, *SETTINGS[1:]))


ADD = change(
    "add",
    _("Add guest"),
    ApiCall("POST", "/resources"),
    SETTINGS,
    title=_("Enable HA"),
    dialog=Dialog(submit=_("Enable HA")),
    button=Button("plus"),
    check=_check,
)
OF_ROW = (
    change(
        "retry",
        _("Retry"),
        ApiCall("POST", "/resources/{sid}/retry"),
        keys=("sid",),
        dialog=Dialog(intro=_("Clears the error and starts the guest on its current node.")),
        applies=lambda row: row.get("now") == "error",
        immediate=True,
    ),
    change(
        "edit",
        _("Edit"),
        ApiCall("PUT", "/resources/{sid}"),
        SETTINGS,
        title=_("Edit HA settings"),
        check=_check,
        keys=("sid",),
        applies=lambda row: "now" in row,
    ),
    change(
        "remove",
        _("Disable HA"),
        ApiCall("DELETE", "/resources/{sid}"),
        keys=("sid",),
        dangerous=True,
        dialog=Dialog(intro=_("The guest keeps its current state and no longer fails over.")),
        applies=lambda row: "now" in row,
    ),
)
_COLUMNS = (Column("standing", _("Status"), "template"), Column("fate", _("On node failure"), "template"))
GUESTS = TableView(
    "guests", _("Guests"),
    (Column("guest", _("Guest"), "template"), Column("node", _("Node"), "name"), *_COLUMNS,
     Column("comment", _("Comment"))),
    _rows, EmptyState("shield", _("No HA guests"), _("Add a guest to restart it on another node when its node fails.")),
    actions=(replace(ADD, prepare=_with_guests),), row_actions=OF_ROW,
    notes=Notes(notes, _("Some settings are ignored:")),
    tip=tips.AVAILABILITY,
)  # fmt: skip
OF_GUEST = TableView(
    "availability",
    _("High Availability"),
    (_COLUMNS[0], Column("wanted", _("Requested state"), "label"), _COLUMNS[1]),
    _own_row,
    EmptyState(),
    template=TILES,
    row_actions=(
        replace(
            ADD,
            label=_("Enable HA"),
            keys=("sid",),
            dialog=replace(ADD.dialog, load=_as_it_is),
            applies=lambda row: "now" not in row,
        ),
        *OF_ROW,
    ),
)
LAMPS = TableView(
    "lamps",
    _("Status"),
    (
        Column("armed", _("Fencing"), "template"),
        Column("lamp", _("Failover capacity"), "template"),
        Column("master", _("HA master"), "name"),
    ),
    _lamps,
    EmptyState(),
    template=TILES,
    row_actions=(
        change(
            "disarm",
            _("Disarm HA"),
            ApiCall("POST", "/status/disarm-ha", fixed={"resource-mode": "freeze"}),
            applies=lambda row: not row["disarm"],
            dangerous=True,
            dialog=Dialog(
                intro=_("Suspends fencing and failover, for example during network maintenance. Guests keep running.")
            ),
        ),
        change(
            "arm",
            _("Arm HA"),
            ApiCall("POST", "/status/arm-ha"),
            applies=lambda row: bool(row["disarm"]),
            dialog=Dialog(
                intro=_("Resumes fencing and failover."), load=_for_arming, template="availability/_arm.html"
            ),
        ),
    ),
)
