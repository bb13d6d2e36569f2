"""The table of VNets, with the state that each node reports, and its dialogs."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import AsyncExitStack
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from datacenter.api.internal_call import ask
from datacenter.api.sdn import SDN
from datacenter.networks import labels, new_network, sdn
from datacenter.networks.hosts import grouped
from datacenter.networks.subnets import dhcp_range
from datacenter.sheets.sheet import Column, Field, Sheet, Values

FORWARD_KEYS = ("protocol", "port", "vnet", "vmid", "target-address", "target-port", "comment")
SUBNET_KEYS = ("vnet", "gateway", "snat", "dhcp-dns-server")


async def _rows(request: Any) -> list[dict[str, Any]]:
    zones = {each["zone"]: each for each in await sdn.objects(request, "zones")}
    subnets, states = await sdn.configured(request, "subnets"), await sdn.states(request)
    rows = []
    for row in await sdn.objects(request, "vnets"):
        zone, name = zones.get(row.get("zone", ""), {}), row["vnet"]
        kind = f"{labels.ZONE_TYPES.get(zone.get('type', ''), zone.get('type', ''))} {row.get('tag', '')}".strip()
        rows.append(
            {
                **row,
                "name": sdn.name_cell(name, row, row.get("alias", "")),
                "type": zone.get("type", "vxlan" if "tag" in row else "simple"),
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


async def _delete(request: Any, values: dict[str, Any]) -> None:
    """Deletes the VNet's port forwards and subnets first, and restores them if the VNet is still in use."""
    name, forwards, subnets = values["vnet"], f"{SDN}/port-forwards", f"{SDN}/vnets/{{vnet}}/subnets"
    async with AsyncExitStack() as undo:
        for row in await ask(request, "GET", forwards, {"vnet": name}):
            await ask(request, "DELETE", f"{forwards}/{{id}}", {"id": row["id"]})
            settings = _only(row, FORWARD_KEYS)
            undo.push_async_callback(ask, request, "POST", forwards, settings)
        for row in await ask(request, "GET", subnets, {"vnet": name}):
            await ask(request, "DELETE", f"{subnets}/{{subnet}}", {"vnet": name, "subnet": row["subnet"]})
            ranges = [dhcp_range(each["start-address"], each["end-address"]) for each in row["dhcp-range"]]
            settings = _only(row, SUBNET_KEYS) | {"subnet": row.get("cidr"), "dhcp-range": ranges}
            undo.push_async_callback(ask, request, "POST", subnets, sdn.without_empty(settings))
        await ask(request, "DELETE", f"{SDN}/vnets/{{vnet}}", {"vnet": name})
        undo.pop_all()


def _only(row: Values, keys: Sequence[str]) -> dict[str, Any]:
    return {key: str(row[key]) for key in keys if key in row}


VNETS = Sheet(
    "vnets",
    _("Guest networks"),
    "network",
    (
        Column("name", "VNet", "drawn"),
        Column("kind", _("Type")),
        Column("zone", _("Zone")),
        Column("subnets", _("Subnets"), "tags"),
        Column("status", _("Status"), "drawn"),
    ),
    _rows,
    (_("No guest networks"), _("Create a VLAN, NAT or VXLAN network once, and use it for guests on every node.")),
    acts=(new_network.CREATE,),
    of_row=(
        sdn.action(
            "edit",
            _("Edit"),
            _("Edit guest network"),
            "PUT /vnets/{vnet}",
            (
                Field("type", "", "hidden"),
                Field("alias", _("Description")),
                Field("tag", _("VLAN ID or VNI"), "number", required=True, when=("type", "vlan", "vxlan")),
                Field(
                    "vlanaware",
                    _("VLAN-aware"),
                    "check",
                    _("Guests may use their own VLAN tags."),
                    when=("type", "simple", "vxlan"),
                ),
                Field(
                    "isolate-ports", _("Isolate ports"), "check", _("Guests on the same node cannot reach each other.")
                ),
                sdn.DIGEST,
            ),
            keys=("vnet",),
            given=lambda values: sdn.with_deletions(values | {"type": "vnet"}),
        ),
        sdn.action(
            "delete",
            _("Delete"),
            _("Delete guest network"),
            "DELETE /vnets/{vnet}",
            keys=("vnet",),
            lead=_("Its subnets and port forwards are deleted too."),
            run=_delete,
        ),
    ),
)
