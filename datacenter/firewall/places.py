"""Which firewall a page is about, and how its dialogs change it: always on trial."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from cluster.control.firewall_requests import FirewallConfig, ReadFirewall
from cluster.message import joined
from datacenter import gateway
from datacenter.sheets.own import Own
from datacenter.sheets.sheet import Act, Field, Values

TRIAL_S = 60
CLUSTER, NODE, GUEST = "/cluster/firewall", "/nodes/{node}/firewall", "/nodes/{node}/qemu/{vmid}/firewall"
WHY = _("Requires Sys.Modify, or VM.Config.Network for a guest.")
COMMENT = Field("comment", _("Comment"))
_DIGEST = Field("digest", "", "hidden", optional=True)
_CAUTION = (
    Field("trial", _("Confirmation timeout (seconds)"), "number", value=TRIAL_S, advanced=True),
    Field("anyway", _("Apply even if it blocks my connection"), "check", advanced=True),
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


def may(own: Own, row: Values) -> bool:
    return own.holds("VM.Config.Network" if place_of(row).startswith("/vms/") else "Sys.Modify", place_of(row))


def change(
    name: str,
    label: str,
    title: str,
    call: str,
    fields: tuple[Field, ...] = (),
    keys: tuple[str, ...] = (),
    **more: Any,
) -> Act:
    """`call` is the method and the path."""
    method, path = call.split()
    caution = _CAUTION[: 1 if path.startswith(GUEST) else 2]
    return Act(
        name, label, title, method, path, (*fields, _DIGEST, *caution), keys, dangerous=method == "DELETE", may=may,
        why=WHY, **more,
    )  # fmt: skip


def problem(row: Values) -> str:
    return joined(row.get("errors", {}).values(), "; ")
