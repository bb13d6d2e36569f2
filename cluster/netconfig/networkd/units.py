"""Reads the interfaces from their .network and .netdev files. Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from msgspec.structs import replace

from cluster.netconfig.declarative import ini, topology
from cluster.netconfig.declarative.ini import Document
from cluster.netconfig.networkd import addressing
from cluster.network.host.model import Interface, Layout

NOTES = "X-Quire"  # systemd ignores sections with this prefix


@dataclass(frozen=True)
class Unit:
    """A file, merged with its drop-ins."""

    path: Path
    document: Document
    drop_ins: tuple[Path, ...] = ()


@dataclass(frozen=True)
class Configuration:
    """By interface name. `iaids` has the identity association IDs that the DHCP clients use now."""

    networks: Mapping[str, Unit]
    netdevs: Mapping[str, Unit]
    iaids: Mapping[str, int]

    def network(self, name: str) -> Document:
        return self.networks[name].document.copy() if name in self.networks else Document()

    def netdev(self, name: str) -> Document:
        return self.netdevs[name].document.copy() if name in self.netdevs else Document()


def layout(configuration: Configuration, kernel: Layout) -> dict[str, Interface]:
    names = sorted({*configuration.networks, *configuration.netdevs} & kernel.keys())
    return {name: _interface(configuration, kernel[name]) for name in names}


def mtu(network: Document, netdev: Document) -> int:
    found = re.fullmatch("([0-9]{1,9}) ?(K?)B?", network.get("Link", "MTUBytes") or netdev.get("NetDev", "MTUBytes"))
    return int(found[1]) * (1024 if found[2] else 1) if found else 0


def starts(network: Document) -> bool:
    return network.get("Link", "ActivationPolicy") not in ("manual", "down", "always-down")


def untagged_vlans(network: Document) -> set[int]:
    return topology.parse_vlans([*network.words("BridgeVLAN", "PVID"), *network.words("BridgeVLAN", "EgressUntagged")])


def _interface(configuration: Configuration, found: Interface) -> Interface:
    name = found.name
    network, netdev = configuration.network(name), configuration.netdev(name)
    interface = replace(found, comments=ini.unquote(network.get(NOTES, "Comments")))
    if name in configuration.networks:
        interface = replace(
            interface,
            ipv4=addressing.read(network, 4),
            ipv6=addressing.read(network, 6),
            dns_domains=tuple(network.words("Network", "Domains")),
            mtu=mtu(network, netdev),
            autostart=starts(network),
        )
    if found.type not in ("bridge", "bond"):
        return interface
    key = found.type.title()
    members = {port: unit.document for port, unit in sorted(configuration.networks.items())}
    members = {port: document for port, document in members.items() if document.get("Network", key) == name}
    interface = replace(interface, ports=tuple(sorted({*members, *found.ports})))
    if found.type == "bond":
        primary = (port for port, document in members.items() if ini.boolean(document.get("Network", "PrimarySlave")))
        return replace(interface, bond_primary=next(primary, found.bond_primary))
    if not found.vlan_aware:
        return interface
    ids = topology.parse_vlans(network.words(NOTES, "VLANs"))
    for port in list(members.values())[:1]:
        ids = topology.parse_vlans(port.words("BridgeVLAN", "VLAN")) - (untagged_vlans(port) - ids)
    return replace(interface, vlan_ids=topology.vlan_ranges(ids))
