"""The nftables table of a node's VNets: NAT, port forwards, and what keeps the VNets apart from other networks.

It is separate from the firewall's tables because it is needed whether or not the firewall is enabled.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence

from cluster.network.sdn.model import Subnet, Vnet, Zone
from cluster.network.vnets.dhcp import DNS_PORT, served_subnets
from cluster.network.vnets.forwarding import Enabled

TABLE = "quire_vnets"
NOTHING = f"table inet {TABLE}\ndelete table inet {TABLE}\n"
_VNI = "@th,96,24"  # in the VXLAN header, which follows the UDP header
_NOT_FORWARDED = {"ip": ("127.0.0.0/8",), "ip6": ("::1", "fe80::/10")}
_QUOTABLE = re.compile(r'[^"\\*]+')

Peers = Mapping[str, Sequence[str]]  # by zone


def gateways_of(vnet: Vnet) -> list[Subnet]:
    """The subnets in which the node is the gateway."""
    return [each for each in vnet.subnets if each.gateway] if vnet.zone.type == "simple" else []


def ruleset(vnets: Sequence[Vnet], peers: Peers, enabled: Enabled, host_bridges: Collection[str]) -> str:
    if not vnets:
        return NOTHING
    routed = [each for each in vnets if gateways_of(each)]
    closed = [each.name for each in vnets if not gateways_of(each)]
    chains = {
        "input": ("filter hook input priority -10", _input(vnets, routed, closed, peers)),
        "forward": ("filter hook forward priority -10", _forward(vnets, routed, closed, peers, enabled, host_bridges)),
        "prerouting": ("nat hook prerouting priority -100", _destination_nat(routed, from_node=False)),
        "output": ("nat hook output priority -100", _destination_nat(routed, from_node=True)),
        "postrouting": ("nat hook postrouting priority 100", _source_nat(routed)),
    }
    text = ""
    for name, (hook, rules) in chains.items():
        if lines := "".join(f"    {rule}\n" for rule in rules):
            text += f"  chain {name} {{\n    type {hook}; policy accept;\n{lines}  }}\n"
    return f"{NOTHING}table inet {TABLE} {{\n{text}}}\n"


def _input(vnets: Sequence[Vnet], routed: Sequence[Vnet], closed: Sequence[str], peers: Peers) -> Iterator[str]:
    """VXLAN has no authentication: whoever reaches its port can inject frames. Other programs' VNIs are left alone."""
    if closed:
        yield f"iifname {_names(closed)} drop"
    for zone, tunnel in _tunnels(vnets):
        if routed:
            yield f"{tunnel} iifname {_names(each.name for each in routed)} drop"
        for family, addresses in _by_family(peers.get(zone.name, ())):
            yield f"{tunnel} {family} saddr {_set(addresses)} accept"
        yield f"{tunnel} drop"


def _forward(
    vnets: Sequence[Vnet],
    routed: Sequence[Vnet],
    closed: Sequence[str],
    peers: Peers,
    enabled: Enabled,
    host_bridges: Collection[str],
) -> Iterator[str]:
    # With br_netfilter, bridged frames pass here too, in and out of the same bridge.
    guarded = {name for name in (*enabled.ipv4, *enabled.ipv6) if _QUOTABLE.fullmatch(name)}
    bridges = [*closed, *(each.name for each in routed if not each.isolate_ports), *guarded.intersection(host_bridges)]
    if pairs := [f'"{name}" . "{name}"' for name in bridges]:
        yield f"iifname . oifname {_set(pairs)} accept"
    if closed:
        yield f"iifname {_names(closed)} drop"
    if not routed:
        return
    names = _names(each.name for each in routed)
    for zone, tunnel in _tunnels(vnets):  # masqueraded, a guest would pass for this node
        for family, addresses in _by_family(peers.get(zone.name, ())):
            yield f"iifname {names} {tunnel} {family} daddr {_set(addresses)} drop"
    for vnet in (each for each in routed if any(subnet.snat for subnet in each.subnets)):
        yield f'iifname "{vnet.name}" ct state invalid drop'  # such packets would leave without NAT
        for family, cidrs in _by_family(each.cidr for each in vnet.subnets):
            yield f'iifname "{vnet.name}" {family} saddr != {_set(cidrs)} drop'
    yield f"oifname {names} ct state established,related accept"
    yield f"oifname {names} ct status dnat accept"
    for vnet in routed:
        if vnet.isolate_ports:
            yield f'iifname "{vnet.name}" oifname "{vnet.name}" drop'
        for family, cidrs in _by_family(each.cidr for each in gateways_of(vnet) if each.snat):
            yield f'{family} daddr {_set(cidrs)} oifname "{vnet.name}" iifname != {_zone_of(vnet, routed)} drop'
    yield f"oifname {names} accept"
    for version, interfaces in (("ipv4", enabled.ipv4), ("ipv6", enabled.ipv6)):
        if own := guarded.intersection(interfaces):
            yield f"meta nfproto {version} iifname {_names(own)} drop"


def _destination_nat(routed: Sequence[Vnet], *, from_node: bool) -> Iterator[str]:
    for vnet in routed:
        for subnet in served_subnets(vnet):
            family = _family(subnet.gateway)
            arriving = "" if from_node else f'iifname "{vnet.name}" '
            to_dns = f"{family} daddr {subnet.gateway} meta l4proto {{ tcp, udp }} th dport 53"
            yield f"{arriving}{to_dns} {_dnat(subnet.gateway, DNS_PORT)}"
    subnets = [subnet for vnet in routed for subnet in gateways_of(vnet)]
    # A point-to-point gateway may be the node's own address, on which ports are forwarded.
    internal = {each.gateway for each in subnets if not each.is_point_to_point}
    for family, addresses in _by_family(each.gateway for each in subnets):
        gateways = internal.intersection(addresses)
        to_node = f"{family} daddr != {_set((*_NOT_FORWARDED[family], *gateways))} fib daddr type local"
        for each in (each for subnet in subnets if _family(subnet.cidr) == family for each in subnet.port_forwards):
            yield f"{each.protocol} dport {each.port} {to_node} {_dnat(each.address, each.target_port)}"


def _source_nat(routed: Sequence[Vnet]) -> Iterator[str]:
    for vnet in routed:
        subnets = gateways_of(vnet)
        for family, cidrs in _by_family(each.cidr for each in subnets if each.snat):
            yield f'iifname "{vnet.name}" {family} saddr {_set(cidrs)} oifname != {_zone_of(vnet, routed)} masquerade'
        # Hairpin: a guest that reaches its neighbour through a port forward must get the replies through the node.
        for family, cidrs in _by_family(each.cidr for each in subnets if each.port_forwards):
            yield f'oifname "{vnet.name}" {family} saddr {_set(cidrs)} ct status dnat masquerade'


def _tunnels(vnets: Iterable[Vnet]) -> Iterator[tuple[Zone, str]]:
    """Each VXLAN zone with the match for its packets."""
    by_zone: dict[Zone, list[str]] = {}
    for each in vnets:
        if each.zone.type == "vxlan":
            by_zone.setdefault(each.zone, []).append(str(each.tag))
    return ((zone, f"udp dport {zone.vxlan_port} {_VNI} {_set(tags)}") for zone, tags in by_zone.items())


def _zone_of(vnet: Vnet, routed: Iterable[Vnet]) -> str:
    """The VNets of one zone reach each other without NAT."""
    return _names(each.name for each in routed if each.zone.name == vnet.zone.name)


def _by_family(addresses: Iterable[str]) -> Iterable[tuple[str, list[str]]]:
    found: dict[str, list[str]] = {}
    for each in addresses:
        found.setdefault(_family(each), []).append(each)
    return found.items()


def _family(address: str) -> str:
    return "ip6" if ":" in address else "ip"


def _dnat(address: str, port: int) -> str:
    return f"dnat ip6 to [{address}]:{port}" if ":" in address else f"dnat ip to {address}:{port}"


def _names(names: Iterable[str]) -> str:
    return _set(f'"{name}"' for name in names)


def _set(items: Iterable[str]) -> str:
    return f"{{ {', '.join(sorted(set(items)))} }}"
