"""Reads the addresses and routes in an interface's stanzas, each with the line that sets it. Pure."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator
from dataclasses import dataclass

from cluster.netconfig.ifupdown import hooks
from cluster.netconfig.ifupdown.syntax import Block, Line
from cluster.network.host.model import Addressing, Method, Route
from cluster.network.host.topology import DYNAMIC, is_on_link

METHODS: dict[str, Method] = {"manual": "manual", "static": "static", "dhcp": "dhcp", "auto": "auto"}
OF_ADDRESS = ("netmask", "broadcast", "network", "pointopoint", "scope", "preferred-lifetime")
OF_FAMILY = re.compile(
    r"dns-.*|metric|hostname|client|vendor|leasetime|leasehours|accept-ra|autoconf|privext|dhcp|request-prefix|dad-.*"
    r"|ll-.*|ip6?-forward|address-purge"
)


@dataclass(frozen=True)
class Setting:
    """An `address`, `gateway` or `route`. A `down` hook that deletes it is listed too, without `adds`."""

    kind: str
    value: str | Route
    stanza: Block
    line: Line
    adds: bool = True

    @property
    def family(self) -> str:
        return "inet6" if ":" in (self.value.destination if isinstance(self.value, Route) else self.value) else "inet"


def settings(stanzas: list[Block], family: str, *, native: bool) -> list[Setting]:
    """Raises ValueError for an invalid address."""
    return [each for stanza in stanzas for each in _settings(stanza, native) if each.family == family]


def read(stanzas: list[Block], family: str, *, native: bool) -> Addressing:
    """Raises ValueError for an invalid address."""
    found = [each for each in settings(stanzas, family, native=native) if each.adds]
    addresses = tuple(dict.fromkeys(str(each.value) for each in found if each.kind == "address"))
    dynamic = [METHODS[each.method] for each in stanzas if each.family == family and each.method in DYNAMIC]
    routes = {each.value: each for each in found if isinstance(each.value, Route)}
    reach = Addressing(addresses=addresses, routes=tuple(routes))

    def is_own(route: Route, setting: Setting) -> bool:
        """Without a device, a route belongs to the interface that reaches its gateway."""
        has_device = hooks.kinds(setting.stanza, setting.line, setting.stanza.name)
        return bool(has_device or dynamic or not route.gateway) or is_on_link(route.gateway, reach)

    return Addressing(
        method=dynamic[-1] if dynamic else "static" if addresses else "manual",
        addresses=addresses,
        gateway=next((str(each.value) for each in found if each.kind == "gateway"), ""),
        routes=tuple(route for route, setting in routes.items() if is_own(route, setting)),
    )


def attributes(stanza: Block, address: Line) -> dict[str, Line]:
    """The options of one address. ifupdown2 allows several addresses in a stanza, each followed by its options."""
    owner, found = stanza.find("address")[0], {}
    for line in stanza.options:
        if line.key == "address":
            owner = line
        elif line.key in OF_ADDRESS and owner is address:
            found[line.key] = line
    return found


def _settings(stanza: Block, native: bool) -> Iterator[Setting]:
    if native or stanza.method == "static":  # ifupdown's other methods ignore these options
        for line in stanza.find("address"):
            yield Setting("address", _cidr(stanza, line, native), stanza, line)
        for line in stanza.find("gateway"):
            yield Setting("gateway", str(ipaddress.ip_address(line.first)), stanza, line)
    for line in stanza.options:
        if (effect := hooks.effect(stanza, line)) and effect.device in ("", stanza.name):
            yield Setting(effect.kind, effect.value, stanza, line, effect.adds)


def _cidr(stanza: Block, line: Line, native: bool) -> str:
    options = {key: each.first for key, each in attributes(stanza, line).items()}
    address, _, prefix = line.first.partition("/")
    prefix = prefix or options.get("netmask", "")
    if "pointopoint" in options and ":" not in address:  # the kernel takes the peer's prefix length
        prefix = options["pointopoint"].partition("/")[2] or "32"
    if not prefix and ":" not in address and not native:  # ifupdown assumes the address's class
        first = ipaddress.IPv4Address(address).packed[0]
        prefix = "8" if first < 128 else "16" if first < 192 else "24"
    return str(ipaddress.ip_interface(f"{address}/{prefix}" if prefix else address))
