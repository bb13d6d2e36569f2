"""Queries on a layout: how its interfaces are stacked, and which addresses they hold."""

from __future__ import annotations

from ipaddress import IPv4Interface, IPv6Interface, ip_address, ip_interface
from typing import Literal

from msgspec.structs import replace

from cluster.network.host.model import Addressing, Interface, Layout

Family = Literal["ipv4", "ipv6"]
FAMILIES: dict[Family, str] = {"ipv4": "", "ipv6": "6"}  # with the suffix of their API parameters
DYNAMIC = ("dhcp", "auto")
DEFAULT_MTU = 1500


def addressing(interface: Interface, family: Family) -> Addressing:
    return interface.ipv4 if family == "ipv4" else interface.ipv6


def with_addressing(interface: Interface, family: Family, new: Addressing) -> Interface:
    return replace(interface, ipv4=new) if family == "ipv4" else replace(interface, ipv6=new)


def held(interface: Interface) -> list[IPv4Interface | IPv6Interface]:
    """The static and the leased addresses."""
    return [ip_interface(cidr) for each in (interface.ipv4, interface.ipv6) for cidr in (*each.addresses, *each.leased)]


def holders(layout: Layout) -> dict[str, str]:
    """The interface of each IP address. A routed bridge only borrows the address of the uplink."""
    interfaces = sorted(layout.items(), key=lambda each: not is_portless_bridge(each[1]))
    return {str(address.ip): name for name, interface in interfaces for address in held(interface)}


def is_portless_bridge(interface: Interface) -> bool:
    return interface.type == "bridge" and not interface.ports


def direct_routes(settings: Addressing) -> list[str]:
    """The destinations of the routes without a gateway."""
    return [each.destination for each in settings.routes if not each.gateway]


def is_addressed(settings: Addressing) -> bool:
    """IPv6 autoconfiguration does not count: the kernel enables it on every interface."""
    return bool(settings.addresses) or settings.method == "dhcp"


def has_addresses(interface: Interface) -> bool:
    return is_addressed(interface.ipv4) or is_addressed(interface.ipv6)


def secondary_addresses(settings: Addressing) -> tuple[str, ...]:
    return settings.addresses if settings.method in DYNAMIC else settings.addresses[1:]


def is_on_link(gateway: str, settings: Addressing) -> bool:
    """An address without a subnet, as hosting providers assign it, reaches any gateway directly."""
    address = ip_address(gateway)
    networks = [ip_interface(each).network for each in (*settings.addresses, *settings.leased)]
    is_link_local = address.version == 6 and address.is_link_local
    is_routed = any(address in ip_interface(each).network for each in direct_routes(settings))
    return is_link_local or is_routed or any(address in each or each.num_addresses == 1 for each in networks)


def lower(interface: Interface) -> tuple[str, ...]:
    return (interface.vlan_parent,) if interface.type == "vlan" and interface.vlan_parent else interface.ports


def beneath(layout: Layout, name: str) -> list[Interface]:
    """The interface itself, and then all that it is built on."""
    names = [name]
    for each in names:
        if each in layout:
            names += (below for below in lower(layout[each]) if below not in names)
    return [layout[each] for each in names if each in layout]


def uplinks(layout: Layout, name: str) -> set[str]:
    """The interfaces through which this one's traffic leaves the host."""
    return {each.name for each in beneath(layout, name) if each.type in ("eth", "unknown")}


def master_of(layout: Layout, name: str) -> Interface | None:
    return next((each for each in layout.values() if name in each.ports), None)


def mac_of(layout: Layout, name: str) -> str:
    return next((each.mac for each in beneath(layout, name) if each.mac), "")


def mtu_of(layout: Layout, name: str, depth: int = 8) -> int:
    """Without an MTU of its own, a bridge or VLAN follows the interfaces below it, and a bond member its bond."""
    interface, master = layout[name], master_of(layout, name)
    if interface.mtu:
        return interface.mtu
    if master is not None and master.type == "bond":
        return master.mtu or DEFAULT_MTU
    if interface.type == "bond" or not depth:
        return DEFAULT_MTU
    return min((mtu_of(layout, each, depth - 1) for each in lower(interface) if each in layout), default=DEFAULT_MTU)


def ports_field(interface: Interface) -> str:
    """The API parameter that names the interfaces below this one."""
    return {"bond": "slaves", "vlan": "vlan-raw-device"}.get(interface.type, "bridge_ports")
