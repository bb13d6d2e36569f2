"""Decide how this node provides a VNet, or why it cannot. Pure."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace

from cluster.guests.vlans import Vlan
from cluster.message import Message, listed
from cluster.network.sdn.model import Vnet
from cluster.network.vnets.routes import Route, overlapping, towards
from cluster.network.vnets.ruleset import gateways_of
from cluster.node.guest_networks import vlan_plan
from cluster.node.guest_networks.vlan_plan import Link, Links

GROUP = "8007"  # the device group of the VNets' interfaces; no others are changed or deleted
GUEST_PORT = re.compile(r"(tap|veth)[0-9]+i[0-9]+")
DEFAULT_MTU = 1500
VXLAN_OVERHEAD, VXLAN_OVERHEAD_IPV6 = 50, 70
_TRANSIENT = re.compile(r"lo|vnet[0-9]+|veth.*|tapprobe[0-9]+")
PEERS_NAMED_MAX = 5


@dataclass(frozen=True, slots=True)
class Tunnel:
    """`local` is the source address; if it is unspecified, the route decides. `remotes` are the other peers."""

    name: str
    local: str
    remotes: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Plan:
    """A VNet with a `problem` is not set up, but what exists of it stays."""

    vnet: Vnet
    mtu: int = 0
    vlan: Vlan | None = None
    tunnel: Tunnel | None = None
    problem: str = ""
    warning: str = ""

    @property
    def uplinks(self) -> tuple[str, ...]:
        return (self.vlan.uplink, self.vlan.parent_port) if self.vlan else (self.tunnel.name,) if self.tunnel else ()


def is_ours(link: Link) -> bool:
    return link.get("group") == GROUP


def host_interfaces(links: Links) -> list[str]:
    """Without those of VNets, VLAN bridges and guests."""
    own = (name for name, link in links.items() if not is_ours(link) and not vlan_plan.is_ours(link))
    return sorted(
        name
        for name in own
        if not GUEST_PORT.fullmatch(name) and not (_TRANSIENT.fullmatch(name) and not _global_addresses(links[name]))
    )


def addresses_of(link: Link) -> set[str]:
    """As `ip address` takes them, without the link-local ones."""
    return {
        each["local"] + (f" peer {each['address']}" if "address" in each else "") + f"/{each['prefixlen']}"
        for each in _global_addresses(link)
    }


def gateway_addresses(vnet: Vnet) -> set[str]:
    """The kernel adds and deletes the route to a peer together with the address.

    With `arp_ignore`, it answers no ARP request for an address that has a peer, so the plain one is needed too."""
    subnets = gateways_of(vnet)
    plain = {f"{each.gateway}/{each.cidr.partition('/')[2]}" for each in subnets}
    return plain | {f"{each.gateway} peer {each.cidr}" for each in subnets if each.is_point_to_point}


def plan_of(vnet: Vnet, peers: Sequence[str], links: Links, routes: Sequence[Route], nodes: Collection[str]) -> Plan:
    """`routes` are the host's own, `peers` the endpoints of a VXLAN zone, and `nodes` the addresses of all nodes."""
    match vnet.zone.type:
        case "simple":
            plan = _simple(vnet, links, routes, nodes)
        case "vlan":
            plan = _vlan(vnet, links)
        case "vxlan":
            plan = _vxlan(vnet, peers, links, routes)
    for name in (vnet.name, *plan.uplinks):
        if name in links and not is_ours(links[name]):
            problem = Message("The node already has an interface {name}. Rename it, or the VNet.", name=name)
            return replace(plan, problem=problem)
    return plan


def _simple(vnet: Vnet, links: Links, routes: Sequence[Route], nodes: Collection[str]) -> Plan:
    uplinks = [min(_mtu_of(each, links), DEFAULT_MTU) for each in routes if each.is_default]
    plan = Plan(vnet, vnet.zone.mtu or min(uplinks, default=_current_mtu(vnet, links) or DEFAULT_MTU))
    for gateway in sorted({each.gateway for each in vnet.subnets if each.is_point_to_point}):
        if _is_other_host(gateway, links, routes, nodes):
            problem = Message(
                "The gateway {address} may belong to another host. Use this node's own address, "
                "and limit the zone to this node.",
                address=gateway,
            )
            return replace(plan, problem=problem)
    for subnet in gateways_of(vnet):
        if route := overlapping(subnet.cidr, routes):
            reason = Message(
                "Subnet {cidr} overlaps the node's route to {network} on {interface}. Use another subnet.",
                cidr=subnet.cidr,
                network=route.network,
                interface=route.interface,
            )
            # A route that appears later must not cut off running guests.
            is_set_up = gateway_addresses(vnet) <= addresses_of(links.get(vnet.name, {}))
            return replace(plan, warning=reason) if is_set_up else replace(plan, problem=reason)
    return plan


def _is_other_host(address: str, links: Links, routes: Sequence[Route], nodes: Collection[str]) -> bool:
    """A node that took such an address could no longer reach its owner."""
    if any(
        each["local"] == address for link in links.values() if not is_ours(link) for each in _global_addresses(link)
    ):
        return False
    return address in nodes or any(each.gateway == address for each in routes) or bool(overlapping(address, routes))


def _vlan(vnet: Vnet, links: Links) -> Plan:
    zone = vnet.zone
    vlan = Vlan(zone.bridge, vnet.tag, vnet=vnet.name)
    limit = links.get(zone.bridge, {}).get("mtu", 0)
    problem = vlan_plan.parent_problem(zone.name, vlan, links)
    if vnet.vlan_aware or not zone.mac_learning:
        option = "vlanaware" if vnet.vlan_aware else "bridge-disable-mac-learning"
        problem = Message("The option {option} is not supported in a VLAN zone. Remove it.", option=option)
    elif not problem and zone.mtu > limit:
        problem = Message(
            "The zone's MTU {mtu} exceeds the MTU of {bridge} ({limit}). Lower the zone's MTU or raise the bridge's.",
            mtu=zone.mtu,
            bridge=zone.bridge,
            limit=limit,
        )
    return Plan(vnet, zone.mtu or limit, vlan=vlan, problem=problem)


def _vxlan(vnet: Vnet, peers: Sequence[str], links: Links, routes: Sequence[Route]) -> Plan:
    holders = {each["local"]: name for name, link in links.items() for each in link.get("addr_info", ()) if each}
    own, remotes = [each for each in peers if each in holders], tuple(each for each in peers if each not in holders)
    is_ipv6 = any(":" in each for each in peers)
    tunnel = Tunnel(f"vxlan_{vnet.name}", own[0] if own else "::" if is_ipv6 else "0.0.0.0", remotes)
    if is_ipv6 and not all(":" in each for each in peers):
        problem = Message("The peers mix IPv4 and IPv6 addresses. Set the zone's peers to addresses of one version.")
        return Plan(vnet, tunnel=tunnel, problem=problem)
    paths = {each: towards(each, routes) for each in remotes}
    underlay = [_mtu_of(each, links) for each in paths.values() if each]
    underlay = underlay or [links[holders[each]]["mtu"] for each in own if holders[each] != "lo"]
    overhead = VXLAN_OVERHEAD_IPV6 if is_ipv6 else VXLAN_OVERHEAD
    limit = min(underlay) - overhead if underlay else _current_mtu(vnet, links) or DEFAULT_MTU - overhead
    warnings = _vxlan_warnings(vnet, limit, bool(own), [each for each, route in paths.items() if not route])
    return Plan(vnet, vnet.zone.mtu or limit, tunnel=tunnel, warning=next(warnings, ""))


def _vxlan_warnings(vnet: Vnet, limit: int, is_peer: bool, unreachable: Sequence[str]) -> Iterator[str]:
    if unreachable:
        yield Message("The node has no route to the peers {peers}.", peers=listed(unreachable, PEERS_NAMED_MAX))
    if not is_peer:
        yield Message("No peer of the zone is an address of this node, so the other nodes may drop its traffic.")
    if vnet.zone.mtu > limit:
        yield Message(
            "The zone's MTU {mtu} is too large for the network between the nodes, so large packets are fragmented or "
            "lost. Lower it to {limit}.",
            mtu=vnet.zone.mtu,
            limit=limit,
        )


def _mtu_of(route: Route, links: Links) -> int:
    return route.mtu or int(links.get(route.interface, {}).get("mtu", DEFAULT_MTU))


def _current_mtu(vnet: Vnet, links: Links) -> int:
    """Kept while the uplink is down."""
    return int(links.get(vnet.name, {}).get("mtu", 0))


def _global_addresses(link: Link) -> list[Link]:
    return [each for each in link.get("addr_info", ()) if each.get("scope") == "global"]
