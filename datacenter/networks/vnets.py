"""The table of VNets, with the state that each node reports, and its dialogs."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from datacenter.networks import labels, new_network, sdn
from datacenter.networks.hosts import grouped
from datacenter.sheets.actions import ApiCall, Dialog
from datacenter.sheets.fields import Field, Values
from datacenter.sheets.tables import Column, EmptyState, TableView


async def _rows(request: Any) -> list[dict[str, Any]]:
    zones = {each["zone"]: each for each in await sdn.objects(request, "zones")}
    subnets, states = await sdn.configured(request, "subnets"), await sdn.states(request)
    rows = []
    for row in await sdn.objects(request, "vnets"):
        zone, name = zones.get(row.get("zone", ""), {}), row["vnet"]
        kind = f"{labels.ZONE_TYPES.get(zone.get('type', ''), zone.get('type', ''))} {row.get('tag', '')}".strip()
        type_ = zone.get("type", "vxlan" if "tag" in row else "simple")
        rows.append(
            {
                **row,
                "name": sdn.name_cell(name, row, row.get("alias", "")),
                # In a VLAN zone, the dialog shows VLAN-aware only so that it can be switched off.
                "type": "qinq" if type_ == "vlan" and row.get("vlanaware") else type_,
                "kind": gettext("{vlan} on {bridge}").format(vlan=kind, **zone) if "bridge" in zone else kind,
                "subnets": [each["cidr"] for each in subnets if each.get("vnet") == name and "cidr" in each],
                "status": _status_cell([each for each in states if each["vnet"] == name]),
            }
        )
    return rows


def _status_cell(states: Sequence[Values]) -> dict[str, Any]:
    """The worst state comes first."""
    ordered = sorted(states, key=lambda each: list(labels.VNET_STATES).index(each["status"]))
    return {
        "template": "networks/_vnet_status_cell.html",
        "groups": [
            {
                "level": labels.VNET_STATES[group[0]["status"]][0],
                "label": labels.VNET_STATES[group[0]["status"]][1],
                "reason": group[0].get("statusmsg", ""),
                "nodes": [each["node"] for each in group],
            }
            for group in grouped(ordered, lambda each: (each["status"], each.get("statusmsg")))
        ],
    }


VNETS = TableView(
    "vnets",
    _("Guest networks"),
    (
        Column("name", "VNet", "template"),
        Column("kind", _("Type")),
        Column("zone", _("Zone")),
        Column("subnets", _("Subnets"), "tags"),
        Column("status", _("Status"), "template"),
    ),
    _rows,
    EmptyState(
        "network",
        _("No guest networks"),
        _("Create a VLAN, NAT or VXLAN network once, and use it for guests on every node."),
    ),
    actions=(new_network.CREATE,),
    row_actions=(
        sdn.action(
            "edit",
            _("Edit"),
            ApiCall("PUT", "/vnets/{vnet}", convert=lambda values: sdn.with_deletions(values | {"type": "vnet"})),
            (
                Field("type", "", "hidden"),
                Field("alias", _("Description")),
                Field("tag", _("VLAN ID or VNI"), "number", required=True, when=("type", "vlan", "vxlan", "qinq")),
                Field(
                    "vlanaware",
                    _("VLAN-aware"),
                    "check",
                    _("Guests may use their own VLAN tags."),
                    when=("type", "simple", "vxlan", "qinq"),
                ),
                Field(
                    "isolate-ports", _("Isolate ports"), "check", _("Guests on the same node cannot reach each other.")
                ),
                sdn.DIGEST,
            ),
            title=_("Edit guest network"),
            keys=("vnet",),
        ),
        sdn.action(
            "delete",
            _("Delete"),
            ApiCall("DELETE", "/vnets/{vnet}", convert=lambda values: values | {"purge": "1"}),
            title=_("Delete guest network"),
            keys=("vnet",),
            dialog=Dialog(intro=_("Its subnets and port forwards are deleted too.")),
        ),
    ),
)
