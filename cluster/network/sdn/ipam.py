"""The IPAM state: which address belongs to which NIC, in Proxmox VE's `pve-ipam-state.json` and `mac-cache.json`."""

from __future__ import annotations

import contextlib
import json
import re
from collections.abc import Iterator
from typing import Any

from cluster.network.sdn.files import IPAM, Read, json_object, objects_in
from cluster.network.sdn.model import Allocation
from cluster.network.sdn.values import InvalidValueError, address_of, mac_of, network_of

_LABEL = r"[A-Za-z0-9](?:[A-Za-z0-9-]{0,61}[A-Za-z0-9])?"
_HOSTNAME = re.compile(rf"{_LABEL}(?:\.{_LABEL}){{0,3}}")
_OWN_KEYS = ("mac", "vmid", "hostname")


class Ipam:
    """The parsed state, which can be edited. Entries and keys that Quire does not use are preserved."""

    def __init__(self, data: bytes) -> None:
        document = json_object(data)
        self.damaged = document is None
        self._document = document or {}

    def allocations(self) -> Iterator[Allocation]:
        """Without the gateways. Every value is valid, so it can be written to a config file."""
        for zone, in_zone in objects_in(self._document, "zones").items():
            for cidr, in_subnet in objects_in(in_zone, "subnets").items():
                for address, entry in objects_in(in_subnet, "ips").items():
                    with contextlib.suppress(InvalidValueError):
                        if not entry.get("gateway"):
                            yield _allocation(zone, cidr, address, entry)

    def add(self, allocation: Allocation) -> None:
        ips = self._ips(allocation.zone, allocation.subnet)
        values = (allocation.mac, str(allocation.guest_id or ""), allocation.hostname)
        ips[allocation.address] = {key: value for key, value in zip(_OWN_KEYS, values, strict=True) if value}

    def remove(self, allocation: Allocation) -> None:
        self._ips(allocation.zone, allocation.subnet).pop(allocation.address, None)

    def set_gateway(self, zone: str, cidr: str, gateway: str) -> None:
        """Also registers a new subnet. `gateway` may be empty."""
        ips = self._ips(zone, cidr)
        for address in [address for address, entry in ips.items() if isinstance(entry, dict) and entry.get("gateway")]:
            del ips[address]
        if gateway:
            ips[gateway] = {"gateway": 1}

    def remove_subnet(self, zone: str, cidr: str) -> None:
        subnets = _child(_child(_child(self._document, "zones"), zone), "subnets")
        subnets.pop(cidr, None)
        if not subnets:
            del self._document["zones"][zone]

    def render(self) -> bytes:
        return _json(self._document)

    def mac_cache(self) -> bytes:
        macs: dict[str, dict[str, str]] = {}
        for each in self.allocations():
            if each.mac:
                macs.setdefault(each.mac, {})["ip6" if ":" in each.address else "ip4"] = each.address
        return _json({"macs": macs})

    def _ips(self, zone: str, cidr: str) -> dict[str, Any]:
        found = self._document
        for key in ("zones", zone, "subnets", cidr, "ips"):
            found = _child(found, key)
        return found


def allocations(read: Read) -> list[Allocation]:
    return list(Ipam(read(IPAM) or b"").allocations())


def hostname_of(text: str) -> str:
    """Empty unless the text is a DNS name."""
    return text if len(text) <= 63 and _HOSTNAME.fullmatch(text) else ""


def _allocation(zone: str, cidr: str, address: str, entry: dict[str, Any]) -> Allocation:
    mac, guest_id, hostname = (str(entry.get(key) or "") for key in _OWN_KEYS)
    return Allocation(
        zone,
        str(network_of(cidr)),
        str(address_of(address)),
        mac and mac_of(mac),
        int(guest_id) if re.fullmatch("[0-9]{1,9}", guest_id) else 0,
        hostname_of(hostname),
    )


def _child(parent: dict[str, Any], key: str) -> dict[str, Any]:
    if not isinstance(parent.get(key), dict):
        parent[key] = {}
    child: dict[str, Any] = parent[key]
    return child


def _json(document: dict[str, Any]) -> bytes:
    return json.dumps(document, sort_keys=True, separators=(",", ":")).encode()
