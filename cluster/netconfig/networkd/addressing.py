"""The addresses, routes and DNS settings in a .network file. Pure.

Writing changes only what differs, so that an address keeps its label and a route its options.
"""

from __future__ import annotations

from ipaddress import ip_interface

from cluster.netconfig.declarative import topology
from cluster.netconfig.declarative.ini import Document, Section, boolean, number
from cluster.network.host.model import Addressing, Method, Route

_DHCP = {"ipv4": {4}, "v4": {4}, "ipv6": {6}, "v6": {6}, "both": {4, 6}}
_DEFAULT_DESTINATIONS = ("", "0.0.0.0/0", "::/0")


def read(network: Document, version: int) -> Addressing:
    addresses = _addresses(network, version)
    gateways = [*network.values("Network", "Gateway"), *(each.get("Gateway") for each in _defaults(network, version))]
    method: Method = "static" if addresses else "manual"
    if version in _dhcp(network):
        method = "dhcp"
    elif version == 6 and not addresses and _accepts_advertisements(network):
        method = "auto"
    return Addressing(
        method=method,
        addresses=addresses,
        gateway=next(filter(None, (topology.host(each, version) for each in gateways)), ""),
        routes=tuple(route for route, _ in _routes(network, version)),
        dns_servers=tuple(each for each in network.words("Network", "DNS") if topology.host(each, version)),
    )


def write(network: Document, version: int, new: Addressing) -> None:
    old = read(network, version)
    if old.method != new.method:
        _write_method(network, version, new.method)
    if old.addresses != new.addresses:
        _write_addresses(network, version, old, new)
    peers = {topology.host(each.get("Peer"), version) for each in network.named("Address")}
    is_off_link = new.gateway and new.gateway not in peers and not topology.is_on_link(new)
    if old.gateway != new.gateway or (is_off_link and old.addresses != new.addresses):
        _write_gateway(network, version, old.gateway, new)
    network.drop(section for route, section in _routes(network, version) if route not in new.routes)
    for route in (each for each in new.routes if each not in old.routes):
        network.add("Route", Destination=route.destination, Gateway=route.gateway, Metric=str(route.metric or ""))
    if old.dns_servers != new.dns_servers:
        others = [each for each in network.words("Network", "DNS") if each not in old.dns_servers]
        network.set("Network", "DNS", *others, *new.dns_servers)


def _write_addresses(network: Document, version: int, old: Addressing, new: Addressing) -> None:
    """A new primary address takes the place of the old one, with its label and its peer."""
    successors = {each: each for each in new.addresses}
    if old.addresses and new.addresses and old.addresses[0] != new.addresses[0]:
        successors |= {new.addresses[0]: "", old.addresses[0]: new.addresses[0]}
    for section in (*network.named("Network"), *network.named("Address")):
        for entry in [each for each in section.entries if each[0] == "Address"]:
            was = topology.address(entry[1], version)
            if not was or (now := successors.get(was, "")) == was:
                continue
            at = section.entries.index(entry)
            section.entries[at : at + 1] = [("Address", now)] if now else []
            if section.name == "Address" and not now:
                network.drop([section])
            elif now and ip_interface(was).network != ip_interface(now).network:
                section.set("Broadcast")
                if was.partition("/")[2] != now.partition("/")[2]:
                    section.set("Peer")
    held = _addresses(network, version)
    for address in (each for each in new.addresses if each not in held):
        network.add("Address", Address=address)


def _write_method(network: Document, version: int, method: Method) -> None:
    versions = _dhcp(network) - {version} | ({version} if method == "dhcp" else set())
    network.set("Network", "DHCP", "yes" if len(versions) == 2 else "".join(f"ipv{each}" for each in versions))
    if version == 6:
        network.set("Network", "IPv6AcceptRA", "yes" if method in ("auto", "dhcp") else "no")
        link_local = network.get("Network", "LinkLocalAddressing")
        off, on = ("ipv4", "yes") if link_local == "ipv4" or boolean(link_local) else ("no", "ipv6")
        network.set("Network", "LinkLocalAddressing", off if method == "manual" else on)


def _write_gateway(network: Document, version: int, old: str, new: Addressing) -> None:
    others = [each for each in network.values("Network", "Gateway") if not old or topology.host(each, version) != old]
    network.set("Network", "Gateway", *others)
    sections = [each for each in _defaults(network, version) if topology.host(each.get("Gateway"), version) == old]
    if not new.gateway:
        network.drop(sections)
        return
    for address in network.named("Address"):
        if old and old != new.gateway and topology.host(address.get("Peer"), version) == old:
            address.set("Peer", topology.address(new.gateway, version))
    if not sections:
        network.add("Route")
    for section in sections or network.sections[-1:]:
        section.set("Gateway", new.gateway)
        if not topology.is_on_link(new):
            section.set("GatewayOnLink", "yes")


def _dhcp(network: Document) -> set[int]:
    value = network.get("Network", "DHCP")
    return {4, 6} if boolean(value) else set(_DHCP.get(value, ()))


def _accepts_advertisements(network: Document) -> bool:
    def setting(key: str) -> str:
        return network.get("Network", key)

    link_local = setting("LinkLocalAddressing")
    if setting("Bond") or not (link_local == "ipv6" or boolean(link_local, not link_local and not setting("Bridge"))):
        return False
    forwards = setting("IPForward") == "ipv6" or boolean(setting("IPForward")) or boolean(setting("IPv6Forwarding"))
    return boolean(setting("IPv6AcceptRA"), not forwards)


def _addresses(network: Document, version: int) -> tuple[str, ...]:
    found = (*network.values("Network", "Address"), *(each.get("Address") for each in network.named("Address")))
    return tuple(dict.fromkeys(filter(None, (topology.address(each, version) for each in found))))


def _main_table(network: Document) -> list[Section]:
    routes = (each for each in network.named("Route") if each.get("Table") in ("", "main", "254"))
    return [each for each in routes if each.get("Type") in ("", "unicast") and not each.get("Source")]


def _defaults(network: Document, version: int) -> list[Section]:
    routes = (each for each in _main_table(network) if each.get("Destination") in _DEFAULT_DESTINATIONS)
    return [each for each in routes if topology.host(each.get("Gateway"), version)]


def _routes(network: Document, version: int) -> list[tuple[Route, Section]]:
    found = []
    for each in _main_table(network):
        destination = topology.address(each.get("Destination"), version)
        if destination not in _DEFAULT_DESTINATIONS:
            gateway = topology.host(each.get("Gateway"), version)
            found.append((Route(destination=destination, gateway=gateway, metric=number(each.get("Metric"))), each))
    return found
