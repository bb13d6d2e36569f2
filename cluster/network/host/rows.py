"""Describes interfaces with the field names and JSON types of Proxmox VE's API."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import ip_interface
from itertools import zip_longest
from typing import Literal

from cluster.network.host.diff import option_lines
from cluster.network.host.model import Change, Interface, Link, Links
from cluster.network.host.topology import (
    DYNAMIC,
    FAMILIES,
    Family,
    addressing,
    direct_routes,
    has_addresses,
    holders,
    master_of,
    secondary_addresses,
)
from cluster.network.host.usage import Usage
from cluster.network.host.values import ranges_text
from cluster.network.sdn.model import Vnet

Row = dict[str, str | int | list[str | int]]
_TYPE_ORDER = ("eth", "bond", "bridge", "vlan", "unknown")
_FIRST_PRIORITY = 2  # 1 is the loopback interface


def listing(change: Change, links: Links) -> list[Row]:
    """The pending state, by name. A row has one address of each family, so an interface with more has several rows."""
    priorities = _priorities(change)
    return [
        row
        for name in sorted(change.after)
        for row in _rows(change, change.after[name], links, priorities.get(name, 0))
    ]


def detailed(change: Change, usage: Usage) -> list[Row]:
    """One row for each interface, including those that are about to be deleted, with its state and its users."""
    owners, changed, rows = holders(change.before) | holders(change.after), change.names, []
    for name, interface in sorted((change.before | change.after).items()):
        link = usage.links.get(name, Link())
        extra = (each for family in FAMILIES for each in secondary_addresses(addressing(interface, family)))
        details: Row = {
            "state": state(change, name) if name in changed else "",
            "mac": interface.mac,
            "speed": link.speed_mbit,
            "link-mtu": link.mtu,
            "addresses": list(link.addresses),
            "extra-cidrs": " ".join(extra),
            "routed-cidrs": " ".join((*direct_routes(interface.ipv4), *direct_routes(interface.ipv6))),
            "forwarding": int(interface.forwarding),
            "proxy-arp": int(interface.proxy_arp),
            "wireless": int(link.kind == "wlan"),
            "read-only": interface.read_only,
            "active-slave": link.active_member,
            "corosync-links": [
                number for number, address in sorted(usage.corosync.items()) if owners.get(address) == name
            ],
            "guests": sorted({nic.guest_id for nic in usage.nics if nic.bridge == name}),
        }
        rows.append(next(_rows(change, interface, usage.links, 0)) | _filled(details) | {"carrier": int(link.carrier)})
    return rows


def vnet_row(vnet: Vnet, links: Links) -> Row:
    row: Row = {
        "comments": vnet.alias,
        "bridge_vlan_aware": int(vnet.vlan_aware),
        "nat": int(vnet.zone.type == "simple"),
    }
    return {"iface": vnet.name, "type": "vnet", "active": int(links.get(vnet.name, Link()).active), **_filled(row)}


def state(change: Change, name: str) -> Literal["new", "changed", "deleted"]:
    """Of an interface in `change.names`."""
    return "new" if name not in change.before else "changed" if name in change.after else "deleted"


def _priorities(change: Change) -> dict[str, int]:
    """The order in which a configuration file would list the interfaces. A NIC without settings is not in it."""
    configured = [
        each
        for each in change.after.values()
        if each.type != "eth" or each.autostart or each.mtu or has_addresses(each) or master_of(change.after, each.name)
    ]
    configured.sort(key=lambda each: (_TYPE_ORDER.index(each.type), each.name))
    return {each.name: place for place, each in enumerate(configured, _FIRST_PRIORITY)}


def _rows(change: Change, interface: Interface, links: Links, priority: int) -> Iterator[Row]:
    link, source = links.get(interface.name, Link()), links.get(interface.addresses_from or interface.name, Link())
    four, six = (_addresses(change, interface, family, link) for family in FAMILIES)
    has_four, has_six = four or interface.ipv4.method != "manual", six or interface.ipv6.method != "manual"
    search = [f"dns-search {' '.join(interface.dns_domains)}"] if interface.dns_domains else []
    optional: Row = {
        "exists": int(link.physical),
        "autostart": int(interface.autostart),
        "priority": priority,
        "gateway": interface.ipv4.gateway or (source.gateway if _is_leased(interface, "ipv4") else ""),
        "gateway6": interface.ipv6.gateway or (source.gateway6 if _is_leased(interface, "ipv6") else ""),
        "mtu": str(interface.mtu or ""),
        "comments": interface.comments.rstrip("\n") + "\n" if interface.comments else "",
        "options": [*option_lines(interface.ipv4), *search],
        "options6": list(option_lines(interface.ipv6)),
        "altnames": list(link.alternative_names),
        "nat": int(link.nat),
        "advice": link.advice,
    }
    row: Row = {
        "iface": interface.name,
        "type": link.kind or interface.type,
        "active": int(link.active),
        "families": ["inet", "inet6"] if has_four and has_six else ["inet6"] if has_six else ["inet"],
        "method": interface.ipv4.method,
        "method6": interface.ipv6.method,
        **_filled(optional | _fields_of_type(interface, link)),
    }
    for cidr, cidr6 in zip_longest(four or [""], six, fillvalue=""):
        yield row | _address_fields(cidr, "") | _address_fields(cidr6, "6")


def _is_leased(interface: Interface, family: Family) -> bool:
    return bool(addressing(interface, family).leased)


def _addresses(change: Change, interface: Interface, family: Family, link: Link) -> list[str]:
    """The primary address comes first. Those that another program has added come last."""
    settings, configured = addressing(interface, family), holders(change.before) | holders(change.after)
    own = (
        (*settings.leased, *settings.addresses)
        if settings.method in DYNAMIC
        else (*settings.addresses, *settings.leased)
    )
    others = (each for each in link.addresses if each.partition("/")[0] not in configured)
    return [*own, *(each for each in others if (":" in each) == (family == "ipv6"))]


def _address_fields(cidr: str, suffix: str) -> Row:
    if not cidr:
        return {}
    address = ip_interface(cidr)
    return {
        f"cidr{suffix}": address.with_prefixlen,
        f"address{suffix}": str(address.ip),
        f"netmask{suffix}": str(address.network.prefixlen),
    }


def _fields_of_type(interface: Interface, link: Link) -> Row:
    ports = " ".join(sorted(interface.ports))
    if interface.type == "bridge":
        return {
            "bridge_ports": ports,
            "bridge_stp": "on" if link.stp else "off",
            "bridge_fd": "" if link.stp else "0",
            "bridge_vlan_aware": int(interface.vlan_aware),
            "bridge_vids": ranges_text(interface.vlan_ids),
        }
    if interface.type == "bond":
        return {
            "slaves": ports,
            "bond_mode": interface.bond_mode,
            "bond_miimon": str(link.miimon_ms or ""),
            "bond-primary": interface.bond_primary,
            "bond_xmit_hash_policy": interface.bond_hash_policy,
        }
    return {"vlan-id": str(interface.vlan_id or ""), "vlan-raw-device": interface.vlan_parent}


def _filled(row: Row) -> Row:
    return {key: value for key, value in row.items() if value}
