"""The table of the VNets' subnets, and its dialogs."""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.errors import InvalidInput
from datacenter.networks import sdn
from datacenter.sheets.actions import Action, ApiCall, Button
from datacenter.sheets.fields import INLINE, Field, Values
from datacenter.sheets.tables import Column, EmptyState, TableView

KEYS = ("vnet", "subnet")
_NAT = ("type", "simple")
_SETTINGS = (
    Field("gateway", _("Gateway"), placeholder="10.10.0.1"),
    Field("snat", "SNAT", "check", _("Guests reach other networks through their node's address."), when=_NAT),
    Field(
        "ranges",
        _("DHCP ranges"),
        hint=_("Comma-separated."),
        placeholder="10.10.0.100-10.10.0.199",
        parameter="dhcp-range",
        when=_NAT,
    ),
    Field("dhcp-dns-server", _("DNS server"), placeholder=_("Default"), when=_NAT),
)


def dhcp_range(first: object, last: object) -> str:
    return f"start-address={first},end-address={last}"


async def _rows(request: Any) -> list[dict[str, Any]]:
    types = {each["zone"]: each["type"] for each in await sdn.objects(request, "zones")}
    return [
        {
            **row,
            "name": sdn.name_cell(row.get("cidr", row["subnet"]), row),
            "label": f"{row.get('cidr', row['subnet'])} ({row.get('vnet', '')})",
            "type": types.get(row["zone"], "simple"),
            "ranges": ", ".join(f"{each['start-address']}-{each['end-address']}" for each in row.get("dhcp-range", ())),
        }
        for row in await sdn.objects(request, "subnets")
    ]


async def _prepare_add(request: Any, action: Action, _keys: Values) -> Action:
    """Only VNets in a NAT zone have SNAT and DHCP."""
    routed = {each["zone"] for each in await sdn.configured(request, "zones") if each["type"] != "simple"}
    vnets = await sdn.configured(request, "vnets")
    when = ("vnet", *(each["vnet"] for each in vnets if each.get("zone") not in routed))
    fields = tuple(replace(each, when=when) if each.when else each for each in action.fields)
    return sdn.with_choices(replace(action, fields=fields), vnet=((each["vnet"], each["vnet"]) for each in vnets))


def _parameters(values: dict[str, Any]) -> dict[str, Any]:
    given = {key: value for key, value in values.items() if key not in ("type", "ranges")}
    if "ranges" not in values:
        return given
    ranges = [re.split(r"\s*[-–]\s*", each.strip()) for each in values["ranges"].split(",") if each.strip()]
    if any(len(each) != 2 for each in ranges):
        raise InvalidInput("no range", fields={"ranges": gettext("Enter a range such as 10.10.0.100-10.10.0.199.")})
    return given | {"dhcp-range": [dhcp_range(*each) for each in ranges]}


SUBNETS = TableView(
    "subnets",
    _("Subnets"),
    (
        Column("name", _("Subnet"), "template"),
        Column("vnet", "VNet"),
        Column("gateway", _("Gateway")),
        Column("snat", "SNAT", "flag"),
        Column("ranges", _("DHCP ranges")),
    ),
    _rows,
    EmptyState(
        "network",
        _("No subnets"),
        _("A NAT network needs a subnet. In other networks, a subnet only records addresses."),
    ),
    actions=(
        sdn.action(
            "add",
            _("Create subnet"),
            ApiCall("POST", "/vnets/{vnet}/subnets", convert=lambda values: sdn.without_empty(_parameters(values))),
            (
                Field("vnet", "VNet", "choice", required=True, layout=INLINE),
                Field("subnet", _("Subnet"), placeholder="10.10.0.0/24", required=True, layout=INLINE),
                *_SETTINGS,
            ),
            button=Button("plus"),
            prepare=_prepare_add,
        ),
    ),
    row_actions=(
        sdn.action(
            "edit",
            _("Edit"),
            ApiCall(
                "PUT", "/vnets/{vnet}/subnets/{subnet}", convert=lambda values: sdn.with_deletions(_parameters(values))
            ),
            (Field("type", "", "hidden"), *_SETTINGS, sdn.DIGEST),
            title=_("Edit subnet"),
            keys=KEYS,
        ),
        sdn.action(
            "delete",
            _("Delete"),
            ApiCall("DELETE", "/vnets/{vnet}/subnets/{subnet}"),
            title=_("Delete subnet"),
            keys=KEYS,
        ),
    ),
)
