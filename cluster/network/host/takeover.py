"""Moves addresses between a bridge or bond and its port, together with everything that belongs to them.

Clients of Proxmox VE's API move an address in two calls, and cannot mention routes, DNS servers or MAC addresses. So a
move is recognized from the layouts before and after it, no matter which calls produced it.
"""

from __future__ import annotations

from ipaddress import ip_interface

from msgspec.structs import replace

from cluster.message import Message
from cluster.network.host.model import Addressing, Change, Interface, Layout
from cluster.network.host.topology import (
    DYNAMIC,
    FAMILIES,
    addressing,
    beneath,
    has_addresses,
    holders,
    is_addressed,
    is_on_link,
    is_portless_bridge,
    mac_of,
    master_of,
    ports_field,
    uplinks,
    with_addressing,
)
from cluster.network.host.values import refused


def take_over(layout: Layout, name: str) -> dict[str, Interface]:
    """The interface gets the addresses and the MTU of its ports. A bond also replaces its members in their bridge."""
    after, master = dict(layout), layout[name]
    ports = [layout[each] for each in master.ports if each in layout and each != name]
    donors = [each for each in ports if has_addresses(each)]
    if len(donors) + has_addresses(master) > 1:
        names = ", ".join(each.name for each in (master, *donors) if has_addresses(each))
        reason = Message("Several interfaces have addresses: {names}. Remove all but one first.", names=names)
        raise refused(ports_field(master), reason)
    for donor in donors:
        after[donor.name], master = _moved(donor, master)
    mtu = master.mtu or max((each.mtu for each in ports), default=0)
    after[name] = replace(master, mtu=mtu)
    for port in ports:
        if mtu and port.mtu != mtu and (master.type == "bridge" or port.mtu):
            after[port.name] = replace(after[port.name], mtu=mtu)
    for bridge in layout.values() if master.type == "bond" else ():
        if bridge.type == "bridge" and set(bridge.ports) & set(master.ports):
            after[bridge.name] = replace(bridge, ports=tuple(sorted({*bridge.ports, name} - set(master.ports))))
    return after


def give_back(layout: Layout, name: str) -> dict[str, Interface]:
    """The reverse of `take_over`, for an interface that is about to be deleted."""
    after, master = dict(layout), layout[name]
    ports = [layout[each] for each in master.ports if each in layout]
    if not ports:
        return after
    heir = next((each for each in ports if mac_of(layout, each.name) == master.mac), ports[0])
    _, heir = _moved(master, heir)
    after[heir.name] = replace(heir, mtu=heir.mtu or master.mtu, autostart=heir.autostart or master.autostart)
    if bridge := master_of(layout, name):
        after[bridge.name] = replace(bridge, ports=tuple(sorted({*bridge.ports, heir.name} - {name})))
    return after


def with_clean_ports(before: Layout, after: Layout, name: str) -> dict[str, Interface]:
    """IPv6 autoconfiguration does not work on a port, so it moves up from the ports that the interface has gained."""
    result = dict(after)
    for port in set(after[name].ports) - set(before[name].ports if name in before else ()):
        if port in after and after[port].ipv6.method == "auto" and not after[port].ipv6.addresses:
            result[port] = replace(after[port], ipv6=Addressing())
            if after[port].ipv6.leased and result[name].ipv6.method == "manual":
                result[name] = replace(result[name], ipv6=after[port].ipv6)
    return result


def with_companions(host: Layout, previous: Layout, edited: Layout) -> dict[str, Interface]:
    """If the edit completes a move, the secondary addresses, routes and DNS settings follow."""
    after, known = dict(edited), _sources(host, previous)
    for name, source in _sources(host, edited).items():
        if known.get(name) != source:
            after[name] = _inherited(after[name], host[source], after)
            if source in after and not has_addresses(after[source]):
                after[name] = _with_routing(after[name], after[source])
                after[source] = replace(after[source], dns_domains=(), forwarding=False, proxy_arp=False)
    for name, interface in after.items():
        if name in previous and interface != previous[name]:
            after[name] = _without_stranded_routes(previous[name], interface)
    return after


def completed(before: Layout, wanted: Layout) -> Change:
    """Adds what follows from the settings: the source of moved addresses, their leases, and MAC addresses."""
    after, sources = dict(wanted), _sources(before, wanted)
    for name, source in sources.items():
        interface = replace(after[name], addresses_from=source)
        for family in FAMILIES:
            old, new = addressing(before[source], family), addressing(interface, family)
            if new.method == old.method and _is_same_segment(before, source, wanted, name):
                interface = with_addressing(interface, family, replace(new, leased=old.leased))
        after[name] = interface
    for name, interface in after.items():
        if master_of(after, name) and not master_of(before, name):
            after[name] = replace(interface, ipv6=replace(interface.ipv6, leased=()))
    for type_ in ("bond", "bridge"):  # a bridge may take the MAC address of a new bond
        for name, interface in after.items():
            if interface.type == type_ and interface.ports and not interface.read_only:
                after[name] = replace(interface, mac=_mac(before, after, interface))
    return Change(dict(before), after)


def _moved(source: Interface, target: Interface) -> tuple[Interface, Interface]:
    return (
        replace(source, ipv4=Addressing(), ipv6=Addressing(), dns_domains=(), forwarding=False, proxy_arp=False),
        replace(_with_routing(target, source), ipv4=source.ipv4, ipv6=source.ipv6, dns_domains=source.dns_domains),
    )


def _with_routing(target: Interface, source: Interface) -> Interface:
    return replace(
        target, forwarding=target.forwarding or source.forwarding, proxy_arp=target.proxy_arp or source.proxy_arp
    )


def _sources(before: Layout, after: Layout) -> dict[str, str]:
    """For each interface that receives the addresses of another one, the name of that one."""
    owners, heirs, found = holders(before), holders(after), dict[str, str]()
    clients = [name for name, each in before.items() if {each.ipv4.method, each.ipv6.method} & {*DYNAMIC}]
    clients = [name for name in clients if before[name] != after.get(name)]
    for name, interface in after.items():
        for cidr in (*interface.ipv4.addresses, *interface.ipv6.addresses):
            address = str(ip_interface(cidr).ip)
            is_kept = name in before and address in holders({name: before[name]})
            source = name if is_kept else owners.get(address, name)
            is_borrowed = heirs[address] != name and is_portless_bridge(interface)
            if (
                source != name
                and not is_borrowed
                and (source not in after or address not in holders({source: after[source]}))
            ):
                found.setdefault(name, source)
        for source in clients:
            if _hands_over_client(before, source, after, name):
                found.setdefault(name, source)
    return found


def _hands_over_client(before: Layout, source: str, after: Layout, target: str) -> bool:
    """Whether DHCP or autoconfiguration ends on the source and begins on the target."""

    def method(layout: Layout, name: str, family: str) -> str:
        return str(getattr(layout[name], family).method) if name in layout else "manual"

    return any(
        (moved := method(before, source, family)) in DYNAMIC
        and (moved == "dhcp" or (before[source].ipv6.leased and not has_addresses(before[source])))
        and method(after, source, family) != moved
        and method(before, target, family) != moved == method(after, target, family)
        and _is_same_segment(before, source, after, target)
        for family in FAMILIES
    )


def _is_same_segment(before: Layout, source: str, after: Layout, target: str) -> bool:
    def vlans(layout: Layout, name: str) -> set[int]:
        return {each.vlan_id for each in beneath(layout, name) if each.type == "vlan"}

    return bool(uplinks(before, source) & uplinks(after, target)) and vlans(before, source) == vlans(after, target)


def _inherited(target: Interface, source: Interface, layout: Layout) -> Interface:
    taken = holders(layout)
    for family in FAMILIES:
        old, new = addressing(source, family), addressing(target, family)
        if not is_addressed(new):
            continue
        has_primary = bool(old.addresses) and old.addresses[0] in new.addresses
        secondary = (each for each in old.addresses if has_primary and str(ip_interface(each).ip) not in taken)
        new = replace(new, addresses=(*new.addresses, *secondary), dns_servers=new.dns_servers or old.dns_servers)
        kept = addressing(layout[source.name], family).routes if source.name in layout else ()
        routes = (each for each in old.routes if each not in (*new.routes, *kept))
        reachable = (
            each for each in routes if not each.gateway or new.method in DYNAMIC or is_on_link(each.gateway, new)
        )
        target = with_addressing(target, family, replace(new, routes=(*new.routes, *reachable)))
    return replace(target, dns_domains=target.dns_domains or source.dns_domains)


def _without_stranded_routes(old: Interface, new: Interface) -> Interface:
    """The kernel would refuse a route whose gateway was in a subnet that the interface has left."""
    for family in FAMILIES:
        was, now = addressing(old, family), addressing(new, family)
        if now.method == "static":
            routes = tuple(
                each
                for each in now.routes
                if not each.gateway or is_on_link(each.gateway, now) or not is_on_link(each.gateway, was)
            )
            new = with_addressing(new, family, replace(now, routes=routes))
    return new


def _mac(before: Layout, after: Layout, interface: Interface) -> str:
    """DHCP servers and hosting providers identify a host by its MAC address, so it stays with the IP addresses."""
    name, source = interface.name, interface.addresses_from
    if source and _is_same_segment(before, source, after, name):
        return mac_of(before, source)
    if name in before and not _is_mac_released(before, after, name):
        return interface.mac

    def rank(port: str) -> tuple[bool, bool]:
        return master_of(before, port) is None, port != interface.bond_primary

    return mac_of(after, min(interface.ports, key=rank))


def _is_mac_released(before: Layout, after: Layout, name: str) -> bool:
    """Whether the NIC that lent the interface its MAC address is now used elsewhere."""
    return any(
        each in after and after[each].mac == before[name].mac and (master_of(after, each) or has_addresses(after[each]))
        for each in uplinks(before, name) - uplinks(after, name)
    )
