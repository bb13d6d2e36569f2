"""Reads the host's interfaces from the kernel, and merges them with a network manager's settings."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from msgspec.structs import replace

from cluster.message import Message
from cluster.netconfig import iproute
from cluster.network.host.model import Addressing, Interface, Layout, Route

GUEST_GROUPS = ("8006", "8007")  # the device groups of the interfaces that Quire creates for guest networks
DEFAULT_MTU = 1500
SYSFS_NET = Path("/sys/class/net")
FAMILIES = {"inet": "-4", "inet6": "-6"}
DEFAULT_ROUTES = {"inet": "0.0.0.0/0", "inet6": "::/0"}
_GUEST_PORT = re.compile(r"(tap|veth|vnet|qvp|cali|lxc).*|virbr[0-9]+-nic")
_FOREIGN_BRIDGES = {
    "Docker": r"docker[0-9]+|docker_gwbridge|br-[0-9a-f]{12}",
    "libvirt": r"virbr[0-9]+",
    "LXC": r"lxcbr[0-9]+",
    "Incus": r"(incusbr|lxdbr)[0-9]+",
    "Podman": r"(cni-)?podman[0-9]+",
    "CNI": r"cni[0-9]+",
}
_HASHING_MODES = ("802.3ad", "balance-xor")

Link = Mapping[str, Any]  # an entry of `ip -json -details address`


@dataclass(frozen=True)
class State:
    """The output of ip(8) and bridge(8). `routes` has all tables, by `inet` and `inet6`.

    `transient` are the NICs whose MAC address does not last: virtual functions, and those with a random one."""

    links: Mapping[str, Link]
    routes: Mapping[str, list[dict[str, Any]]]
    port_vlans: Iterable[Mapping[str, Any]] = ()
    wireless: frozenset[str] = frozenset()
    transient: frozenset[str] = frozenset()

    def addresses(self, name: str, family: str = "") -> list[Mapping[str, Any]]:
        """Without link-local ones."""
        found = self.links.get(name, {}).get("addr_info", ())
        return [each for each in found if each["scope"] != "link" and family in ("", each["family"])]

    def added_routes(self, name: str, family: str) -> list[dict[str, Any]]:
        """The routes that an administrator or a program has added. The route to a gateway precedes its users."""
        found = (each for each in self.routes[family] if each.get("dev") == name)
        added = (each for each in found if protocol(each) not in ("kernel", "ra"))
        return sorted(added, key=lambda each: "gateway" in each)

    def ports(self, name: str) -> list[str]:
        """Including those of guests."""
        return sorted(port for port, link in self.links.items() if link.get("master") == name)


async def state() -> State:
    links = await iproute.links()
    routes = {family: await iproute.ip(flag, "route", "show", "table", "all") for family, flag in FAMILIES.items()}
    filters = any(details(link).get("vlan_filtering") for link in links.values() if not is_guest_interface(link))
    wireless = frozenset(name for name in links if (SYSFS_NET / name / "phy80211").exists())
    transient = frozenset(name for name, link in links.items() if "parentbus" in link and is_transient(name))
    return State(links, routes, await iproute.port_vlans() if filters else (), wireless, transient)


def is_transient(name: str) -> bool:
    try:
        is_random = (SYSFS_NET / name / "addr_assign_type").read_text().strip() == "1"
    except OSError:  # it has just been removed
        return True
    return is_random or (SYSFS_NET / name / "device/physfn").exists()


async def read() -> dict[str, Interface]:
    return layout(await state())


def layout(state: State) -> dict[str, Interface]:
    """Without the loopback interface and the interfaces of guests."""
    names = [name for name, link in state.links.items() if name != "lo" and not is_guest_interface(link)]
    return {name: _interface(state, name, names) for name in sorted(names)}


def merge(kernel: Layout, configured: Layout) -> dict[str, Interface]:
    """The configured settings win. The kernel adds MAC addresses, leases and the interfaces that nothing configures."""
    merged = dict(kernel)
    for name, wanted in configured.items():
        if (found := kernel.get(name)) is None:
            merged[name] = wanted
            continue
        merged[name] = replace(
            wanted,
            type=found.type,
            mac=wanted.mac or found.mac,
            ipv4=replace(wanted.ipv4, leased=found.ipv4.leased),
            ipv6=replace(wanted.ipv6, leased=found.ipv6.leased),
            read_only=wanted.read_only or found.read_only,
        )
    return dict(sorted(merged.items()))


def kind(link: Link) -> str:
    return str(link.get("linkinfo", {}).get("info_kind", ""))


def details(link: Link) -> Mapping[str, Any]:
    return dict(link.get("linkinfo", {}).get("info_data", {}))


def cidr(address: Mapping[str, Any]) -> str:
    return f"{address['local']}/{address['prefixlen']}"


def protocol(route: Mapping[str, Any]) -> str:
    """ifupdown2 labels its default routes as the kernel's."""
    found = str(route.get("protocol", ""))
    return "static" if found == "kernel" and "gateway" in route else found


def route_of(route: Mapping[str, Any], family: str) -> Route:
    destination = DEFAULT_ROUTES[family] if route["dst"] == "default" else str(ipaddress.ip_network(route["dst"]))
    metric = route.get("metric", 0)
    is_default = family == "inet6" and metric == 1024
    return Route(destination=destination, gateway=route.get("gateway", ""), metric=0 if is_default else metric)


def is_guest_interface(link: Link) -> bool:
    is_port = kind(link) in ("tun", "veth") and bool(_GUEST_PORT.fullmatch(link["ifname"]))
    return is_port or link.get("group") in GUEST_GROUPS or kind(link) == "macvtap"


def _interface(state: State, name: str, host_interfaces: list[str]) -> Interface:
    link = state.links[name]
    data, ports = details(link), tuple(port for port in state.ports(name) if port in host_interfaces)
    found = Interface(
        name=name,
        type="eth",
        # A bond overwrites the addresses of its members.
        mac=link.get("linkinfo", {}).get("info_slave_data", {}).get("perm_hwaddr") or link.get("address", ""),
        ipv4=_addressing(state, name, "inet"),
        ipv6=_addressing(state, name, "inet6"),
        mtu=0 if link["mtu"] == DEFAULT_MTU else link["mtu"],
        autostart="UP" in link["flags"],
    )
    if kind(link) == "bridge":
        aware = bool(data.get("vlan_filtering"))
        vlan_ids = _tagged_vlans(state, ports) if aware else ()
        reason = "" if ports else _foreign_bridge(name)
        return replace(found, type="bridge", ports=ports, vlan_aware=aware, vlan_ids=vlan_ids, read_only=reason)
    if kind(link) == "bond":
        mode = data.get("mode", "")
        policy = data.get("xmit_hash_policy", "") if mode in _HASHING_MODES else ""
        primary = data.get("primary", "")
        return replace(found, type="bond", ports=ports, bond_mode=mode, bond_primary=primary, bond_hash_policy=policy)
    if kind(link) == "vlan":
        return replace(found, type="vlan", vlan_id=data.get("id", 0), vlan_parent=link.get("link") or "")
    if name in state.wireless:
        reason = Message("{name} is a Wi-Fi interface, which cannot be bridged. Use a NAT network.", name=name)
        return replace(found, read_only=reason)
    if link.get("link_type") != "ether" or kind(link) not in ("", "veth", "dsa"):
        reason = Message("{name} is not a NIC, bridge, bond or VLAN. Change it on the host.", name=name)
        return replace(found, type="unknown", mac="", read_only=reason)
    return found


def _addressing(state: State, name: str, family: str) -> Addressing:
    held = [each for each in state.addresses(name, family) if not each.get("temporary")]
    static = tuple(cidr(each) for each in held if not each.get("dynamic"))
    leased = tuple(cidr(each) for each in held if each.get("dynamic"))
    if leased and (family == "inet" or not static):  # the routes belong to the lease
        return Addressing(method="dhcp" if family == "inet" else "auto", addresses=static, leased=leased)
    routes = [each for each in state.added_routes(name, family) if each.get("table", "main") == "main"]
    return Addressing(
        method="static" if static else "manual",
        addresses=static,
        gateway=next((each.get("gateway", "") for each in routes if each["dst"] == "default"), ""),
        routes=tuple(route_of(each, family) for each in routes if each["dst"] != "default"),
        leased=leased,
    )


def _tagged_vlans(state: State, ports: tuple[str, ...]) -> tuple[tuple[int, int], ...]:
    vlans = (each for port in state.port_vlans if port["ifname"] in ports[:1] for each in port["vlans"])
    return tuple((each["vlan"], each.get("vlanEnd", each["vlan"])) for each in vlans if not each.get("flags"))


def _foreign_bridge(name: str) -> str:
    for program, pattern in _FOREIGN_BRIDGES.items():
        if re.fullmatch(pattern, name):
            return Message("{name} is managed by {program}. Change it there.", name=name, program=program)
    return ""
