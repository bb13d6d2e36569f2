"""The table of port forwards into NAT networks, and its dialogs."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from datacenter.api.internal_call import ask
from datacenter.networks import addresses, sdn
from datacenter.sheets.actions import ApiCall, Button
from datacenter.sheets.fields import INLINE, Choices, Field
from datacenter.sheets.tables import Column, EmptyState, TableView

_TARGET = (
    Field("vnet", "VNet", "choice", choices="vnets", required=True, layout=INLINE),
    Field("vmid", _("Guest"), "choice", choices="guests", value=None, layout=INLINE),
    Field("target-address", _("Target address"), required=True, when=("vmid", "")),
    Field("target-port", _("Target port"), "number", placeholder=_("Same as the node's port")),
    Field("comment", _("Comment")),
)


async def _rows(request: Any) -> list[dict[str, Any]]:
    zones = {each["vnet"]: each.get("zone", "") for each in await sdn.objects(request, "vnets")}
    return [
        {
            **row,
            "zone": zones.get(row.get("vnet", ""), ""),
            "name": sdn.name_cell(f"{row.get('protocol', '').upper()} {row.get('port', row['id'])}", row),
            "vmid": str(row.get("vmid", "")),
            "target": _target(row.get("ip") or row.get("target-address"), row.get("target-port", row.get("port"))),
        }
        for row in await sdn.objects(request, "port-forwards")
    ]


def _target(address: str | None, port: int | None) -> str:
    if not address:
        return gettext("No address")
    return f"[{address}]:{port}" if ":" in address else f"{address}:{port}"


async def _choices(request: Any) -> dict[str, Choices]:
    """The guests are those that have an address in a NAT network, or a port forward."""
    others = {each["zone"] for each in await sdn.configured(request, "zones") if each["type"] != "simple"}
    vnets = [each["vnet"] for each in await sdn.configured(request, "vnets") if each.get("zone") not in others]
    guests = {
        each["vmid"]: str(each["vmid"]) for each in await sdn.configured(request, "port-forwards") if "vmid" in each
    }
    for row in await ask(request, "GET", addresses.STATUS, addresses.IPAM):
        if "vmid" in row and row["vnet"] in vnets:
            guests[row["vmid"]] = f"{row['vmid']} {row.get('hostname', '')} ({row['vnet']})"
    return {
        "vnets": tuple((each, each) for each in vnets),
        "guests": (*((str(vmid), label) for vmid, label in sorted(guests.items())), ("", _("Enter an address"))),
    }


FORWARDS = TableView(
    "port-forwards",
    _("Port forwards"),
    (
        Column("name", _("Node port"), "template"),
        Column("vnet", "VNet"),
        Column("vmid", _("Guest")),
        Column("target", _("Target")),
        Column("comment", _("Comment")),
    ),
    _rows,
    EmptyState(
        "network",
        _("No port forwards"),
        _("A port forward makes a guest in a NAT network reachable at its node's address."),
    ),
    actions=(
        sdn.action(
            "add",
            _("Create port forward"),
            ApiCall("POST", "/port-forwards"),
            (
                Field("port", _("Node port"), "number", required=True, layout=INLINE),
                Field("protocol", _("Protocol"), "choice", choices=(("tcp", "TCP"), ("udp", "UDP")), layout=INLINE),
                *_TARGET,
            ),
            button=Button("plus"),
        ),
    ),
    row_actions=(
        sdn.action(
            "edit",
            _("Edit"),
            ApiCall(
                "PUT", "/port-forwards/{id}", convert=lambda values: sdn.with_deletions({"target-address": ""} | values)
            ),
            (*_TARGET, sdn.DIGEST),
            title=_("Edit port forward"),
            keys=("id",),
        ),
        sdn.action(
            "delete",
            _("Delete"),
            ApiCall("DELETE", "/port-forwards/{id}"),
            title=_("Delete port forward"),
            keys=("id",),
        ),
    ),
    choices=_choices,
)
