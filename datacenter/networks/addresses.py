"""The table of the addresses in IPAM, and its dialogs."""

from __future__ import annotations

from functools import partial
from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.api.internal_call import ask
from datacenter.api.network.sdn import SDN
from datacenter.api.network.sdn_addresses import BUILT_IN, IPAMS, IPS
from datacenter.networks import sdn
from datacenter.sheets.actions import ApiCall, Button, Dialog
from datacenter.sheets.fields import Choices, Field
from datacenter.sheets.tables import Column, EmptyState, TableView

STATUS, IPAM = f"{IPAMS}/{{ipam}}/status", {"ipam": BUILT_IN}
_IP = Field("ip", _("IP address"), required=True)


async def _rows(request: Any) -> list[dict[str, Any]]:
    return [
        {
            **row,
            "address": row["ip"],
            "kind": _("Gateway") if "gateway" in row else _("Reserved") if "reserved" in row else _("Assigned"),
            "guest": f"{row.get('vmid', '')} {row.get('hostname', '')}".strip(),
        }
        for row in await ask(request, "GET", STATUS, IPAM)
    ]


async def _choices(request: Any) -> dict[str, Choices]:
    names = sorted({each["vnet"] for each in await sdn.configured(request, "subnets") if "vnet" in each})
    return {"vnets": tuple((each, each) for each in names)}


async def _change(method: str, request: Any, values: dict[str, Any]) -> None:
    vnet = await ask(request, "GET", f"{SDN}/vnets/{{vnet}}", {"vnet": values["vnet"]})
    await ask(request, method, IPS, {**values, "zone": vnet["zone"]})


ADDRESSES = TableView(
    "addresses",
    _("IP addresses"),
    (
        Column("ip", _("IP address"), "name"),
        Column("vnet", "VNet"),
        Column("kind", _("Type"), "label"),
        Column("guest", _("Guest")),
        Column("mac", _("MAC address")),
    ),
    _rows,
    EmptyState("network", _("No IP addresses"), _("Addresses appear here when a guest network has a subnet.")),
    actions=(
        sdn.action(
            "add",
            _("Reserve address"),
            ApiCall("POST", "/vnets/{vnet}/ips"),
            (
                Field("vnet", "VNet", "choice", choices="vnets", required=True),
                _IP,
                Field("mac", _("MAC address"), hint=_("Optional. The NIC with this MAC address gets the IP address.")),
            ),
            button=Button("plus"),
            run=partial(_change, "POST"),
        ),
    ),
    row_actions=(
        sdn.action(
            "edit",
            _("Edit"),
            ApiCall(
                "PUT",
                "/vnets/{vnet}/ips",
                convert=lambda values: {"vnet": values["vnet"], "ip": values["address"], "mac": values["mac"]},
            ),
            (Field("address", _("IP address"), required=True, parameter="ip"), Field("mac", "", "hidden")),
            title=_("Change IP address"),
            keys=("vnet", "ip"),
            dialog=Dialog(intro=_("The guest gets the new address when it next requests a DHCP lease.")),
            applies=lambda row: "mac" in row,
            run=partial(_change, "PUT"),
        ),
        sdn.action(
            "delete",
            _("Delete"),
            ApiCall("DELETE", "/vnets/{vnet}/ips"),
            title=_("Delete reservation"),
            keys=("vnet", "ip"),
            applies=lambda row: "reserved" in row,
            run=partial(_change, "DELETE"),
        ),
    ),
    choices=_choices,
)
