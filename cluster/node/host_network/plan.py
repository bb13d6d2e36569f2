"""Plans a bridge over an interface, and its removal, as ip(8) commands. Pure.

The bridge takes the interface's MAC address, IP addresses and routes, so that the network sees no change. An address is
added in its new place before it is deleted from the old one, so that sockets bound to it survive.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Any

import msgspec

from cluster.errors import InvalidInput
from cluster.message import Message

NAME = re.compile(r"[A-Za-z][A-Za-z0-9_]{0,14}")
_ROUTE_OPTIONS = {"gateway": "via", "prefsrc": "src", "metric": "metric", "table": "table", "scope": "scope"}

Command = tuple[str, ...]
Routes = Mapping[str, Iterable[Mapping[str, Any]]]


class Bridge(msgspec.Struct, frozen=True):
    """`routes` are commands without their device."""

    name: str
    port: str
    mac: str
    mtu: int
    addresses: tuple[str, ...]
    routes: tuple[Command, ...]


def plan(name: str, link: Mapping[str, Any], routes: Routes) -> Bridge:
    """`link` and `routes` (keyed by `-4` and `-6`) are the output of `ip -json`. Raises InvalidInput."""
    if not NAME.fullmatch(name):
        raise refused("bridge", Message("must be a letter and up to 14 letters or digits, like vmbr0"))
    if link.get("link_type") != "ether" or link.get("linkinfo", {}).get("info_kind") == "bridge":
        raise refused("port", Message("must be a NIC, a bond or a VLAN"))
    if "master" in link:
        raise refused("port", Message("already belongs to {master}", master=link["master"]))
    held = [each for each in link.get("addr_info", ()) if each["scope"] != "link"]
    if any(each.get("dynamic") and each["family"] == "inet" for each in held):
        raise refused("port", Message("uses DHCP: configure a static address first"))
    if any("nexthops" in each or "via" in each or "nhid" in each for _, each in _static_routes(routes)):
        raise refused("port", Message("has routes that cannot be moved: create the bridge on the host"))
    return with_addresses_of(Bridge(name, link["ifname"], link["address"], link["mtu"], (), ()), link, routes)


def with_addresses_of(bridge: Bridge, link: Mapping[str, Any], routes: Routes) -> Bridge:
    """The bridge with the static addresses and routes that this interface has now."""
    static = (each for each in link.get("addr_info", ()) if each["scope"] != "link" and not each.get("dynamic"))
    return msgspec.structs.replace(
        bridge,
        addresses=tuple(f"{each['local']}/{each['prefixlen']}" for each in static),
        routes=tuple(_route(*each) for each in _static_routes(routes)),
    )


def creating(bridge: Bridge) -> list[Command]:
    return [
        ("link", "add", "name", bridge.name, "address", bridge.mac, "mtu", str(bridge.mtu), "up", "type", "bridge"),
        *attaching(bridge),
    ]


def attaching(bridge: Bridge) -> list[Command]:
    """Add the port to the bridge, and move its addresses and routes there."""
    return [
        ("link", "set", "dev", bridge.port, "master", bridge.name, "up"),
        *(_address(each, bridge.name) for each in bridge.addresses),
        *(("address", "delete", each, "dev", bridge.port) for each in reversed(bridge.addresses)),
        *((*route, "dev", bridge.name) for route in bridge.routes),
    ]


def deleting(bridge: Bridge) -> list[Command]:
    """Also reverts a partial `creating`."""
    return [
        *(_address(each, bridge.port) for each in bridge.addresses),
        ("link", "delete", "dev", bridge.name),
        *((*route, "dev", bridge.port) for route in bridge.routes),
    ]


def releasing(bridge: Bridge) -> list[Command]:
    """Give the port its addresses and routes back. The bridge stays, with its guests and no uplink."""
    return [
        ("link", "set", "dev", bridge.port, "nomaster"),
        *(_address(each, bridge.port) for each in bridge.addresses),
        *(("address", "delete", each, "dev", bridge.name) for each in reversed(bridge.addresses)),
        *((*route, "dev", bridge.port) for route in bridge.routes),
    ]


def refused(field: str, reason: str) -> InvalidInput:
    return InvalidInput(f"The {field} {reason}.", fields={field: reason})


def _static_routes(routes: Routes) -> list[tuple[str, Mapping[str, Any]]]:
    """With their family. The route to a gateway comes before the routes through it."""
    found = [(family, each) for family in routes for each in routes[family]]
    static = (one for one in found if one[1].get("protocol") not in ("kernel", "ra"))
    return sorted(static, key=lambda one: "gateway" in one[1])


def _address(address: str, device: str) -> Command:
    return ("address", "replace", address, "dev", device, *(("nodad",) if ":" in address else ("broadcast", "+")))


def _route(family: str, route: Mapping[str, Any]) -> Command:
    more = (word for key, name in _ROUTE_OPTIONS.items() if key in route for word in (name, str(route[key])))
    return (family, "route", "replace", route["dst"], *more, *({"onlink"} & set(route.get("flags", ()))))
