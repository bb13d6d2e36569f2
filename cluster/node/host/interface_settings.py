"""How an interface is set up, in the words of GET /nodes/{node}/network: method, gateway, families, what it stands on.

The kernel says what is in force. How an address came is `leased_addresses.py`, what ifupdown was asked for
`ifupdown.py`; a host whose network something else keeps is told by the kernel alone.
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from cluster.node.host.files import text_of
from cluster.node.host.ifupdown import Asked

METHODS = ("loopback", "dhcp", "manual", "static", "auto")
MTU = "1500"
_GATEWAY_FLAG = 0x2
_VLAN_ID, _VLAN_DEVICE = re.compile(r"VID: *([0-9]{1,4})"), re.compile(r"^Device: *(\S+)", re.MULTILINE)

Address = ipaddress.IPv4Interface | ipaddress.IPv6Interface


@dataclass(frozen=True, slots=True)
class Gateways:
    """Interfaces with a default route, each with its gateway by family; "" where the route has none."""

    four: Mapping[str, str]
    six: Mapping[str, str]


def settings_of(
    device: Path, vlans: Path, addresses: Iterable[Address], gateways: Gateways, loaned: frozenset[str],
    asked: Asked | None,
) -> dict[str, Any]:  # fmt: skip
    """`device` is the interface's folder in /sys/class/net, `vlans` that of its VLANs in /proc."""
    name, found = device.name, list(addresses)
    four, six = ([one for one in found if one.version == version] for version in (4, 6))
    methods = asked.methods if asked is not None else {}
    row: dict[str, Any] = {
        "families": ["inet", "inet6"] if four and six else ["inet6"] if six else ["inet"],
        "method": _method(methods.get("inet"), four, loaned, "dhcp"),
        "method6": _method(methods.get("inet6"), six, loaned, "auto"),
        "gateway": gateways.four.get(name, ""),
        "gateway6": gateways.six.get(name, ""),
        **_stands_on(device, vlans),
    }
    if (device / "device").exists():
        row["exists"] = 1
    if asked is not None:
        row["autostart"] = int(asked.auto)
    mtu = _word(device / "mtu")
    return row if mtu in ("", MTU) else {**row, "mtu": int(mtu)}


def _method(asked: str | None, addresses: list[Address], loaned: frozenset[str], on_loan: str) -> str:
    if asked is not None:
        return asked if asked in METHODS else "manual"
    if not addresses:
        return "manual"
    return on_loan if all(str(one.ip) in loaned for one in addresses) else "static"


def _stands_on(device: Path, vlans: Path) -> dict[str, Any]:
    """Of a bridge its ports, of a bond its cards, of a VLAN its number and what it is on."""
    if (device / "bridge").exists():
        ports = " ".join(sorted(path.name for path in device.glob("brif/*")))
        tagged = {"bridge_vlan_aware": 1} if _word(device / "bridge/vlan_filtering") == "1" else {}
        spans = _word(device / "bridge/stp_state") in ("1", "2")
        return {"bridge_ports": ports, "bridge_stp": "on" if spans else "off", **tagged}
    if (device / "bonding").exists():
        slaves = " ".join(sorted(text_of(device / "bonding/slaves").split()))
        return {"slaves": slaves, "bond_mode": _word(device / "bonding/mode")}
    number, below = _VLAN_ID.search(told := text_of(vlans / device.name)), _VLAN_DEVICE.search(told)
    return {"vlan-id": int(number[1]), "vlan-raw-device": below[1]} if number and below else {}


def default_gateways(proc: Path) -> Gateways:
    """As proc(5) has them: IPv4 in the processor's byte order."""
    four: dict[str, str] = {}
    for line in text_of(proc / "route").splitlines()[1:]:
        fields = line.split()
        if len(fields) > 7 and fields[1] == fields[7] == "0" * 8:
            address = ipaddress.IPv4Address(bytes.fromhex(fields[2])[::-1])
            four.setdefault(fields[0], str(address) if int(fields[3], 16) & _GATEWAY_FLAG else "")
    six: dict[str, str] = {}
    for line in text_of(proc / "ipv6_route").splitlines():
        fields = line.split()
        if len(fields) == 10 and fields[0] == "0" * 32 and fields[1] == "00" and fields[9] != "lo":
            has_gateway = int(fields[8], 16) & _GATEWAY_FLAG
            six.setdefault(fields[9], str(ipaddress.IPv6Address(bytes.fromhex(fields[4]))) if has_gateway else "")
    return Gateways(four, six)


def _word(path: Path) -> str:
    return (text_of(path).split() or [""])[0]
