"""Reads the SDN objects for the tables, and describes the dialogs that change, apply and revert them."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Any

from django.utils.translation import gettext_noop as _

from cluster.control.vnet_requests import ZoneStatuses
from datacenter import gateway
from datacenter.api.internal_call import ask
from datacenter.api.network.sdn import SDN
from datacenter.networks import labels
from datacenter.sheets.actions import Action, ApiCall, Dialog, Guard
from datacenter.sheets.fields import Field, Values
from datacenter.sheets.privileges import Privileges

ALLOCATE, ZONES = "SDN.Allocate", "/sdn/zones"
DIGEST = Field("digest", "", "hidden", optional=True)


async def objects(request: Any, kind: str) -> list[dict[str, Any]]:
    """With their pending values, and with `state` if they have any."""
    found = []
    for row in await ask(request, "GET", f"{SDN}/{kind}", {"pending": "1"}):
        pending = row.pop("pending", {})
        removed = {key for key, value in pending.items() if value == "deleted" and row["state"] == "changed"}
        found.append({"state": ""} | {key: value for key, value in (row | pending).items() if key not in removed})
    return found


async def configured(request: Any, kind: str) -> list[dict[str, Any]]:
    """As they will be after the next apply."""
    return list(await ask(request, "GET", f"{SDN}/{kind}"))


async def applied(request: Any, kind: str) -> list[dict[str, Any]]:
    return list(await ask(request, "GET", f"{SDN}/{kind}", {"running": "1"}))


async def states(request: Any) -> list[dict[str, Any]]:
    """The state of each VNet on each node. The API's paths would take a call for every node and zone."""
    zones = await gateway.call(ZoneStatuses(request.quire_user.username))
    return [{**vnet, "node": zone["node"], "zone": zone["zone"]} for zone in zones for vnet in zone["vnets"]]


def name_cell(name: object, row: Values, note: str = "") -> dict[str, Any]:
    pending = labels.PENDING.get(row.get("state", ""))
    return {"template": "networks/_name_cell.html", "name": name, "pending": pending, "note": note}


def may(privs: Privileges, row: Values) -> bool:
    if not row:
        return privs.holds_within(ALLOCATE, ZONES)
    return privs.holds(ALLOCATE, "/".join([ZONES, *(row[key] for key in ("zone", "vnet") if row.get(key))]))


def may_apply(privs: Privileges, _row: Values) -> bool:
    return privs.holds(ALLOCATE, "/sdn")


def action(name: str, label: str, call: ApiCall, fields: Sequence[Field] = (), **more: Any) -> Action:
    """The path of `call` is relative to /cluster/sdn. An update deletes the settings that were left empty."""
    defaults: dict[str, Any] = {
        "guard": GUARD,
        "dangerous": call.method == "DELETE",
        "applies": lambda row: row.get("state") != "deleted",
    }
    call = replace(call, convert=call.convert or {"POST": without_empty, "PUT": with_deletions}.get(call.method))
    return Action(name, label, call.below(SDN), tuple(fields), **defaults | more)


def without_empty(values: Values) -> dict[str, Any]:
    return {key: value for key, value in values.items() if value not in ("", [])}


def with_deletions(values: Values) -> dict[str, Any]:
    """A switch that is off is deleted too, so that saving a dialog unchanged leaves nothing pending."""
    switches = ("vlanaware", "isolate-ports", "snat")
    kept = {key: value for key, value in without_empty(values).items() if key not in switches or value != "0"}
    return kept | {"delete": ",".join(key for key in values if key not in kept)}


def with_choices(action: Action, **choices: Iterable[tuple[str, str]]) -> Action:
    fields = (
        replace(each, choices=tuple(choices[each.name])) if each.name in choices else each for each in action.fields
    )
    return replace(action, fields=tuple(fields))


APPLY_GUARD = Guard(may_apply, _("Requires SDN.Allocate on /sdn."))
GUARD = Guard(may, _("Requires SDN.Allocate on the zone or VNet."))
APPLY = Action(
    "apply-sdn",
    _("Apply"),
    ApiCall("PUT", SDN),
    title=_("Apply pending changes"),
    dialog=Dialog(intro=_("The pending changes to zones, VNets, subnets and port forwards take effect on all nodes.")),
    guard=APPLY_GUARD,
)
REVERT = Action(
    "revert-sdn",
    _("Revert"),
    ApiCall("POST", f"{SDN}/rollback"),
    title=_("Revert pending changes"),
    dialog=Dialog(intro=_("The pending changes are discarded. The running configuration does not change.")),
    dangerous=True,
    guard=APPLY_GUARD,
)
