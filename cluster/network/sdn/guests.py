"""What SDN needs to know about a guest: the bridge, MAC address and static addresses of each NIC."""

from __future__ import annotations

import contextlib
import ipaddress
import re
from dataclasses import dataclass

from cluster.guests.config import GuestConfig, Values
from cluster.guests.container import series
from cluster.guests.properties import is_true, parse_properties
from cluster.network.sdn.ipam import hostname_of
from cluster.network.sdn.values import Address

_MAC = re.compile(r"(?i)[0-9a-f][02468ace](?::[0-9a-f]{2}){5}")


@dataclass(frozen=True, slots=True)
class GuestNic:
    """`static` has a container's own addresses, or those of a VM's cloud-init settings."""

    key: str
    bridge: str
    mac: str
    static: tuple[Address, ...] = ()
    is_tagged: bool = False


@dataclass(frozen=True, slots=True)
class Guest:
    """`nics` has the current NICs, and then those that are pending."""

    nics: tuple[GuestNic, ...] = ()
    hostname: str = ""
    is_template: bool = False


def guest_of(config: GuestConfig) -> Guest:
    nics = (*_nics(config.main), *(_nics(config.main | config.pending) if config.pending else ()))
    hostname = hostname_of(config.main.get(config.kind.name_key, ""))
    return Guest(tuple(dict.fromkeys(nics)), hostname, is_true(config.main.get("template")))


def _nics(values: Values) -> list[GuestNic]:
    found = []
    for number, nic in series(values, "net").items():
        given, static = nic | parse_properties(values.get(f"ipconfig{number}", "")), []
        for key in ("ip", "ip6"):
            with contextlib.suppress(ValueError):  # dhcp, auto, manual or none
                static.append(ipaddress.ip_interface(given.get(key, "")).ip)
        mac = next((text.upper() for text in nic.values() if _MAC.fullmatch(text)), "")
        if "bridge" in nic:
            is_tagged = nic.get("tag", "0") != "0" or "trunks" in nic
            found.append(GuestNic(f"net{number}", nic["bridge"], mac, tuple(static), is_tagged))
    return found
