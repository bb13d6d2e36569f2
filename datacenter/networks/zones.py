"""The table of SDN zones, and its dialogs."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from datacenter.api.internal_call import ask, ask_nodes
from datacenter.networks import labels, sdn
from datacenter.sheets.sheet import Act, Choices, Column, Field, Sheet, Values

NAME_HINT = _("2 to 8 letters and digits.")
DHCP_SERVER = "dnsmasq"
_SETTINGS = (
    Field("bridge", _("Bridge"), "choice", choices="bridges", required=True, when=("type", "vlan")),
    Field("dhcp", "DHCP", "check", value=True, when=("type", "simple")),
    Field("nodes", _("Nodes"), "several", _("Select none to use all nodes."), choices="node_names"),
    Field("mtu", "MTU", "number", placeholder=_("auto"), advanced=True),
    Field("peers", _("Peer addresses"), placeholder=_("The nodes' addresses"), when=("type", "vxlan"), advanced=True),
    Field("vxlan-port", _("UDP port"), "number", placeholder="4789", when=("type", "vxlan"), advanced=True),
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


async def _prepare_edit(request: Any, act: Act, keys: Values) -> Act:
    """The current bridge and nodes are offered even if the user cannot list them, so that saving keeps them."""
    zone, offered = await ask(request, "GET", act.path, keys), await _choices(request)
    sources = {"bridge": offered["bridges"], "nodes": offered["node_names"]}
    choices = {
        key: (dict(found) | {each: each for each in zone.get(key, "").split(",") if each}).items()
        for key, found in sources.items()
    }
    fields = tuple(replace(each, value=zone.get(each.name, "")) for each in act.fields)
    return sdn.with_choices(
        replace(act, title=gettext("Edit {name}").format(name=keys["zone"]), fields=fields), **choices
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


ZONES = Sheet(
    "zones",
    _("Zones"),
    "network",
    (
        Column("name", _("Name"), "drawn"),
        Column("kind", _("Type")),
        Column("bridge", _("Bridge")),
        Column("members", _("Nodes")),
        Column("mtu", "MTU"),
    ),
    _rows,
    (_("No zones"), _("A zone holds the settings that its VNets share. Creating a network adds one automatically.")),
    acts=(
        sdn.action(
            "add",
            _("Create zone"),
            _("Create zone"),
            "POST /zones",
            (
                Field("zone", _("Name"), hint=NAME_HINT, required=True, beside=True),
                Field("type", _("Type"), "choice", choices=tuple(labels.ZONE_TYPES.items()), beside=True),
                *_SETTINGS,
            ),
            icon="plus",
            given=lambda values: sdn.without_empty(_parameters(values)),
            may=lambda own, _row: own.holds(sdn.ALLOCATE, sdn.ZONES),
            why=_("Requires SDN.Allocate on /sdn/zones."),
        ),
    ),
    of_row=(
        sdn.action(
            "edit",
            _("Edit"),
            _("Edit {name}"),
            "PUT /zones/{zone}",
            (Field("type", "", "hidden"), *_SETTINGS, sdn.DIGEST),
            keys=("zone",),
            given=lambda values: sdn.with_deletions(_parameters(values)),
            prepare=_prepare_edit,
        ),
        sdn.action("delete", _("Delete"), _("Delete zone"), "DELETE /zones/{zone}", keys=("zone",)),
    ),
    choices=_choices,
)
