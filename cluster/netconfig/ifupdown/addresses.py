"""Reads and writes the addresses and routes in an interface's stanzas, and sorts its other options. Pure."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator
from dataclasses import dataclass, field

from cluster.errors import InvalidInput
from cluster.message import Message
from cluster.netconfig.ifupdown.syntax import Block, Line
from cluster.netconfig.kernel import DEFAULT_ROUTES
from cluster.network.host.model import Addressing, Method, Route

METHODS: dict[str, Method] = {"manual": "manual", "static": "static", "dhcp": "dhcp", "auto": "auto"}
_OF_ADDRESS = ("broadcast", "network", "pointopoint", "scope", "preferred-lifetime")
_OF_FAMILY = re.compile(
    r"dns-.*|metric|hostname|client|vendor|leasetime|leasehours|accept-ra|autoconf|privext|dhcp|request-prefix|dad-.*"
)
_IP = r"(?:/\S*/)?ip (?:-[46] )?"
_END = r"(?: \|\| (?:true|:))?"
_ROUTE = re.compile(
    rf"{_IP}r(?:o|oute)? (?P<verb>add|replace|del|delete) (?P<to>[0-9a-fA-F.:/]+|default)"
    rf"(?: via (?P<via>[0-9a-fA-F.:]+)| dev (?P<dev>\S+)| metric (?P<metric>[0-9]{{1,9}}))*{_END}"
)
_ADDRESS = re.compile(rf"{_IP}a(?:ddr|ddress)? (?P<verb>add|replace|del|delete) (?P<to>\S+) dev (?P<dev>\S+){_END}")
_LINK_COMMAND = re.compile(
    r"(/\S*/)?(ethtool|mii-tool|tc|bridge|brctl|ifup|ifdown|true|sleep|ip l(ink)?)( .*)?|.*/sys/class/net/.*"
)
_ROUTING_COMMAND = re.compile(rf"({_IP}(r|ro|route|a|addr|address)|(/\S*/)?route) [^;&|]*{_END}")


@dataclass
class Family:
    """One address family of an interface. `options` are those that belong with its addresses."""

    method: Method = "manual"
    addresses: dict[str, list[Line]] = field(default_factory=dict)  # with the options of each
    gateway: str = ""
    routes: dict[Route, Line] = field(default_factory=dict)
    options: list[Line] = field(default_factory=list)

    @property
    def addressing(self) -> Addressing:
        method = "static" if self.method == "manual" and self.addresses else self.method
        return Addressing(method=method, addresses=(*self.addresses,), gateway=self.gateway, routes=(*self.routes,))


def parse(name: str, stanzas: list[Block]) -> tuple[dict[str, Family], list[Line]]:
    """Return the families, and the options that belong to the link. Raises ValueError for an invalid address."""
    families, link = {"inet": Family(), "inet6": Family()}, []
    for stanza in stanzas:
        own = families.get(stanza.family, families["inet"])
        if stanza.method in ("dhcp", "auto"):
            own.method = METHODS[stanza.method]
        netmask = next((line.value.split()[0] for line in stanza.options if line.key == "netmask" and line.value), "")
        extras = [line for line in stanza.options if line.key in _OF_ADDRESS]
        for line in stanza.options:
            first = line.value.partition(" ")[0]
            if line.key == "address":
                address = _cidr(first, netmask)
                families[_family(address)].addresses[address] = extras
            elif line.key == "gateway":
                families[_family(first)].gateway = str(ipaddress.ip_address(first))
            elif line.key in ("netmask", *_OF_ADDRESS) or (line.is_hook and _read_hook(name, line, families)):
                continue
            elif _OF_FAMILY.fullmatch(line.key) or (line.key in ("up", "down") and not is_link_command(line)):
                own.options.append(line)
            elif line.words:
                link.append(line)
    return families, link


def render(name: str, family: str, wanted: Addressing, old: Family) -> Iterator[list[Line]]:
    """The stanzas of one family, each with its `iface` line. ifupdown takes one address per stanza."""
    stanzas = [[Line(f"iface {name} {family} {wanted.method}\n")]] if wanted.method in ("dhcp", "auto") else []
    gateway = [Line.option(f"gateway {wanted.gateway}")] if wanted.gateway else []
    settings = [line for line in dict.fromkeys(old.options) if not line.is_hook]
    for address in wanted.addresses:
        head = Line(f"iface {name} {family} static\n")
        stanzas.append([head, Line.option(f"address {address}"), *old.addresses.get(address, ()), *gateway])
        gateway = []
    routes = [*wanted.routes, *[Route(destination=DEFAULT_ROUTES[family], gateway=wanted.gateway)] * len(gateway)]
    hooks = [old.routes.get(route) or _route_hook(route) for route in routes]
    hooks += [line for line in old.options if line.is_hook]
    if not stanzas and (family == "inet" or settings or hooks):
        stanzas.append([Line(f"iface {name} {family} manual\n")])
    if stanzas:
        stanzas[0] += settings
        stanzas[-1] += hooks
    yield from stanzas


def moved(old: Family, source: str, name: str) -> Family:
    """The family for the interface that takes it over. Raises InvalidInput for a hook that cannot follow."""

    def renamed(line: Line) -> Line:
        if line.is_hook and not _ROUTING_COMMAND.fullmatch(line.value):
            check_stays_valid(line, source)
        return Line(re.sub(_word(source), name, line.text)) if line.is_hook else line

    routes = {route: renamed(line) for route, line in old.routes.items()}
    return Family(old.method, old.addresses, old.gateway, routes, [renamed(line) for line in old.options])


def check_stays_valid(hook: Line, source: str) -> None:
    """A firewall rule or sysctl for an interface has no effect once another one has its addresses."""
    if not is_link_command(hook) and re.search(rf"{_word(source)}|\$\{{?(IFACE|LOGICAL)\b", hook.value):
        raise _refusal(hook, source)


def check_hooks(name: str, old: Family, wanted: Addressing) -> None:
    """Raises InvalidInput for a hook that needs an address which is removed."""
    removed = {each.partition("/")[0] for each in old.addresses} - {each.partition("/")[0] for each in wanted.addresses}
    loses_all = wanted.method == "manual" and old.addressing.method != "manual"
    for hook in (line for line in old.options if line.is_hook):
        if removed & set(re.split(r"[^0-9a-fA-F.:]+", hook.value)) or (
            loses_all and _ROUTING_COMMAND.fullmatch(hook.value)
        ):
            raise _refusal(hook, name)


def is_link_command(hook: Line) -> bool:
    return all(_LINK_COMMAND.fullmatch(part.strip()) for part in re.split(r";|&&|\|\|", hook.value))


def _refusal(hook: Line, name: str) -> InvalidInput:
    return InvalidInput(
        Message(
            "The ifupdown hook `{hook}` of {name} depends on addresses that this change moves or removes. Remove the "
            "hook, apply the change, and add the hook again where it belongs.",
            hook=" ".join(hook.words).encode(errors="replace").decode(),
            name=name,
        )
    )


def _read_hook(name: str, line: Line, families: dict[str, Family]) -> bool:
    """Whether the hook only adds or deletes a route or address of this interface. ifdown deletes them anyway."""
    found = _ROUTE.fullmatch(line.value) or _ADDRESS.fullmatch(line.value)
    if found is None or (found["dev"] or name).strip('"') not in (name, "$IFACE", "${IFACE}"):
        return False
    if found["verb"].startswith("del"):
        return line.key in ("down", "post-down")
    if line.key != "up":
        return False
    try:
        if found.re is _ADDRESS:
            address = str(ipaddress.ip_interface(found["to"]))
            families[_family(address)].addresses[address] = []
        elif found["to"] != "default":
            destination, metric = str(ipaddress.ip_network(found["to"])), int(found["metric"] or 0)
            gateway = str(ipaddress.ip_address(found["via"])) if found["via"] else ""
            families[_family(destination)].routes[Route(destination=destination, gateway=gateway, metric=metric)] = line
        elif found["via"] and not found["metric"]:
            families[_family(found["via"])].gateway = str(ipaddress.ip_address(found["via"]))
        else:
            return False
    except ValueError:
        return False
    return True


def _route_hook(route: Route) -> Line:
    destination = "default" if route.destination.endswith("/0") and route.gateway else route.destination
    via, metric = f" via {route.gateway}" * bool(route.gateway), f" metric {route.metric}" * bool(route.metric)
    return Line.option(f"up ip route replace {destination}{via} dev $IFACE{metric}")


def _cidr(address: str, netmask: str) -> str:
    if "/" not in address and not netmask and ":" not in address:  # ifupdown assumes the address's class
        first = ipaddress.IPv4Address(address).packed[0]
        netmask = "8" if first < 128 else "16" if first < 192 else "24"
    return str(ipaddress.ip_interface(address if "/" in address or not netmask else f"{address}/{netmask}"))


def _family(address: str) -> str:
    return "inet6" if ":" in address else "inet"


def _word(name: str) -> str:
    return rf"(?<![\w-]){re.escape(name)}(?![\w-]|\.[0-9])"
