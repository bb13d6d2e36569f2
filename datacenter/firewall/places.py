"""Which firewall a page is about, and how its dialogs change it: pending confirmation, if it filters traffic."""

from __future__ import annotations

from functools import partial
from typing import Any

from django.urls import reverse
from django.utils.translation import gettext_noop as _

from cluster.control.firewall_requests import FirewallConfig, ReadFirewall
from cluster.message import joined
from datacenter import gateway
from datacenter.api import internal_call
from datacenter.machines import listed
from datacenter.sheets.actions import Action, ApiCall, Guard
from datacenter.sheets.fields import ADVANCED, Field, Values
from datacenter.sheets.privileges import Privileges

TRIAL_S = 60
CLUSTER, NODE, GUEST = "/cluster/firewall", "/nodes/{node}/firewall", "/nodes/{node}/qemu/{vmid}/firewall"
TRIALS_PATH = f"{CLUSTER}/trials"
COMMENT = Field("comment", _("Comment"))
_DIGEST = Field("digest", "", "hidden", optional=True)
_CAUTION = (
    Field(
        "trial",
        _("Confirmation timeout (seconds)"),
        "number",
        _("A firewall that filters nothing needs no confirmation."),
        value=TRIAL_S,
        layout=ADVANCED,
    ),
    Field("anyway", _("Apply even if it blocks my connection"), "check", layout=ADVANCED),
)


def guest_of(request: Any) -> dict[str, int]:
    return {name: int(value) for name, value in request.resolver_match.kwargs.items() if name == "vmid"}


def scope_of(request: Any) -> dict[str, Any]:
    """The page's guest or node; nothing on the Datacenter page."""
    match = request.resolver_match
    return {"node": match.kwargs["name"]} if match.route.startswith("nodes/") else guest_of(request)


def table_url(request: Any, name: str) -> str:
    scope = scope_of(request)
    view = "machine-tab" if "vmid" in scope else "node-tab" if scope else "firewall-sheet"
    return reverse(view, args=[*scope.values(), name])


def level_of(place: str) -> str:
    return "cluster" if place == "/" else "guest" if place.startswith("/vms/") else "node"


def place_of(row: Values) -> str:
    return str(
        row.get("place")
        or (f"/vms/{row['vmid']}" if "vmid" in row else f"/nodes/{row['node']}" if "node" in row else "/")
    )


async def read(request: Any, place: str = "") -> FirewallConfig:
    return await gateway.call(ReadFirewall(place or place_of(scope_of(request)), request.quire_user.username))


def may(privs: Privileges, row: Values) -> bool:
    return privs.holds("VM.Config.Network" if place_of(row).startswith("/vms/") else "Sys.Modify", place_of(row))


GUARD = Guard(may, _("Requires Sys.Modify, or VM.Config.Network for a guest."))


def change(
    name: str,
    label: str,
    call: ApiCall,
    fields: tuple[Field, ...] = (),
    keys: tuple[str, ...] = (),
    **more: Any,
) -> Action:
    caution = _CAUTION[: 1 if call.path.startswith(GUEST) else 2]
    return Action(
        name, label, call, (*fields, _DIGEST, *caution), keys, dangerous=call.method == "DELETE",
        guard=GUARD, run=partial(_submit, call), **more,
    )  # fmt: skip


def instant_change(name: str, label: str, call: ApiCall, keys: tuple[str, ...]) -> Action:
    """Submitted by a control in a cell. The digest keeps an outdated position from changing another rule."""
    return Action(
        name, label, call, keys=(*keys, "digest"), applies=lambda row: False, immediate=True, run=partial(_submit, call)
    )


async def _submit(call: ApiCall, request: Any, params: dict[str, Any]) -> None:
    path = call.path
    if "vmid" in params:
        machine, _figures = await listed.machine(request, params["vmid"])
        path = path.replace("qemu", machine["type"])
    trial_s = params.pop("trial", TRIAL_S)
    enables = call.path.endswith("/options") and params.get("enable") == "1"
    if await _needs_confirmation(request, place_of(params), enables=enables):
        params["trial"] = trial_s
    await internal_call.ask(request, call.method, path, params)


async def _needs_confirmation(request: Any, place: str, *, enables: bool) -> bool:
    disabled = set[str]((await read(request, place))["disabled"])
    pending = {each["place"] for each in await internal_call.ask(request, "GET", TRIALS_PATH)}
    if enables:
        disabled.discard(level_of(place))
    if "/" in pending:  # its revert may enable the datacenter firewall again
        disabled.discard("cluster")
    return place in pending or not disabled


def problem(row: Values) -> str:
    return joined(row.get("errors", {}).values(), "; ")
