"""A guest's NICs, with the properties that the firewall needs."""

from __future__ import annotations

import contextlib
import ipaddress
import re
from typing import NamedTuple

from cluster.guests.config import Values
from cluster.guests.container import series
from cluster.guests.keys import Kind
from cluster.guests.properties import is_true, parse_properties
from cluster.guests.vlans import vlans_of

_MAC = re.compile(r"(?i)\b[0-9a-f]{2}(?::[0-9a-f]{2}){5}\b")


class Nic(NamedTuple):
    """`device` is its interface on the host, and `addresses` are its configured ones. `vlan_bridge` is set if
    tagged."""

    key: str
    device: str
    bridge: str
    mac: str
    filtered: bool
    addresses: tuple[str, ...]
    vlan_bridge: str = ""

    @property
    def link_local(self) -> str:
        """RFC 4291, appendix A."""
        own = bytes.fromhex(self.mac.replace(":", "") or "00" * 6)
        return str(ipaddress.ip_address(b"\xfe\x80" + bytes([0] * 6 + [own[0] ^ 2, *own[1:3], 255, 254, *own[3:]])))


def nics_of(guest_id: int, kind: Kind, values: Values) -> tuple[Nic, ...]:
    found, vlan_bridges = [], {key: vlan.bridge for key, vlan in vlans_of(values).items()}
    for number, nic in series(values, "net").items():
        given, addresses = nic | parse_properties(values.get(f"ipconfig{number}", "")), []
        for key in ("ip", "ip6"):
            with contextlib.suppress(ValueError):  # dhcp, or none
                addresses.append(str(ipaddress.ip_interface(given.get(key, "")).ip))
        mac = next((text.lower() for text in nic.values() if _MAC.fullmatch(text)), "")
        bridge = nic.get("bridge", "")
        filtered = is_true(nic.get("firewall")) and bool(bridge)
        key, device = f"net{number}", kind.device(guest_id, number)
        found.append(Nic(key, device, bridge, mac, filtered, tuple(addresses), vlan_bridges.get(key, "")))
    return tuple(found)
