"""From the config to the networks that the nodes provide. Objects that are invalid or unsupported are left out."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import lru_cache

from cluster.network.sdn.files import IPAM, RUNNING, Config, Read, parse_running
from cluster.network.sdn.identifiers import network_in, port_in
from cluster.network.sdn.ipam import Ipam
from cluster.network.sdn.model import DHCP6_PREFIX_MIN, VXLAN_PORT, Allocation, PortForward, Sdn, Subnet, Vnet, Zone
from cluster.network.sdn.values import (
    NAME,
    VLAN_MAX,
    Network,
    Settings,
    address_of,
    faults_of,
    is_host_in,
    items_of,
    ranges_of,
)


def applied(read: Read) -> Sdn:
    """The applied config. The result is shared: do not change it. Port forwards change with IPAM, at any version."""
    return _applied(read(RUNNING) or b"", read(IPAM) or b"")


@lru_cache(maxsize=4)
def _applied(running_data: bytes, ipam_data: bytes) -> Sdn:
    running = parse_running(running_data)
    if running.damaged:
        return Sdn(damaged=True)
    return resolve(running.config, running.version, Ipam(ipam_data).allocations() if running.config.forwards else ())


def resolve(config: Config, version: int = 0, allocations: Iterable[Allocation] = ()) -> Sdn:
    zones = {name: zone for name, settings in sorted(config.zones.items()) if (zone := _zone(name, settings))}
    addresses = {(each.zone, each.subnet, each.guest_id): each.address for each in allocations}
    subnets, forwards = _by_vnet(config.subnets), _by_vnet(config.forwards)
    vnets = {}
    for name, settings in sorted(config.vnets.items()):
        zone = zones.get(settings.get("zone", ""))
        if zone is None or not _is_usable(name, settings, zone):
            continue
        own = [
            _subnet(network, subnet, zone, _forwards(network, forwards.get(name, {}), zone, addresses))
            for subnet_name, subnet in subnets.get(name, {}).items()
            if (network := network_in(subnet_name))
        ]
        vnets[name] = Vnet(
            name,
            zone,
            tag=0 if zone.type == "simple" else int(settings["tag"]),
            alias=settings.get("alias", ""),
            vlan_aware=settings.get("vlanaware") == "1",
            isolate_ports=settings.get("isolate-ports") == "1",
            subnets=tuple(own),
        )
    return Sdn(version, zones, vnets)


def _by_vnet(objects: dict[str, Settings]) -> dict[str, dict[str, Settings]]:
    found: dict[str, dict[str, Settings]] = {}
    for name, settings in sorted(objects.items()):
        if not faults_of(settings):
            found.setdefault(settings.get("vnet", ""), {})[name] = settings
    return found


def _zone(name: str, settings: Settings) -> Zone | None:
    if not NAME.fullmatch(name) or faults_of(settings):
        return None
    nodes, mtu = frozenset(items_of(settings.get("nodes", ""))), int(settings.get("mtu", 0))
    match settings["type"]:
        case "simple":
            return Zone(name, "simple", nodes, mtu, dhcp=settings.get("dhcp") == "dnsmasq")
        case "vlan" if "bridge" in settings:
            learning = settings.get("bridge-disable-mac-learning") != "1"
            return Zone(name, "vlan", nodes, mtu, bridge=settings["bridge"], mac_learning=learning)
        case "vxlan":
            peers, port = tuple(items_of(settings.get("peers", ""))), int(settings.get("vxlan-port", VXLAN_PORT))
            return Zone(name, "vxlan", nodes, mtu, peers=peers, vxlan_port=port)
    return None


def _is_usable(name: str, settings: Settings, zone: Zone) -> bool:
    if settings["type"] != "vnet" or not NAME.fullmatch(name) or faults_of(settings):
        return False
    return zone.type == "simple" or ("tag" in settings and (zone.type == "vxlan" or int(settings["tag"]) <= VLAN_MAX))


def _subnet(network: Network, settings: Settings, zone: Zone, forwards: tuple[PortForward, ...]) -> Subnet:
    gateway = settings.get("gateway", "")
    is_point_to_point = Subnet(str(network), gateway).is_point_to_point
    if gateway and address_of(gateway) not in network and not is_point_to_point:
        gateway = ""
    if zone.type != "simple" or not gateway:
        return Subnet(str(network), gateway)
    has_dhcp = not is_point_to_point and (network.version == 4 or network.prefixlen >= DHCP6_PREFIX_MIN)
    resolver = settings.get("dhcp-dns-server", "")
    return Subnet(
        str(network),
        gateway,
        snat=settings.get("snat") == "1",
        dhcp_ranges=tuple(_host_ranges(network, settings.get("dhcp-range", ""))) if has_dhcp else (),
        dhcp_dns_server=resolver if resolver and address_of(resolver).version == network.version else "",
        port_forwards=forwards,
    )


def _host_ranges(network: Network, text: str) -> Iterator[tuple[str, str]]:
    """Without the network's own address and its broadcast address."""
    for first, last in ranges_of(text):
        if first in network and last in network and (first != last or is_host_in(first, network)):
            yield str(first + (not is_host_in(first, network))), str(last - (not is_host_in(last, network)))


def _forwards(
    network: Network, forwards: dict[str, Settings], zone: Zone, addresses: dict[tuple[str, str, int], str]
) -> tuple[PortForward, ...]:
    """A forward to a guest exists only while that guest has an address in the subnet."""
    found = []
    for name, settings in forwards.items():
        port = port_in(name)
        target = settings.get("target-address") or addresses.get(
            (zone.name, str(network), int(settings.get("vmid", -1)))
        )
        if port and target and address_of(target) in network:
            found.append(
                PortForward(*port, target, int(settings.get("target-port", port[1])), int(settings.get("vmid", 0)))
            )
    return tuple(found)
