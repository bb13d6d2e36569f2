"""This host's network interfaces, each with advice where a link on it would suffer; how one is set up is
`interface_settings.py`. Without an address there are those that a network is made of: cards, bridges, bonds, VLANs.

Corosync wants a quiet network: what else travels over an interface is read from routes, open connections and the
interface's own kind. Addresses that other nodes cannot use (loopback, link-local) are left out; the loopback engine's
node is the exception and shows its own. Whether an address may be a link is decided in `cluster/corosync/names.py`.
"""

from __future__ import annotations

import ipaddress
import socket
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import psutil

from cluster.message import Message
from cluster.node.guest_networks import vlan_plan, vnet_plan
from cluster.node.guest_networks.nat import is_nat
from cluster.node.host import ifupdown
from cluster.node.host.files import text_of
from cluster.node.host.interface_settings import default_gateways, settings_of
from cluster.node.host.leased_addresses import loaned_addresses

SYSFS_NET = Path("/sys/class/net")
PROC_NET = Path("/proc/net")
IFUPDOWN = ifupdown.FOLDER
# Remote ports whose traffic comes in bursts that delay corosync: NFS, iSCSI, Ceph (monitors old and new), SMB.
STORAGE_PORTS = {2049: "NFS", 3260: "iSCSI", 3300: "Ceph", 6789: "Ceph", 445: "SMB"}
_INSIDE_ONLY = ("docker", "br-", "virbr", "lxcbr", "lxdbr", "incusbr", "cni", "podman")
_GUEST_PORTS = ("tap", "veth", "vnet", "qvp")
_ESTABLISHED = "01"

_Address = ipaddress.IPv4Interface | ipaddress.IPv6Interface


@dataclass(frozen=True, slots=True)
class _Traffic:
    """What else travels: the interfaces that carry a default route, and storage protocols by local address."""

    default_routes: frozenset[str]
    storage: Mapping[str, str]


def list_interfaces(own_loopback_address: str = "") -> list[dict[str, Any]]:
    """By name. With `own_loopback_address` (loopback engine) that address only."""
    if own_loopback_address:
        return [_row("lo", "loopback", True, [own_loopback(own_loopback_address)], "this machine only", "")]
    gateways, asked, loaned = default_gateways(PROC_NET), ifupdown.read(IFUPDOWN), loaned_addresses()
    traffic = _Traffic(frozenset((*gateways.four, *gateways.six)), dict(storage_connections()))
    states = psutil.net_if_stats()
    rows: list[dict[str, Any]] = []
    for name, found in sorted(addresses_by_interface().items()):
        usable = [address for address in map(_usable, found) if address is not None]
        if name == "lo" or not (usable or name in asked or _makes_a_network(name)):
            continue
        active = name in states and states[name].isup
        kind, speed = _kind(name), states[name].speed if name in states else 0
        advice = _advice(name, kind, active, speed, usable, traffic) if usable else ""
        settings = settings_of(SYSFS_NET / name, PROC_NET / "vlan", usable, gateways, loaned, asked.get(name))
        settings |= {"nat": 1} if is_nat(name, SYSFS_NET) else {}
        rows += (settings | _row(name, kind, active, pair, _comment(name, speed), advice) for pair in _pairs(usable))
    return rows


def addresses_by_interface() -> dict[str, list[Any]]:
    """psutil's addresses, without those that routed bridges and the /32 gateways of VNets borrow from the uplink."""
    found = psutil.net_if_addrs()
    routed = {name for name in found if _has_only_guests(name)}
    of_uplinks = {each.address for name in found.keys() - routed for each in found[name]}

    def is_borrowed(name: str, address: Any) -> bool:
        if name in routed and address.address in of_uplinks:
            return True
        return address.netmask == "255.255.255.255" and _lines(SYSFS_NET / name / "netdev_group") == [vnet_plan.GROUP]

    return {name: [each for each in found[name] if not is_borrowed(name, each)] for name in found}


def _has_only_guests(name: str) -> bool:
    ports = (path.name for path in (SYSFS_NET / name).glob("brif/*"))
    return (SYSFS_NET / name / "bridge").exists() and all(each.startswith(_GUEST_PORTS) for each in ports)


def local_addresses() -> dict[str, str]:
    """Every address of this host, loopback included → its interface."""
    return {
        str(ipaddress.ip_address(found.address.partition("%")[0])): name
        for name, addresses in addresses_by_interface().items()
        for found in addresses
        if found.family in (socket.AF_INET, socket.AF_INET6)
    }


def local_networks() -> dict[str, str]:
    """Every address of this host, loopback included → its network, as 10.0.0.1/24."""
    found = (_interface(one) for addresses in addresses_by_interface().values() for one in addresses)
    return {str(one.ip): one.with_prefixlen for one in found if one is not None}


def own_loopback(address: str) -> _Address:
    """The address of a node of the loopback engine, in the network of all of them."""
    return ipaddress.ip_interface(address + ("/128" if ":" in address else "/8"))


def _row(
    name: str, kind: str, active: bool, addresses: Iterable[_Address], comment: str, advice: str
) -> dict[str, Any]:
    row: dict[str, Any] = {"iface": name, "type": kind, "active": int(active), "comments": comment, "advice": advice}
    for address in addresses:
        suffix = "6" if address.version == 6 else ""
        row |= {f"address{suffix}": str(address.ip), f"cidr{suffix}": address.with_prefixlen}
        row[f"netmask{suffix}"] = str(address.network.prefixlen if suffix else address.netmask)
    return row


def _pairs(addresses: list[_Address]) -> Iterator[list[_Address]]:
    """One row has room for one IPv4 and one IPv6 address; an interface with more gets more rows."""
    four = [address for address in addresses if address.version == 4]
    six = [address for address in addresses if address.version == 6]
    for place in range(max(len(four), len(six), 1)):
        yield [*four[place : place + 1], *six[place : place + 1]]


def _usable(found: Any) -> _Address | None:
    address = _interface(found)
    if address is None or address.ip.is_loopback or address.ip.is_link_local or address.ip.is_multicast:
        return None
    return address


def _interface(found: Any) -> _Address | None:
    if found.family not in (socket.AF_INET, socket.AF_INET6):
        return None
    text = found.address.partition("%")[0]
    prefix = found.netmask or ("128" if found.family == socket.AF_INET6 else "32")
    if ":" in prefix:
        prefix = str(int(ipaddress.IPv6Address(prefix)).bit_count())
    return ipaddress.ip_interface(f"{text}/{prefix}")


def _makes_a_network(name: str) -> bool:
    """Not what comes and goes with a container or a virtual machine."""
    if _lines(SYSFS_NET / name / "netdev_group") == [vlan_plan.GROUP]:
        return False
    return (SYSFS_NET / name / "device").exists() or _kind(name) in ("bridge", "bond", "vlan")


# --- what kind of interface -------------------------------------------------------------------------------------------


def _kind(name: str) -> str:
    device = SYSFS_NET / name
    if (device / "bridge").exists():
        return "bridge"
    if (device / "bonding").exists():
        return "bond"
    if (device / "wireless").exists() or (device / "phy80211").exists():
        return "wlan"
    if (device / "tun_flags").exists() or _uevent(device).get("DEVTYPE") == "wireguard":
        return "tunnel"
    if (PROC_NET / "vlan" / name).exists() or _uevent(device).get("DEVTYPE") == "vlan":
        return "vlan"
    return "eth"


def _uevent(device: Path) -> dict[str, str]:
    lines = _lines(device / "uevent")
    return {key: value for key, _, value in (line.partition("=") for line in lines)}


def _comment(name: str, speed_mbit: int) -> str:
    alias = " ".join(_lines(SYSFS_NET / name / "ifalias"))[:80]
    if alias.isprintable() and alias:
        return alias
    if speed_mbit <= 0:
        return ""
    return f"{speed_mbit // 1000} Gbit/s" if speed_mbit % 1000 == 0 else f"{speed_mbit} Mbit/s"


def beneath(name: str) -> set[str]:
    """The interface and everything it stands on (a VLAN's or bridge's port, a bond's cards)."""
    found, todo = set(), [name]
    while todo:
        if (one := todo.pop()) not in found:
            found.add(one)
            todo += (path.name.removeprefix("lower_") for path in SYSFS_NET.glob(f"{one}/lower_*"))
    return found


# --- advice -----------------------------------------------------------------------------------------------------------


def _advice(name: str, kind: str, active: bool, speed_mbit: int, addresses: list[_Address], traffic: _Traffic) -> str:
    """The one sentence that matters most about a link on this interface, or none."""
    if not active:
        return Message("{name} is down.", name=name)
    if name.startswith(_INSIDE_ONLY):
        return Message("{name} is a host-only network for guests, which other nodes cannot reach.", name=name)
    if kind == "wlan":
        return Message("Packet loss and latency on a wireless network make the cluster unstable.")
    storage = next((traffic.storage[str(a.ip)] for a in addresses if str(a.ip) in traffic.storage), "")
    if storage:
        return Message(
            "{storage} storage traffic uses this network and can delay cluster traffic. A dedicated network is "
            "recommended.",
            storage=storage,
        )
    if kind == "tunnel":
        return Message("A tunnel adds latency; above 5 ms between nodes the cluster becomes unstable.")
    shared = sorted(beneath(name) & {port for route in traffic.default_routes for port in beneath(route)})
    if name in traffic.default_routes:
        return Message(
            "This network also carries the default route, so other traffic shares it. A dedicated network is "
            "recommended."
        )
    if shared:
        return Message(
            "{name} runs over {shared}, which also carries the default route. A dedicated network is recommended.",
            name=name,
            shared=shared[0],
        )
    if 0 < speed_mbit < 1000:
        return Message("{name} is slow ({speed_mbit} Mbit/s).", name=name, speed_mbit=speed_mbit)
    return ""


def storage_connections() -> Iterator[tuple[str, str]]:
    """(local address, protocol) of established connections to storage servers."""
    for table in ("tcp", "tcp6"):
        for line in _lines(PROC_NET / table)[1:]:
            fields = line.split()
            if len(fields) < 4 or fields[3] != _ESTABLISHED:
                continue
            protocol = STORAGE_PORTS.get(int(fields[2].rpartition(":")[2], 16))
            if protocol:
                yield _kernel_address(fields[1].rpartition(":")[0]), protocol


def _kernel_address(text: str) -> str:
    """An address as proc(5) prints it: 32-bit words in the processor's byte order."""
    words = [bytes.fromhex(text[start : start + 8])[::-1] for start in range(0, len(text), 8)]
    address = ipaddress.ip_address(b"".join(words))
    mapped = address.ipv4_mapped if isinstance(address, ipaddress.IPv6Address) else None
    return str(mapped or address)


def _lines(path: Path) -> list[str]:
    return text_of(path).splitlines()
