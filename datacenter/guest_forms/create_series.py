"""Expands the input of Create VM into that of several VMs, with consecutive names, IDs and addresses. Pure."""

from __future__ import annotations

import ipaddress
import re
from typing import Any

from django.utils.translation import gettext

from cluster.errors import wrong_field

COUNT_MAX = 20


def expand(values: dict[str, Any]) -> list[dict[str, Any]]:
    """Raises InvalidInput."""
    common = dict(values)
    text = common.pop("count", "") or "1"
    if not re.fullmatch("[0-9]{1,3}", text) or not 0 < (count := int(text)) <= COUNT_MAX:
        raise wrong_field("count", gettext("Enter a number from 1 to {limit}.").format(limit=COUNT_MAX))
    if count == 1:
        return [common]
    steps = {"name": _name, "vmid": _guest_id, "address": _address}
    series = [
        common | {name: step(common[name], offset) for name, step in steps.items() if common.get(name)}
        for offset in range(count)
    ]
    if common.get("gateway") and any(each.get("address", "").startswith(f"{common['gateway']}/") for each in series):
        raise wrong_field("address", gettext("The consecutive addresses include the gateway."))
    return series


def remaining(values: dict[str, Any], done: int) -> dict[str, str]:
    """The input that continues the series after its first `done` VMs."""
    rest = expand(values)[done:]
    return {name: rest[0][name] for name in ("name", "vmid", "address") if rest[0].get(name)} | {
        "count": str(len(rest))
    }


def _name(first: str, offset: int) -> str:
    """`web` becomes `web-1`, `web-2`. `web09.lan` continues with `web10.lan`."""
    host, dot, domain = first.partition(".")
    digits = host[len(host.rstrip("0123456789")) :][-9:]
    host = f"{host.removesuffix(digits)}{int(digits) + offset:0{len(digits)}}" if digits else f"{host}-{offset + 1}"
    return host + dot + domain


def _guest_id(first: str, offset: int) -> str:
    if not re.fullmatch("[0-9]{1,9}", first):
        raise wrong_field("vmid", gettext("Enter a whole number."))
    return str(int(first) + offset)


def _address(first: str, offset: int) -> str:
    try:
        interface = ipaddress.ip_interface(first)
        address = interface.ip + offset
    except ValueError:
        raise wrong_field("address", gettext("Enter an address such as 192.0.2.10/24.")) from None
    if address not in interface.network or address == interface.network.broadcast_address:
        raise wrong_field("address", gettext("The subnet has too few addresses after this one."))
    return f"{address}/{interface.network.prefixlen}"
