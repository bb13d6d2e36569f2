"""The config files of the dnsmasq that serves one VNet. It gives addresses only to the NICs that IPAM knows."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from cluster.network.sdn.model import DHCP6_PREFIX_MIN, Allocation, Subnet, Vnet

# nftables redirects port 53 of a gateway here, so a resolver on the host can keep port 53 of all addresses.
DNS_PORT = 10053
LEASE_TIME = "12h"


@dataclass(frozen=True, slots=True)
class DhcpConfig:
    """dnsmasq rereads `hosts` and `names` on SIGHUP, but `settings` only when it starts."""

    settings: str
    hosts: str
    names: str


def served_subnets(vnet: Vnet) -> list[Subnet]:
    """A point-to-point gateway is usually the node's public address, where no DNS server should listen."""
    subnets = vnet.subnets if vnet.zone.type == "simple" and vnet.zone.dhcp else ()
    return [each for each in subnets if each.gateway and not each.is_point_to_point]


def config_of(vnet: Vnet, mtu: int, allocations: Iterable[Allocation]) -> DhcpConfig:
    subnets = served_subnets(vnet)
    settings = [
        f"interface={vnet.name}",
        "except-interface=lo",
        "bind-dynamic",
        f"port={DNS_PORT}",
        "no-hosts",
        "domain-needed",
        "dhcp-authoritative",
        "dhcp-ignore-names",  # or a guest could take another one's name
        f"dhcp-option-force=option:mtu,{mtu}",
        *(line for number, each in enumerate(subnets) for line in _subnet(f"subnet{number}", each)),
        *(["enable-ra", "quiet-ra"] if any(":" in each.cidr for each in subnets) else []),
    ]
    cidrs = {each.cidr for each in subnets}
    own = [each for each in allocations if each.zone == vnet.zone.name and each.subnet in cidrs]
    # Only the first label, so that a guest named like a public server does not capture its traffic.
    names = (f"{each.address} {each.hostname.partition('.')[0]}" for each in own if each.hostname)
    return DhcpConfig(_text(settings), _text(_hosts(own)), _text(names))


def has_stale_lease(leases: str, hosts_before: str, hosts: str) -> bool:
    """Whether a newly assigned address is still leased. dnsmasq would withhold it until that lease ends."""
    leased = {words[2] for words in map(str.split, leases.splitlines()) if len(words) > 2}
    return any(address in leased for _, address in _assignments(hosts) - _assignments(hosts_before))


def _subnet(tag: str, subnet: Subnet) -> Iterator[str]:
    network, resolver = ipaddress.ip_network(subnet.cidr), subnet.dhcp_dns_server or subnet.gateway
    if network.version == 4:
        yield f"dhcp-range=set:{tag},{network.network_address},static,{network.netmask},{LEASE_TIME}"
        yield f"dhcp-option=tag:{tag},option:router,{subnet.gateway}"
    elif network.prefixlen >= DHCP6_PREFIX_MIN:
        yield f"dhcp-range=set:{tag},{network.network_address},static,{network.prefixlen},{LEASE_TIME}"
    if ":" in resolver:
        yield f"dhcp-option=tag:{tag},option6:dns-server,[{resolver}]"
    else:
        yield f"dhcp-option=tag:{tag},option:dns-server,{resolver}"


def _hosts(allocations: Iterable[Allocation]) -> Iterator[str]:
    """One line for each NIC, with at most one address of each IP version. `id:*` ignores the client ID."""
    by_mac: dict[str, dict[bool, str]] = {}
    for each in allocations:
        if each.mac:
            is_ipv6 = ":" in each.address
            by_mac.setdefault(each.mac, {}).setdefault(is_ipv6, f"[{each.address}]" if is_ipv6 else each.address)
    return (",".join((mac, "id:*", *addresses.values())) for mac, addresses in sorted(by_mac.items()))


def _assignments(hosts: str) -> set[tuple[str, str]]:
    lines = (line.split(",") for line in hosts.splitlines())
    return {(words[0], address.strip("[]")) for words in lines for address in words[2:]}


def _text(lines: Iterable[str]) -> str:
    return "".join(f"{line}\n" for line in lines)
