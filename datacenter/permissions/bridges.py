"""Permissions → Bridge access: whether host bridges need SDN.Use. Also suggests the ACL paths of networks."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.errors import Forbidden
from datacenter.api import internal_call
from datacenter.api.network.sdn_access import PATH
from datacenter.sheets.actions import Action, ApiCall, Dialog, Guard
from datacenter.sheets.fields import Field, Values
from datacenter.sheets.tables import Column, EmptyState, TableView

ZONES, HOST_BRIDGES = "/sdn/zones", "/sdn/zones/localnetwork"
AFFECTED_SHOWN = 20
_WHY = _("Requires Permissions.Modify on /sdn/zones/localnetwork.")
GUARD = Guard(lambda privs, row: privs.holds("Permissions.Modify", HOST_BRIDGES), _WHY)
_RESTRICTED = _("Users with SDN.Use")


async def acl_paths(request: Any) -> list[str]:
    """Those of the zones, VNets and host bridges that the user may see."""
    zones = await internal_call.ask(request, "GET", "/cluster/sdn/zones")
    vnets = await internal_call.ask(request, "GET", "/cluster/sdn/vnets")
    bridges = await internal_call.ask_nodes(request, "/nodes/{node}/network", {"type": "any_local_bridge"})
    return sorted(
        {
            ZONES,
            HOST_BRIDGES,
            *(f"{ZONES}/{each['zone']}" for each in zones),
            *(f"{ZONES}/{each['zone']}/{each['vnet']}" for each in vnets if "zone" in each),
            *(f"{HOST_BRIDGES}/{each['iface']}" for each in bridges),
        }
    )


async def _rows(request: Any) -> list[dict[str, Any]]:
    try:
        is_restricted = (await internal_call.ask(request, "GET", PATH))["restrict"]
    except Forbidden:
        return []
    who = _RESTRICTED if is_restricted else _("Everyone who may configure a guest's NICs")
    return [
        {"networks": _("Host bridges"), "path": f"{HOST_BRIDGES}/BRIDGE/TAG", "who": who, "open": not is_restricted},
        {"networks": _("VNets"), "path": f"{ZONES}/ZONE/VNET/TAG", "who": _RESTRICTED, "open": None},
    ]


async def _with_affected(request: Any, action: Action, _row: Values) -> Action:
    names = (await internal_call.ask(request, "GET", PATH))["affected"]
    if not names:
        return action
    hint = gettext("Grants PVESDNUser on the host bridges to {names}. You can remove these permissions later.")
    shown = ", ".join(names[:AFFECTED_SHOWN]) + (", …" if len(names) > AFFECTED_SHOWN else "")
    keep = Field("keep-access", _("Keep existing access"), "check", hint.format(names=shown), value=True)
    return replace(action, fields=(keep,))


ACCESS = TableView(
    "bridges",
    _("Bridge access"),
    (Column("networks", _("Networks"), "label"), Column("who", _("Usable by"), "label"), Column("path", _("Path"))),
    _rows,
    EmptyState("lock", _("Bridge access"), _("Requires Sys.Audit on /access.")),
    row_actions=(
        Action(
            "restrict",
            _("Restrict"),
            ApiCall("PUT", PATH, fixed={"restrict": "1"}),
            title=_("Restrict host bridges"),
            dialog=Dialog(
                intro=_("Attaching a NIC to a host bridge will require SDN.Use. Existing NICs keep working.")
            ),
            applies=lambda row: row["open"] is True,
            guard=GUARD,
            prepare=_with_affected,
        ),
        Action(
            "unrestrict",
            _("Remove restriction"),
            ApiCall("PUT", PATH, fixed={"restrict": "0"}),
            dialog=Dialog(intro=_("Everyone who may configure a guest's NICs will be able to use every host bridge.")),
            applies=lambda row: row["open"] is False,
            guard=GUARD,
        ),
    ),
)
