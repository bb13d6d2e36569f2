"""The filters that a packet passes, with the address translation of the VNets on its way. Pure."""

from __future__ import annotations

import ipaddress
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, replace
from typing import NamedTuple

from cluster.firewall.nics import Nic
from cluster.firewall.protocols import PROTOCOLS
from cluster.firewall.verdicts import Packet
from cluster.message import Message
from cluster.network.sdn.model import Sdn, Subnet, Vnet
from cluster.network.vnets.dhcp import DNS_PORT, served_subnets
from cluster.network.vnets.ruleset import gateways_of

_DNS = {(PROTOCOLS["tcp"], 53), (PROTOCOLS["udp"], 53)}


@dataclass(frozen=True, slots=True)
class End:
    """An end outside the cluster has only an address."""

    address: str
    node: str = ""
    guest_id: int = 0
    nic: Nic | None = None

    @property
    def place(self) -> str:
        return f"/vms/{self.guest_id}" if self.guest_id else f"/nodes/{self.node}" if self.node else ""


class Hop(NamedTuple):
    """The filter `way` at `end`. `iface` is set where the route does not tell. With a `refusal`, the VNets' own rules
    drop the packet there."""

    end: End
    other: End
    way: str
    packet: Packet
    iface: str = ""
    refusal: str = ""


class Paths:
    """`at` returns the node or guest that has an address."""

    def __init__(self, sdn: Sdn, at: Callable[[str], End], node_addresses: Mapping[str, str]) -> None:
        self._at, self._node_addresses = at, node_addresses
        self._subnets = [(vnet, subnet) for vnet in sdn.vnets.values() for subnet in gateways_of(vnet)]

    def hops(self, source: End, dest: End, packet: Packet) -> Iterator[Hop]:
        """Includes the ends outside the cluster."""
        own = self._subnet_of(source)
        gateways = {each.gateway for vnet, each in self._subnets if vnet.zone.is_on(source.node)}
        if own and dest.address in gateways and not self._forwarded(dest, packet):
            vnet, subnet = own
            is_dns = (
                (packet.proto, packet.dport) in _DNS
                and dest.address == subnet.gateway
                and subnet in served_subnets(vnet)
            )
            dest = End(dest.address, source.node)
            yield Hop(source, dest, "out", packet)
            yield Hop(dest, source, "in", replace(packet, dport=DNS_PORT) if is_dns else packet, vnet.name)
        elif source.node == dest.node and not source.nic and (forwarded := self._forwarded(dest, packet)):
            yield from self._direct(source, *forwarded)
        elif own and not self._is_local(source, dest, packet):
            yield from self._outgoing(source, dest, packet, *own)
        else:
            yield Hop(source, dest, "out", packet, self._bridge_between(source, dest))
            yield from self._incoming(source, dest, packet)

    def _direct(self, node: End, guest: End, packet: Packet) -> Iterator[Hop]:
        yield Hop(node, guest, "out", packet, guest.nic.bridge if guest.nic else "")
        yield self._delivery(guest, node, node.node, packet)

    def _outgoing(self, source: End, dest: End, packet: Packet, vnet: Vnet, subnet: Subnet) -> Iterator[Hop]:
        yield Hop(source, dest, "out", packet)
        yield Hop(End("", source.node), dest, "forward", packet)
        far = self._subnet_of(dest) if dest.node == source.node else None
        if far and far[0].zone.name == vnet.zone.name:
            yield Hop(dest, source, "in", packet)
            return
        address = self._node_addresses.get(source.node, "")
        if subnet.snat and address and (":" in address) == (":" in packet.source):
            source, packet = End(address, source.node), replace(packet, source=address)
        yield from self._incoming(replace(source, node=""), dest, packet)

    def _incoming(self, source: End, dest: End, packet: Packet) -> Iterator[Hop]:
        node, found = End(dest.address, dest.node), self._subnet_of(dest)
        if forwarded := self._forwarded(dest, packet):
            guest, packet = forwarded
            yield Hop(node, source, "forward", packet)
            if source.nic and source.node == dest.node and (own := self._subnet_of(source)) == self._subnet_of(guest):
                packet = replace(packet, source=own[1].gateway) if own else packet  # hairpin NAT
            yield self._delivery(guest, source, dest.node, packet)
        elif found and not (source.node == dest.node and (not source.nic or self._subnet_of(source) == found)):
            refusal = Message(
                "VNet {vnet} is behind NAT on {node}. Connect to a port forward of that node.",
                vnet=found[0].name,
                node=dest.node,
            )
            yield Hop(node, source, "forward", packet, refusal=refusal if found[1].snat else "")
            yield Hop(dest, source, "in", packet)
        else:
            yield Hop(dest, source, "in", packet, self._bridge_between(dest, source))

    def _delivery(self, guest: End, source: End, node: str, packet: Packet) -> Hop:
        refusal = Message(
            "The port is forwarded to a guest that is on {other}, not on {node}.", other=guest.node, node=node
        )
        return Hop(guest, source, "in", packet, refusal=refusal if guest.node not in ("", node) else "")

    def _forwarded(self, dest: End, packet: Packet) -> tuple[End, Packet] | None:
        for vnet, subnet in self._subnets if dest.node and not dest.nic else ():
            for each in subnet.port_forwards if vnet.zone.is_on(dest.node) else ():
                is_match = (PROTOCOLS[each.protocol], each.port) == (packet.proto, packet.dport)
                if is_match and (":" in each.address) == (":" in dest.address):
                    return self._at(each.address), replace(packet, dest=each.address, dport=each.target_port)
        return None

    def _is_local(self, source: End, dest: End, packet: Packet) -> bool:
        """Whether a guest's packet is for its own node or subnet, so that the node does not route it elsewhere."""
        own = self._subnet_of(source)
        is_neighbour = own is not None and ipaddress.ip_address(packet.dest) in ipaddress.ip_network(own[1].cidr)
        return is_neighbour or (dest.node == source.node and not dest.nic)

    def _bridge_between(self, node: End, guest: End) -> str:
        found = self._subnet_of(guest) if not node.nic and node.node == guest.node else None
        return found[0].name if found else ""

    def _subnet_of(self, end: End) -> tuple[Vnet, Subnet] | None:
        """For a guest whose gateway is its node."""
        on_bridge = (each for each in self._subnets if end.nic and each[0].name == end.nic.bridge)
        return next(
            (each for each in on_bridge if ipaddress.ip_address(end.address) in ipaddress.ip_network(each[1].cidr)),
            None,
        )
