"""Finds the inconsistencies in a layout."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from ipaddress import IPv4Interface, IPv6Interface, ip_address, ip_network
from itertools import combinations

from cluster.message import Message
from cluster.network.host.model import Change, Interface, Layout, Links
from cluster.network.host.topology import (
    FAMILIES,
    Family,
    addressing,
    beneath,
    direct_routes,
    has_addresses,
    held,
    is_on_link,
    is_portless_bridge,
    lower,
    master_of,
    mtu_of,
    ports_field,
)
from cluster.network.sdn.model import Vnet


@dataclass(frozen=True, slots=True)
class Problem:
    """`field` is the API parameter to correct. `identity` stays the same when the addresses concerned move to another
    interface. A problem that is `transient` can be an intermediate state of pending changes: it only blocks the
    apply."""

    field: str
    reason: str
    identity: object = None
    transient: bool = False

    @property
    def key(self) -> object:
        return self.identity or str.__str__(self.reason)


def new_problems(change: Change, links: Links, vnets: list[Vnet]) -> list[Problem]:
    """What was wrong with the host before does not stand in the way of a change."""
    unchanged = Change(change.before, change.before)
    known = {each.key for each in _problems(unchanged, links, vnets)}
    found = [each for each in _problems(change, links, vnets) if each.key not in known]
    return [*_names(change, links, vnets), *found, *_read_only(change)]


def _problems(change: Change, links: Links, vnets: list[Vnet]) -> Iterator[Problem]:
    layout = change.after
    for interface in layout.values():
        for name in lower(interface):
            yield from _lower_problems(layout, interface, name, links)
        yield from _address_problems(interface, vnets)
    yield from _duplicate_vlans(layout)
    yield from _overlaps(change)
    yield from _route_conflicts(layout)
    for family in FAMILIES:
        yield from _second_gateway(change, family, links)


def _names(change: Change, links: Links, vnets: list[Vnet]) -> Iterator[Problem]:
    for name in sorted(change.after.keys() - change.before.keys()):
        if any(each.name == name for each in vnets):
            yield Problem("iface", Message("{name} is the name of a VNet. Choose another name.", name=name))
        elif name in links or any(name in each.alternative_names for each in links.values()):
            yield Problem("iface", Message("The name {name} is in use on this node. Choose another one.", name=name))


def _read_only(change: Change) -> Iterator[Problem]:
    for name in change.names:
        if name in change.before and change.before[name].read_only:
            yield Problem("iface", change.before[name].read_only)


def _lower_problems(layout: Layout, upper: Interface, name: str, links: Links) -> Iterator[Problem]:
    field = ports_field(upper)
    if name not in layout:
        reason = Message("{upper} needs the interface {name}, which does not exist.", upper=upper.name, name=name)
        yield Problem(field, reason)
    elif reason_ := _stacking_fault(layout, upper, layout[name], links):
        yield Problem(field, reason_)
    elif upper.mtu > (limit := mtu_of(layout, name)):
        reason = Message(
            "The MTU of {upper} ({mtu}) is higher than that of {name} ({limit}). Raise the lower interface first.",
            upper=upper.name,
            mtu=upper.mtu,
            name=name,
            limit=limit,
        )
        yield Problem("mtu", reason)


def _stacking_fault(layout: Layout, upper: Interface, below: Interface, links: Links) -> str:
    name, master = below.name, master_of(layout, below.name)
    if upper in beneath(layout, name):
        return Message("{name} cannot be built on itself.", name=upper.name)
    if name in links and links[name].kind == "wlan":
        return Message("{name} is a Wi-Fi interface, which cannot be bridged. Use a NAT network.", name=name)
    if upper.type == "vlan":
        if master is not None and master.type == "bond":
            return Message(
                "{name} is a member of {bond}, so the VLAN interface {vlan} must be on the bond instead.",
                name=name,
                bond=master.name,
                vlan=upper.name,
            )
        return below.read_only if below.type == "unknown" else ""
    if below.type != "eth" and upper.type == "bond":
        return Message("{name} is not a NIC, so it cannot be a member of a bond.", name=name)
    if below.type not in ("eth", "bond", "vlan"):
        return Message("{name} is not a NIC, a bond or a VLAN, so it cannot be a bridge port.", name=name)
    if master is not None and master.name != upper.name:
        return Message("{name} is already a port of {master}.", name=name, master=master.name)
    if has_addresses(below):
        return Message(
            "{name} cannot have an address or use DHCP while it is a port of {upper}. Move the address to {upper}.",
            name=name,
            upper=upper.name,
        )
    return below.read_only


def _address_problems(interface: Interface, vnets: list[Vnet]) -> Iterator[Problem]:
    for address in held(interface):
        if _is_reserved(address):
            reason = Message("{address} is not a host address.", address=address)
            yield Problem(_cidr_field(address), reason)
        yield from _vnet_overlaps(_cidr_field(address), str(address), vnets)
    for destination in (*direct_routes(interface.ipv4), *direct_routes(interface.ipv6)):
        yield from _vnet_overlaps("routed-cidrs", destination, vnets)
    for family, suffix in FAMILIES.items():
        settings = addressing(interface, family)
        if not settings.gateway or settings.method != "static":
            continue
        if not is_on_link(settings.gateway, settings):
            reason = Message(
                "The gateway {gateway} is outside the subnet of {address}.",
                gateway=settings.gateway,
                address=", ".join(settings.addresses),
            )
            yield Problem(f"gateway{suffix}", reason)
        elif any(str(each.ip) == settings.gateway for each in held(interface)):
            reason = Message("The gateway {gateway} is an address of this node.", gateway=settings.gateway)
            yield Problem(f"gateway{suffix}", reason)


def _vnet_overlaps(field: str, address: str, vnets: list[Vnet]) -> Iterator[Problem]:
    subnets = ((vnet, each.cidr) for vnet in vnets if vnet.zone.type == "simple" for each in vnet.subnets)
    for vnet, cidr in subnets:
        subnet, network = ip_network(cidr), ip_network(address, strict=False)
        if subnet.version == network.version and subnet.overlaps(network):
            reason = Message(
                "{address} overlaps the subnet {subnet} of the VNet {vnet}.",
                address=address,
                subnet=cidr,
                vnet=vnet.name,
            )
            yield Problem(field, reason)


def _is_reserved(address: IPv4Interface | IPv6Interface) -> bool:
    ip, network = address.ip, address.network
    is_edge = ip.version == 4 and network.prefixlen < 31 and ip in (network.network_address, network.broadcast_address)
    return is_edge or ip.is_loopback or ip.is_multicast or ip.is_unspecified


def _cidr_field(address: IPv4Interface | IPv6Interface) -> str:
    return "cidr" if address.version == 4 else "cidr6"


def _duplicate_vlans(layout: Layout) -> Iterator[Problem]:
    seen: dict[tuple[str, int], str] = {}
    for vlan in (each for each in layout.values() if each.type == "vlan"):
        if (other := seen.setdefault((vlan.vlan_parent, vlan.vlan_id), vlan.name)) != vlan.name:
            reason = Message(
                "{parent} already has an interface for VLAN {id}: {other}.",
                parent=vlan.vlan_parent,
                id=vlan.vlan_id,
                other=other,
            )
            yield Problem("vlan-id", reason)


def _overlaps(change: Change) -> Iterator[Problem]:
    existing = {address: name for name, each in change.before.items() for address in held(each)}
    found = [(name, each) for name, interface in change.after.items() for each in held(interface)]
    found.sort(key=lambda each: (each[1] not in existing, existing.get(each[1]) != each[0]))
    for (name, one), (other_name, other) in combinations(found, 2):
        if one.version != other.version or not one.network.overlaps(other.network) or one.is_link_local:
            continue
        first, second = (change.after[name], one), (change.after[other_name], other)
        if name != other_name and (_is_routed(*first, *second) or _is_routed(*second, *first)):
            continue
        identity = (frozenset((one, other)), name == other_name)
        # A client may add an address in its new place before it removes it from the old one.
        is_moving = one in existing and other in existing
        if one.ip == other.ip and (name != other_name or one != other):
            reason = Message("{address} is already an address of {name}.", address=one.ip, name=name)
            yield Problem(_cidr_field(one), reason, identity, transient=is_moving)
        elif name != other_name:
            reason = Message(
                "{address} overlaps the subnet {subnet} of {name}.", address=other, subnet=one.network, name=name
            )
            yield Problem(_cidr_field(one), reason, identity, transient=is_moving)


def _is_routed(
    bridge: Interface, inner: IPv4Interface | IPv6Interface, uplink: Interface, outer: IPv4Interface | IPv6Interface
) -> bool:
    """Whether the overlap is that of a routed setup, in which the longer prefix decides where a packet goes."""
    gateway = addressing(uplink, "ipv4" if inner.version == 4 else "ipv6").gateway
    if not is_portless_bridge(bridge) or (gateway and ip_address(gateway) in inner.network):
        return False
    is_part = inner.network.prefixlen > outer.network.prefixlen and (bridge.forwarding or inner.version == 6)
    return is_part or 1 in (inner.network.num_addresses, outer.network.num_addresses)


def _route_conflicts(layout: Layout) -> Iterator[Problem]:
    """The second route to a destination would replace the first."""
    owners = {str(address.network): name for name, each in layout.items() for address in held(each)}
    for name, interface in layout.items():
        for destination in (*direct_routes(interface.ipv4), *direct_routes(interface.ipv6)):
            if destination in owners:
                reason = Message(
                    "{destination} is already routed to {name}.", destination=destination, name=owners[destination]
                )
                yield Problem("routed-cidrs", reason, ("route", destination))
            owners[destination] = name


def _second_gateway(change: Change, family: Family, links: Links) -> Iterator[Problem]:
    def has_default_route(interface: Interface) -> bool:
        settings, link = addressing(interface, family), links.get(interface.addresses_from or interface.name)
        is_leased = family == "ipv4" and settings.method == "dhcp" and bool(settings.leased and link and link.gateway)
        return bool(settings.gateway) or is_leased

    before = [name for name, each in change.before.items() if has_default_route(each)]
    after = [name for name, each in change.after.items() if has_default_route(each)]
    if len(after) > max(len(before), 1):
        first = min(after, key=lambda name: name not in before)
        reason = Message("A default gateway already exists on {name}. A node can have only one.", name=first)
        yield Problem(f"gateway{FAMILIES[family]}", reason)
