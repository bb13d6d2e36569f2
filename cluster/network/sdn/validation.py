"""Finds what is wrong with an SDN config, in itself and on the cluster's nodes."""

from __future__ import annotations

import ipaddress
import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import pairwise

from cluster.message import Message
from cluster.network.sdn.files import KINDS, Config, Kind
from cluster.network.sdn.identifiers import network_in, port_in
from cluster.network.sdn.model import DHCP6_PREFIX_MIN, VXLAN_PORT, Subnet
from cluster.network.sdn.support import COUNTS_MAX, KEYS, is_in_supported_zone, sentence
from cluster.network.sdn.values import (
    NAME,
    VLAN_MAX,
    Address,
    Network,
    Settings,
    address_of,
    faults_of,
    is_host_in,
    items_of,
    ranges_of,
)

ID_KEYS: dict[Kind, str] = {"zones": "zone", "vnets": "vnet", "subnets": "subnet", "port-forwards": "port"}
# The kernel's own names, and those of guests' ports and VLAN bridges.
_RESERVED_NAME = re.compile(r"lo|all|default|tap\d+i\d+|(vm)?br\d+v\d+")
_SPECIAL_NETWORKS = "0.0.0.0/8 127.0.0.0/8 169.254.0.0/16 224.0.0.0/3 ::/8 fe80::/10 ff00::/8"
_SPECIAL = [ipaddress.ip_network(each) for each in _SPECIAL_NETWORKS.split()]
Faults = Iterator[tuple[str, str]]  # a key and the reason


@dataclass(frozen=True, slots=True)
class Problem:
    """With `is_warning`, the object works in spite of this setting."""

    kind: Kind
    name: str
    key: str
    reason: str
    is_warning: bool = False

    def __str__(self) -> str:
        return sentence(self.kind, self.name, self.key, self.reason)


@dataclass(frozen=True, slots=True)
class Host:
    """A node's own interfaces, and its networks with the interface of each. Empty if it has not reported them."""

    interfaces: frozenset[str] = frozenset()
    networks: tuple[tuple[Network, str], ...] = ()


@dataclass(frozen=True, slots=True)
class Hosts:
    """`ports` has the ports that the nodes need: the protocol, the range and the service."""

    nodes: Mapping[str, Host] = field(default_factory=dict)
    ports: Sequence[tuple[str, range, str]] = ()


def problems(config: Config, hosts: Hosts) -> list[Problem]:
    """Objects that Quire does not support are not checked."""
    found, readable = list[Problem](), Config()
    for kind in KINDS:
        for number, (name, settings) in enumerate(config.of(kind).items(), 1):
            if settings["type"] not in KEYS[kind] or not is_in_supported_zone(config, kind, settings):
                continue
            faults = faults_of(settings) | _name_fault(kind, name)
            if number > COUNTS_MAX[kind]:
                faults[ID_KEYS[kind]] = Message("exceeds the limit of {count} in a cluster", count=COUNTS_MAX[kind])
            found += [Problem(kind, name, key, reason) for key, reason in faults.items()]
            if not faults:
                readable.of(kind)[name] = settings
    checks = _Checks(config, readable, hosts)
    for kind, check in zip(KINDS, (checks.zone, checks.vnet, checks.subnet, checks.forward), strict=True):
        for name, settings in readable.of(kind).items():
            found += [Problem(kind, name, key, reason) for key, reason in check(name, settings)]
            found += [Problem(kind, name, *each, is_warning=True) for each in checks.ignored(kind, name, settings)]
    return [*found, *checks.repeated_tags(), *checks.overlaps()]


def introduced(before: Config, existing: Sequence[Problem], after: Config, found: Sequence[Problem]) -> list[Problem]:
    """The problems `found` in `after` that the change caused. `existing` has those of `before`.

    Correcting one problem can reveal the next: a conflict with a third object, or a warning behind an invalid value."""
    known, settings = set(existing), {(each.kind, each.name, each.key, each.is_warning) for each in existing}

    def is_old(each: Problem) -> bool:
        old, new = before.of(each.kind).get(each.name, {}), after.of(each.kind)[each.name]
        if old == new:
            return any((each.kind, each.name, each.key, level) in settings for level in (False, each.is_warning))
        return each.is_warning and old.get(each.key) == new.get(each.key) and bool(faults_of(old))

    return [each for each in found if each not in known and not is_old(each)]


def _name_fault(kind: Kind, name: str) -> dict[str, str]:
    if kind == "subnets" and network_in(name) is None:
        return {"subnet": Message("must be like {example}", example="lab-10.0.0.0-24")}
    if kind == "port-forwards" and port_in(name) is None:
        return {"port": Message("must be like {example}", example="tcp-8080")}
    if kind in ("zones", "vnets") and not NAME.fullmatch(name):
        return {ID_KEYS[kind]: Message("must be 2 to 8 letters and digits, starting with a letter")}
    return {}


class _Checks:
    """`readable` has the objects of `config` whose names and values are valid."""

    def __init__(self, config: Config, readable: Config, hosts: Hosts) -> None:
        self._config, self._readable, self._hosts = config, readable, hosts
        self._networks = {name: network for name in readable.subnets if (network := network_in(name))}
        self._subnets_of: defaultdict[str, list[str]] = defaultdict(list)
        for name, settings in readable.subnets.items():
            self._subnets_of[settings.get("vnet", "")].append(name)
        simple = {
            name: set(items_of(zone.get("nodes", "")) or hosts.nodes)
            for name, zone in readable.zones.items()
            if zone["type"] == "simple"
        }
        # The nodes that have an address in each subnet.
        self._routers = {
            name: simple.get(_zone_in(name), set()) if "gateway" in subnet else set()
            for name, subnet in readable.subnets.items()
        }

    def ignored(self, kind: Kind, name: str, settings: Settings) -> Faults:
        """The settings that the nodes can safely do without."""
        if kind == "zones":
            for node in items_of(settings.get("nodes", "")):
                if node not in self._hosts.nodes:
                    yield "nodes", Message("contains {node}, which is not a node of the cluster", node=node)
        elif kind == "vnets" and "tag" in settings:
            if self._config.zones.get(settings.get("zone", ""), {}).get("type") == "simple":
                yield "tag", Message("is not used in a simple zone")
        elif kind == "subnets" and (zone := self._config.zones.get(_zone_in(name))):
            if zone["type"] == "simple":
                yield from _dhcp_faults(self._networks[name], settings)
                return
            for key in ("snat", "dhcp-range", "dhcp-dns-server"):
                if settings.get(key, "0") not in ("0", ""):
                    yield key, Message("is only supported in a simple zone")

    def zone(self, name: str, zone: Settings) -> Faults:
        if zone["type"] == "vlan" and "bridge" not in zone:
            yield "bridge", Message("is required")
        if zone.get("bridge") in self._config.vnets:
            yield "bridge", Message("must be a bridge of the hosts, not a VNet")
        if zone.get("bridge-disable-mac-learning") == "1":
            yield "bridge-disable-mac-learning", Message("is not supported")
        if len({":" in each for each in items_of(zone.get("peers", ""))}) > 1:
            yield "peers", Message("must not mix IPv4 and IPv6 addresses")
        if zone["type"] == "vxlan":
            yield from self._service_port("vxlan-port", "udp", int(zone.get("vxlan-port", VXLAN_PORT)))

    def vnet(self, name: str, vnet: Settings) -> Faults:
        if _RESERVED_NAME.fullmatch(name):
            yield "vnet", Message("is a reserved interface name")
        for node, host in self._hosts.nodes.items():
            if name in host.interfaces:
                yield "vnet", Message("is the name of an interface on {node}", node=node)
        zone = self._config.zones.get(vnet.get("zone", ""))
        if zone is None:
            yield "zone", Message("must be an existing zone")
        elif zone["type"] != "simple" and "tag" not in vnet:
            yield "tag", Message("is required in a VLAN or VXLAN zone")
        elif zone["type"] == "vlan" and int(vnet["tag"]) > VLAN_MAX:
            yield "tag", Message("must be a whole number from {min} to {max}", min=1, max=VLAN_MAX)
        if vnet.get("vlanaware") == "1" and zone and zone["type"] == "vlan":
            yield "vlanaware", Message("is not supported in a VLAN zone, because that would need QinQ")
        elif vnet.get("vlanaware") == "1" and self._subnets_of[name]:
            yield "vlanaware", Message("cannot be combined with subnets")

    def subnet(self, name: str, subnet: Settings) -> Faults:
        network, zone_name = self._networks[name], self._config.zone_of(subnet.get("vnet", ""))
        if subnet.get("vnet") not in self._config.vnets or _zone_in(name) != zone_name:
            yield "vnet", Message("must be a VNet in the zone {zone}", zone=_zone_in(name))
            return
        is_simple = self._config.zones.get(zone_name, {}).get("type") == "simple"
        if is_simple and any(network.overlaps(each) for each in _SPECIAL):
            yield "subnet", Message("contains loopback, link-local, multicast or reserved addresses")
        if "gateway" not in subnet:
            return
        gateway = address_of(subnet["gateway"])
        if Subnet(str(network), str(gateway)).is_point_to_point:
            yield from self._outside_gateway(name, gateway)
        elif not (is_host_in(gateway, network) if is_simple else gateway in network):
            yield "gateway", Message("must be a host address in {network}", network=network)
        yield from self._host_overlaps(network, self._routers[name])

    def _outside_gateway(self, name: str, gateway: Address) -> Faults:
        """The nodes take this address, so it must not be a guest's."""
        if not gateway.is_link_local and any(gateway in each for each in _SPECIAL):
            yield "gateway", Message("must not be a loopback, multicast or reserved address")
        text = str(gateway)
        for other, subnet in self._readable.subnets.items():
            if subnet.get("gateway") != text and gateway in self._networks[other] and self._share_router(name, other):
                yield "gateway", Message("is an address for guests of VNet {vnet}", vnet=subnet.get("vnet", ""))

    def _share_router(self, subnet: str, other: str) -> bool:
        return not self._routers[subnet].isdisjoint(self._routers[other])

    def _host_overlaps(self, network: Network, nodes: set[str]) -> Faults:
        for node in sorted(nodes & self._hosts.nodes.keys()):
            for own, interface in self._hosts.nodes[node].networks:
                if own.prefixlen > 1 and network.overlaps(own):  # VPNs split the default route into two halves
                    yield (
                        "subnet",
                        Message(
                            "overlaps {network} on {interface} of {node}", network=own, interface=interface, node=node
                        ),
                    )

    def forward(self, name: str, forward: Settings) -> Faults:
        protocol, port = port_in(name) or ("tcp", 0)
        yield from self._service_port("port", protocol, port)
        for zone_name, zone in self._readable.zones.items():
            if zone["type"] == "vxlan" and (protocol, port) == ("udp", int(zone.get("vxlan-port", VXLAN_PORT))):
                yield "port", Message("is used by the VXLAN zone {zone}", zone=zone_name)
        vnet, subnets = forward.get("vnet", ""), self._readable.subnets
        routed = [each for each in self._subnets_of[vnet] if "gateway" in subnets[each]]
        if self._config.zones.get(self._config.zone_of(vnet), {}).get("type") != "simple" or not routed:
            yield "vnet", Message("must be a VNet in a simple zone, and have a subnet with a gateway")
        elif ("vmid" in forward) == ("target-address" in forward):
            yield "vmid", Message("or target-address is required, but not both")
        elif target := forward.get("target-address"):
            others = [self._networks[each] for each in routed if subnets[each]["gateway"] != target]
            if not any(is_host_in(address_of(target), each) for each in others):
                yield "target-address", Message("must be a guest's address in a subnet of VNet {vnet}", vnet=vnet)

    def _service_port(self, key: str, protocol: str, port: int) -> Faults:
        for used, ports, service in self._hosts.ports:
            if used == protocol and port in ports:
                yield key, Message("is used by {service} on the nodes", service=service)

    def repeated_tags(self) -> Iterator[Problem]:
        """A VNI is unique in the cluster, and a VLAN ID on its bridge. Two zones that share a VLAN still work."""
        users: defaultdict[tuple[str, str], list[tuple[str, set[str]]]] = defaultdict(list)
        for name, vnet in self._readable.vnets.items():
            zone = self._readable.zones.get(vnet.get("zone", ""))
            if zone and zone["type"] != "simple" and "tag" in vnet:
                nodes = items_of(zone.get("nodes", "")) if zone["type"] == "vlan" else []
                users[zone.get("bridge", "") if zone["type"] == "vlan" else "", vnet["tag"]].append((name, set(nodes)))
        for (bridge, _), sharing in users.items():
            for name, own_nodes in sharing:
                zone_name = self._config.zone_of(name)
                others = [
                    each for each, its in sharing if each != name and (its & own_nodes or not its or not own_nodes)
                ]
                if others:
                    works = bool(bridge) and zone_name not in map(self._config.zone_of, others)
                    yield Problem(
                        "vnets", name, "tag", Message("is already used by VNet {vnet}", vnet=others[0]), works
                    )

    def overlaps(self) -> Iterator[Problem]:
        """Subnets conflict within a zone, and where one node routes both. In address order, outer ones come first."""
        networks, around = self._networks, list[str]()
        for name in sorted(networks, key=lambda each: (networks[each].version, networks[each])):
            while around and not networks[around[-1]].overlaps(networks[name]):
                around.pop()
            outer = next(
                (each for each in around if _zone_in(each) == _zone_in(name) or self._share_router(each, name)), ""
            )
            around.append(name)
            if not outer:
                continue
            for one, other in ((outer, name), (name, outer)):
                vnet = self._readable.subnets[other].get("vnet", "")
                reason = Message("overlaps {network} of VNet {vnet}", network=networks[other], vnet=vnet)
                yield Problem("subnets", one, "subnet", reason)


def _zone_in(subnet: str) -> str:
    return subnet.partition("-")[0]


def _dhcp_faults(network: Network, subnet: Settings) -> Faults:
    ranges = ranges_of(subnet.get("dhcp-range", ""))
    if not all(address in network for each in ranges for address in each):
        yield "dhcp-range", Message("must contain only host addresses in {network}", network=network)
    elif any(int(one[1]) >= int(other[0]) for one, other in pairwise(sorted(ranges))):
        yield "dhcp-range", Message("has ranges that overlap")
    elif ranges and network.version == 6 and network.prefixlen < DHCP6_PREFIX_MIN:
        yield "dhcp-range", Message("needs an IPv6 prefix length of at least 64")
    if "dhcp-dns-server" in subnet and address_of(subnet["dhcp-dns-server"]).version != network.version:
        yield "dhcp-dns-server", Message("must have the same IP version as the subnet")
