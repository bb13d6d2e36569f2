"""The table of SDN zones, and its dialogs."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from datacenter.api.internal_call import ask, ask_nodes
from datacenter.networks import labels, sdn
from datacenter.sheets.actions import Action, ApiCall, Button, Guard
from datacenter.sheets.fields import ADVANCED, INLINE, Choices, Field, Values
from datacenter.sheets.tables import Column, EmptyState, TableView

NAME_HINT = _("2 to 8 letters and digits.")
DHCP_SERVER = "dnsmasq"
_SETTINGS = (
    Field("bridge", _("Bridge"), "choice", choices="bridges", required=True, when=("type", "vlan")),
    Field("dhcp", "DHCP", "check", value=True, when=("type", "simple")),
    Field("nodes", _("Nodes"), "multiple", _("Select none to use all nodes."), choices="node_names"),
    Field("mtu", "MTU", "number", placeholder=_("auto"), layout=ADVANCED),
    Field("peers", _("Peer addresses"), placeholder=_("The nodes' addresses"), when=("type", "vxlan"), layout=ADVANCED),
    Field("vxlan-port", _("UDP port"), "number", placeholder="4789", when=("type", "vxlan"), layout=ADVANCED),
)


async def bridges(request: Any) -> Choices:
    """The host bridges that can carry a VLAN to other nodes come first."""
    rows = [row for row in await ask_nodes(request, "/nodes/{node}/network", {"type": "bridge"}) if not row.get("nat")]
    rows.sort(key=lambda row: (not row.get("bridge_ports"), row["iface"]))
    return tuple({row["iface"]: row["iface"] for row in rows}.items())


async def _choices(request: Any) -> dict[str, Choices]:
    rows = await ask(request, "GET", "/cluster/resources", {"type": "node"})
    nodes = sorted(each["node"] for each in rows if "witness" not in each)
    return {"bridges": await bridges(request), "node_names": tuple((each, each) for each in nodes)}


async def _prepare_edit(request: Any, action: Action, keys: Values) -> Action:
    """The current bridge and nodes are offered even if the user cannot list them, so that saving keeps them."""
    zone, offered = await ask(request, "GET", action.call.path, keys), await _choices(request)
    sources = {"bridge": offered["bridges"], "nodes": offered["node_names"]}
    choices = {
        key: (dict(found) | {each: each for each in zone.get(key, "").split(",") if each}).items()
        for key, found in sources.items()
    }
    fields = tuple(replace(each, value=zone.get(each.name, "")) for each in action.fields)
    return sdn.with_choices(
        replace(action, title=gettext("Edit {name}").format(name=keys["zone"]), fields=fields), **choices
    )


async def _rows(request: Any) -> list[dict[str, Any]]:
    return [
        {
            **row,
            "name": sdn.name_cell(row["zone"], row),
            "kind": labels.ZONE_TYPES.get(row["type"], row["type"]),
            "members": row.get("nodes", "").replace(",", ", ") or gettext("All"),
        }
        for row in await sdn.objects(request, "zones")
    ]


def _parameters(values: dict[str, Any]) -> dict[str, Any]:
    return values | ({"dhcp": DHCP_SERVER if values["dhcp"] == "1" else ""} if "dhcp" in values else {})


ZONES = TableView(
    "zones",
    _("Zones"),
    (
        Column("name", _("Name"), "template"),
        Column("kind", _("Type")),
        Column("bridge", _("Bridge")),
        Column("members", _("Nodes")),
        Column("mtu", "MTU"),
    ),
    _rows,
    EmptyState(
        "network",
        _("No zones"),
        _("A zone holds the settings that its VNets share. Creating a network adds one automatically."),
    ),
    actions=(
        sdn.action(
            "add",
            _("Create zone"),
            ApiCall("POST", "/zones", convert=lambda values: sdn.without_empty(_parameters(values))),
            (
                Field("zone", _("Name"), hint=NAME_HINT, required=True, layout=INLINE),
                Field("type", _("Type"), "choice", choices=tuple(labels.ZONE_TYPES.items()), layout=INLINE),
                *_SETTINGS,
            ),
            button=Button("plus"),
            guard=Guard(
                lambda privs, _row: privs.holds(sdn.ALLOCATE, sdn.ZONES), _("Requires SDN.Allocate on /sdn/zones.")
            ),
        ),
    ),
    row_actions=(
        sdn.action(
            "edit",
            _("Edit"),
            ApiCall("PUT", "/zones/{zone}", convert=lambda values: sdn.with_deletions(_parameters(values))),
            (Field("type", "", "hidden"), *_SETTINGS, sdn.DIGEST),
            title=_("Edit {name}"),
            keys=("zone",),
            prepare=_prepare_edit,
        ),
        sdn.action("delete", _("Delete"), ApiCall("DELETE", "/zones/{zone}"), title=_("Delete zone"), keys=("zone",)),
    ),
    choices=_choices,
)
