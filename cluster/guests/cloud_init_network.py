"""A VM's addresses and DNS settings, in the notation of each cloud-init format. Pure.

The instance ID hashes these texts, so they must stay byte for byte those of Proxmox VE.
"""

from __future__ import annotations

import ipaddress
import json
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from cluster.guests import cloud_init
from cluster.guests.cloud_init_origin import Dns, Origin, origin_of
from cluster.guests.keys import series_name
from cluster.guests.properties import parse_properties

_LOOPBACK = re.compile(r"127\.|::1$")
_AUTOMATIC = {(4, "dhcp"): "dhcp4", (6, "dhcp"): "dhcp6", (6, "auto"): "ipv6_slaac"}
_SERVERS_ON_DRIVE = re.compile(rb"\n {6}address:\n((?: {6}- '\S+'\n)+)|\n {8}dns[-_]nameservers (.+)")
_DOMAIN_ON_DRIVE = re.compile(rb"\n {6}search:\n {6}- '(\S+)'|\n {8}dns_search (\S+)")


@dataclass(frozen=True, slots=True)
class Subnet:
    """`method` is `static`, `dhcp` or `auto`. Only a static one has the other fields."""

    version: int
    method: str
    address: str = ""
    prefix: str = ""
    gateway: str = ""

    @property
    def netmask(self) -> str:
        """For IPv6, the prefix length."""
        return str(ipaddress.IPv4Network(f"0.0.0.0/{self.prefix}").netmask) if self.version == 4 else self.prefix


@dataclass(frozen=True, slots=True)
class Nic:
    name: str
    mac: str
    mtu: str
    subnets: Sequence[Subnet]


@dataclass(frozen=True, slots=True)
class Network:
    nics: Sequence[Nic]
    servers: Sequence[str]
    domains: Sequence[str]


def network_of(values: Mapping[str, str], dns: Dns, *, verbatim: bool = False) -> Network:
    """`dns` is the default. `verbatim` keeps what a guest cannot use, as Proxmox VE does. Raises InvalidInput."""
    split = str.split if verbatim else cloud_init.words
    reachable = [each for each in dns.servers if verbatim or not _LOOPBACK.match(each)]
    servers = split(values["nameserver"]) if "nameserver" in values else reachable
    return Network(list(_nics(values)), servers, split(values.get("searchdomain", dns.domain)))


def _nics(values: Mapping[str, str]) -> Iterator[Nic]:
    numbers = sorted(key.removeprefix("net") for key in values if series_name(key) == "net")  # net10 before net2
    configs = {key: value for key, value in values.items() if series_name(key) == "ipconfig"}
    if numbers and not configs and origin_of(values) is not Origin.PROXMOX and not cloud_init.is_for_cloudbase(values):
        configs = {f"ipconfig{min(numbers, key=int)}": "ip=dhcp"}
    for number in numbers:
        key, nic = f"ipconfig{number}", values[f"net{number}"]
        is_configured = configs.get(key) if origin_of(values) is Origin.LEGACY else key in configs
        if is_configured and (mac := cloud_init.mac_of(nic)):
            given = cloud_init.options(key, configs[key]) or {"ip": "dhcp", "ip6": "dhcp"}
            yield Nic(f"eth{number}", mac, parse_properties(nic).get("mtu", ""), list(_subnets(given)))


def _subnets(given: Mapping[str, str]) -> Iterator[Subnet]:
    for version, key, gateway in ((4, "ip", "gw"), (6, "ip6", "gw6")):
        address, is_static, prefix = given.get(key, "").partition("/")
        if is_static:
            yield Subnet(version, "static", address, prefix, given.get(gateway, ""))
        elif address:
            yield Subnet(version, address)


def nocloud(network: Network) -> str:
    """cloud-init's network configuration, version 1."""
    entries: list[str] = []
    for nic in network.nics:
        entries += ["- type: physical", f"  name: {nic.name}", f"  mac_address: '{nic.mac}'", "  subnets:"]
        for each in nic.subnets:
            if each.method != "static":
                type_, fields = _AUTOMATIC[each.version, each.method], {}
            elif each.version == 4:
                type_, fields = "static", {"address": each.address, "netmask": each.netmask}
            else:
                type_, fields = "static6", {"address": f"{each.address}/{each.prefix}"}
            entries.append(f"  - type: {type_}")
            entries += (f"    {name}: '{text}'" for name, text in (fields | {"gateway": each.gateway}).items() if text)
    entries.append("- type: nameserver")
    for name, items in (("address", network.servers), ("search", network.domains)):
        entries += [f"  {name}:", *(f"  - '{each}'" for each in items)] if items else []
    return "version: 1\nconfig:\n" + "".join(f"    {line}\n" for line in entries)


def interfaces(network: Network) -> str:
    """Debian's interfaces file, for a config drive."""
    dns = _options({"dns_nameservers": " ".join(network.servers), "dns_search": " ".join(network.domains)})
    return f"auto lo\niface lo inet loopback\n\n{dns}{_stanzas(network, '')}"


def cloudbase(network: Network) -> str:
    """Cloudbase-Init reads the DNS servers from each static interface, and has no search domains."""
    return _stanzas(network, " ".join(network.servers))


def _stanzas(network: Network, servers: str) -> str:
    text = ""
    for nic in network.nics:
        text += f"auto {nic.name}\n"
        for each in nic.subnets:
            text += f"iface {nic.name} {'inet' if each.version == 4 else 'inet6'} {each.method}\n"
            if each.method == "static":
                addresses = {"address": each.address, "netmask": each.netmask, "gateway": each.gateway}
                text += _options(addresses | {"dns-nameservers": servers})
    return text


def _options(options: Mapping[str, str]) -> str:
    return "".join(f"        {name} {text}\n" for name, text in options.items() if text)


def openstack(network: Network) -> str:
    """`network_data.json`. cloud-init prefers it to the interfaces file, where it finds no DNS server and no MAC."""
    networks: list[dict[str, Any]] = []
    for nic in network.nics:
        for each in nic.subnets:
            suffix = {"static": "", "dhcp": "_dhcp", "auto": "_slaac"}[each.method]
            entry: dict[str, Any] = {"id": f"{nic.name}-{each.version}", "type": f"ipv{each.version}{suffix}"}
            if each.method == "static":
                own = ipaddress.ip_interface(f"{each.address}/{each.prefix}")
                anywhere = "0.0.0.0" if each.version == 4 else "::"
                routes = [{"network": anywhere, "netmask": anywhere, "gateway": each.gateway}] if each.gateway else []
                entry |= {"ip_address": each.address, "netmask": str(own.netmask), "routes": routes}
                entry |= {"dns_nameservers": network.servers, "dns_search": network.domains}
            networks.append(entry | {"link": nic.name})
    links = [{"id": nic.name, "name": nic.name, "type": "phy", "ethernet_mac_address": nic.mac} for nic in network.nics]
    services = [{"type": "dns", "address": each} for each in network.servers]
    return json.dumps({"links": links, "networks": networks, "services": services})


def context(network: Network) -> dict[str, str]:
    """OpenNebula's context variables."""
    found = {"DNS": " ".join(network.servers), "SEARCH_DOMAIN": " ".join(network.domains)}
    for nic in network.nics:
        own = {"MAC": nic.mac, "MTU": nic.mtu}
        for each in nic.subnets:
            six = "6" if each.version == 6 else ""
            if each.method == "static":
                own |= {f"IP{six}": each.address, f"MASK{six}": each.netmask, f"GATEWAY{six}": each.gateway}
            else:
                own[each.method.upper() + six] = "YES"
        found |= {f"{nic.name.upper()}_{name}": text for name, text in own.items()} | {"NETWORK": "YES"}
    return found


def dns_in(image: bytes) -> Dns:
    """The DNS settings in the image of a drive. ISO 9660 stores each file in one piece."""
    found = (pattern.search(image) for pattern in (_SERVERS_ON_DRIVE, _DOMAIN_ON_DRIVE))
    text = b" ".join(match[1] or match[2] for match in found if match).decode(errors="replace")
    return Dns.of(re.findall(r"\w[^\s']*|::[^\s']*", text))
