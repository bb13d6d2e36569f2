"""The cluster's virtual networks, as every node has to provide them."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Literal

DHCP6_PREFIX_MIN = 64  # dnsmasq refuses larger networks
VXLAN_PORT = 4789


@dataclass(frozen=True, slots=True)
class Zone:
    name: str
    type: Literal["simple", "vlan", "vxlan"]
    nodes: frozenset[str] = frozenset()  # empty: all
    mtu: int = 0  # 0: derived from the uplink
    bridge: str = ""  # vlan
    mac_learning: bool = True  # vlan
    peers: tuple[str, ...] = ()  # vxlan; empty: the addresses of the zone's nodes
    vxlan_port: int = VXLAN_PORT
    dhcp: bool = False  # simple

    def is_on(self, node: str) -> bool:
        return not self.nodes or node in self.nodes


@dataclass(frozen=True, slots=True)
class PortForward:
    """From a port of the node's own addresses to a guest, on the node where that guest runs."""

    protocol: Literal["tcp", "udp"]
    port: int
    address: str
    target_port: int
    guest_id: int = 0  # if the forward follows a guest's address


@dataclass(frozen=True, slots=True)
class Subnet:
    cidr: str
    gateway: str = ""
    snat: bool = False
    dhcp_ranges: tuple[tuple[str, str], ...] = ()
    dhcp_dns_server: str = ""
    port_forwards: tuple[PortForward, ...] = ()

    @property
    def is_point_to_point(self) -> bool:
        """One IPv4 address with a gateway outside it, which is how hosting providers route additional addresses."""
        address, _, length = self.cidr.partition("/")
        return length == "32" and ":" not in address + self.gateway and self.gateway not in ("", address)


@dataclass(frozen=True, slots=True)
class Vnet:
    """`name` is also the name of its bridge. `tag` is the VLAN ID or the VNI."""

    name: str
    zone: Zone
    tag: int = 0
    alias: str = ""
    vlan_aware: bool = False
    isolate_ports: bool = False
    subnets: tuple[Subnet, ...] = ()


@dataclass(frozen=True, slots=True)
class Allocation:
    """An address in IPAM. One that was `reserved` by hand outlasts its guest, and has `guest_id` 0 without one."""

    zone: str
    subnet: str
    address: str
    mac: str = ""
    guest_id: int = 0
    hostname: str = ""
    reserved: bool = False


@dataclass(frozen=True, slots=True)
class Sdn:
    """`version` rises with every apply. If the file is `damaged`, the networks should stay as they are."""

    version: int = 0
    zones: dict[str, Zone] = field(default_factory=dict)
    vnets: dict[str, Vnet] = field(default_factory=dict)
    damaged: bool = False
