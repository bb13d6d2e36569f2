"""The facts about this host and its cluster that filters need: addresses, ports and service names."""

from __future__ import annotations

import contextlib
import ipaddress
import re
import socket
from collections.abc import Mapping
from functools import cache
from pathlib import Path

from cluster.ceph import addresses as ceph_addresses
from cluster.ceph.config import DEPLOYMENT
from cluster.firewall.filters import Network, VnetTraffic
from cluster.formats.transport import read_transports
from cluster.health.survey import UDP_PORT, UDP_PORTS
from cluster.model import ClusterState
from cluster.network.sdn.applied import applied
from cluster.network.sdn.files import Read
from cluster.network.sdn.model import Sdn
from cluster.network.vnets.dhcp import DNS_PORT, served_subnets
from cluster.network.vnets.peers import peers_of
from cluster.network.vnets.ruleset import gateways_of
from cluster.node.guest_networks.nat import nat_bridges
from cluster.node.host.interfaces import addresses_by_interface


def network_of(
    name: str, state: ClusterState | None, own_address: str, port: int, read: Read, node_addresses: Mapping[str, str]
) -> Network:
    """Another node's local network is known only if this node is in it too. Its NAT bridges are assumed to be the
    same."""
    nodes, corosync_conf = state.nodes if state else (), read("corosync.conf") or b""
    address = next((each.address for each in nodes if each.name == name and each.address), own_address)
    links = sorted({link.address for each in nodes for link in each.links if is_address(link.address)})
    every = sorted({*links, *(each.address for each in nodes if is_address(each.address))})
    ports = [f"{UDP_PORT}:{UDP_PORT + UDP_PORTS - 1}"]
    ports += [
        each.decode() for each in re.findall(rb"mcastport\s*:\s*([0-9]{1,5})", corosync_conf) if int(each) < 65536
    ]
    has_witness = bool(re.search(rb"(?m)^\s*device\s*{", corosync_conf))
    transports = read_transports(read("datacenter.cfg") or b"")
    ceph = set[str]()
    if read(DEPLOYMENT):  # without a public network, Ceph uses the nodes' own addresses
        monitors = (each for node in nodes for each in ceph_addresses.of_monitors(read, node.name))
        ceph.update(ceph_addresses.subnets(read) or every, filter(is_address, monitors))
    return Network(
        attached(address)[1],
        tuple(every),
        port,
        ",".join(ports),
        has_witness,
        tuple(links),
        nat_bridges(),
        tuple(sorted({transports.migration.network, transports.replication.network} - {""})),
        _vnet_traffic(name, applied(read), node_addresses),
        tuple(sorted(ceph)),
    )


def _vnet_traffic(node: str, sdn: Sdn, node_addresses: Mapping[str, str]) -> VnetTraffic:
    vnets = [each for each in sdn.vnets.values() if each.zone.is_on(node)]
    zones = dict.fromkeys(each.zone for each in vnets if each.zone.type == "vxlan")
    forwards = (each for vnet in vnets for subnet in gateways_of(vnet) for each in subnet.port_forwards)
    return VnetTraffic(
        tuple(each.name for each in vnets),
        tuple((each.name, DNS_PORT) for each in vnets if served_subnets(each)),
        tuple((each.vxlan_port, peers_of(each, node_addresses)) for each in zones),
        tuple((each.protocol, each.address, each.target_port) for each in forwards),
    )


def is_address(text: str) -> bool:
    try:
        return bool(ipaddress.ip_address(text)) and "%" not in text
    except ValueError:
        return False


def attached(address: str) -> tuple[str, str]:
    """The interface and the local network that contain the address. Without one: no name, and the address itself."""
    if not is_address(address):
        return "", ""
    found = []
    for name, owns in addresses_by_interface().items():
        for own in (each for each in owns if each.family in (socket.AF_INET, socket.AF_INET6) and each.netmask):
            length = int(ipaddress.ip_address(str(own.netmask))).bit_count()
            network = ipaddress.ip_network((own.address.partition("%")[0], length), strict=False)
            if ipaddress.ip_address(address) in network:
                found.append((length, name, str(network)))
    return max(found, default=(0, "", address))[1:]


def own_address_towards(address: str) -> str:
    """The source address that the routing table selects, or empty. Nothing is sent."""
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    with contextlib.suppress(OSError), socket.socket(family, socket.SOCK_DGRAM) as probe:
        probe.connect((address, 9))
        return str(probe.getsockname()[0])
    return ""


@cache
def services() -> dict[str, int]:
    try:
        lines = re.findall(r"(?m)^(\S+)\s+([0-9]+)/(?:tcp|udp)([^#\n]*)", Path("/etc/services").read_text("latin-1"))
    except OSError:
        return {}
    return {name.lower(): int(port) for first, port, more in reversed(lines) for name in (first, *more.split())}
