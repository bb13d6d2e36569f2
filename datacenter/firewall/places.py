"""Which firewall a page is about, and how its dialogs change it: always on trial."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from cluster.control.firewall_requests import FirewallConfig, ReadFirewall
from cluster.message import joined
from datacenter import gateway
from datacenter.sheets.actions import Action, ApiCall, Guard
from datacenter.sheets.fields import ADVANCED, Field, Values
from datacenter.sheets.privileges import Privileges

TRIAL_S = 60
CLUSTER, NODE, GUEST = "/cluster/firewall", "/nodes/{node}/firewall", "/nodes/{node}/qemu/{vmid}/firewall"
COMMENT = Field("comment", _("Comment"))
_DIGEST = Field("digest", "", "hidden", optional=True)
_CAUTION = (
    Field("trial", _("Confirmation timeout (seconds)"), "number", value=TRIAL_S, layout=ADVANCED),
    Field("anyway", _("Apply even if it blocks my connection"), "check", layout=ADVANCED),
)


def guest_of(request: Any) -> dict[str, int]:
    """What each row has of it; nothing on the data center's pages."""
    return {name: int(value) for name, value in request.resolver_match.kwargs.items() if name == "vmid"}


def place_of(row: Values) -> str:
    return str(
        row.get("place")
        or (f"/vms/{row['vmid']}" if "vmid" in row else f"/nodes/{row['node']}" if "node" in row else "/")
    )


async def read(request: Any, place: str = "") -> FirewallConfig:
    return await gateway.call(ReadFirewall(place or place_of(guest_of(request)), request.quire_user.username))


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
        guard=GUARD, **more,
    )  # fmt: skip


def problem(row: Values) -> str:
    return joined(row.get("errors", {}).values(), "; ")
