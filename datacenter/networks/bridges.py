"""The table of bridges on all nodes. A new bridge is confirmed from this page, which proves the node is reachable."""

from __future__ import annotations

from functools import partial
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.errors import InvalidInput
from datacenter.api.internal_call import ask_nodes
from datacenter.sheets.own import Own
from datacenter.sheets.sheet import Act, Choices, Column, Field, Sheet, Values
from datacenter.sheets.tab import Room

PATH, KEYS = "/nodes/{node}/bridges", ("node", "bridge")
WHY = _("Requires Sys.Modify on the node.")


async def _rows(request: Any) -> list[dict[str, Any]]:
    return [
        {
            **row,
            "until": row.get("until", ""),
            "kind": _("NAT bridge") if row.get("nat") else _("Linux bridge"),
            "status": {"template": "networks/_status.html", "until": row.get("until")},
        }
        for row in await ask_nodes(request, PATH)
    ]


async def _choices(request: Any) -> dict[str, Choices]:
    """Interfaces with a gateway come first: guests on them are reachable the same way as their node."""
    found = await ask_nodes(request, "/nodes/{node}/network")
    taken = {
        (one["node"], port) for one in found for key in ("bridge_ports", "slaves") for port in one.get(key, "").split()
    }
    ports = {
        f"{one['node']}/{one['iface']}": f"{one['node']}: {one['iface']} {one.get('cidr', '')}".strip()
        for one in sorted(found, key=lambda one: not one.get("gateway"))
        if one["type"] in ("eth", "bond", "vlan") and (one["node"], one["iface"]) not in taken
    }
    return {"ports": tuple(ports.items())}


def _parameters(values: dict[str, Any]) -> dict[str, Any]:
    node, _slash, port = values["port"].partition("/")
    if not port:
        raise InvalidInput("no interface", fields={"port": gettext("No node has an unused interface.")})
    return {**values, "node": node, "port": port}


def _may(own: Own, row: Values) -> bool:
    return own.holds("Sys.Modify", f"/nodes/{row['node']}") if row else own.somewhere("Sys.Modify", "/nodes")


_bridge_act = partial(Act, may=_may, why=WHY)
CREATE = _bridge_act(
    "add",
    _("Create bridge"),
    _("Create bridge"),
    "POST",
    PATH,
    fields=(
        Field(
            "bridge", _("Name"), value="vmbr0", hint=_("Use the same name on every node so that guests can migrate.")
        ),
        Field("port", _("Interface"), "choice", choices="ports"),
    ),
    lead=_("The interface's addresses move to the bridge. Confirm it within 60 seconds, or the change is reverted."),
    given=_parameters,
    icon="plus",
)
CONFIRM = _bridge_act(
    "keep",
    _("Confirm"),
    _("Confirm bridge"),
    "POST",
    f"{PATH}/{{bridge}}/confirm",
    keys=KEYS,
    lead=_("The bridge becomes permanent and is restored at every boot."),
    applies=lambda row: bool(row["until"]),
)
REMOVE = _bridge_act(
    "remove",
    _("Remove"),
    _("Remove bridge"),
    "DELETE",
    f"{PATH}/{{bridge}}",
    keys=KEYS,
    dangerous=True,
    lead=_("The bridge's addresses move back to its interface."),
    applies=lambda row: bool(row["own"]),
)
BRIDGES = Sheet(
    "bridges",
    _("Networks"),
    "network",
    columns=(
        Column("bridge", _("Name"), "name"),
        Column("node", _("Node"), "name"),
        Column("kind", _("Type"), "words"),
        Column("ports", _("Ports"), "tags"),
        Column("status", _("Status"), "drawn"),
    ),
    rows=_rows,
    empty=(_("No bridges"), _("Create a bridge to connect guests to your network. Without one, VMs use NAT.")),
    acts=(CREATE,),
    of_row=(CONFIRM, REMOVE),
    choices=_choices,
    sortable=True,
)
ROOM = Room("networks", _("Networks"), "networks-sheet", {BRIDGES.name: BRIDGES}, about="@machines")
