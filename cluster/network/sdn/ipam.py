"""The IPAM state: which address belongs to which NIC, in Proxmox VE's `pve-ipam-state.json` and `mac-cache.json`."""

from __future__ import annotations

import contextlib
import json
import re
from collections.abc import Callable, Iterator
from functools import lru_cache
from typing import Any

from cluster.errors import Conflict
from cluster.message import Message
from cluster.network.sdn.files import IPAM, MAC_CACHE, Read, json_object, objects_in
from cluster.network.sdn.model import Allocation
from cluster.network.sdn.values import InvalidValueError, address_of, mac_of, network_of

ADDRESSES_MAX = 5000  # so that the state fits into one file of the store
_LABEL = r"[A-Za-z0-9](?:[A-Za-z0-9-]{0,61}[A-Za-z0-9])?"
_HOSTNAME = re.compile(rf"{_LABEL}(?:\.{_LABEL}){{0,3}}")
_OWN_KEYS = ("mac", "vmid", "hostname", "reserved")


class Ipam:
    """The parsed state, which can be edited. Entries and keys that Quire does not use are preserved."""

    def __init__(self, data: bytes) -> None:
        document = json_object(data)
        self.damaged = document is None
        self._document = document or {}
        for in_zone in objects_in(self._document, "zones").values():
            _respell(in_zone, "subnets", _cidr)
            for in_subnet in objects_in(in_zone, "subnets").values():
                _respell(in_subnet, "ips", _address)

    def allocations(self) -> Iterator[Allocation]:
        """Without the gateways. Every value is valid, so it can be written to a config file."""
        for zone, cidr in self.subnets():
            for address, entry in objects_in(self._document["zones"][zone]["subnets"][cidr], "ips").items():
                with contextlib.suppress(InvalidValueError):
                    if not entry.get("gateway"):
                        yield _allocation(zone, cidr, address, entry)

    def subnets(self) -> list[tuple[str, str]]:
        """The zone and CIDR of each."""
        zones = objects_in(self._document, "zones")
        return [(zone, cidr) for zone, in_zone in zones.items() for cidr in objects_in(in_zone, "subnets")]

    def put(self, allocation: Allocation) -> None:
        guest_id, is_reserved = allocation.guest_id, allocation.reserved and allocation.guest_id > 0
        values = (allocation.mac, str(guest_id or ""), allocation.hostname, int(is_reserved))
        other = {key: value for key, value in self.remove(allocation).items() if key not in (*_OWN_KEYS, "gateway")}
        own = {key: value for key, value in zip(_OWN_KEYS, values, strict=True) if value}
        self._ips(allocation.zone, allocation.subnet)[allocation.address] = other | own

    def remove(self, allocation: Allocation) -> dict[str, Any]:
        """Returns the entry, which is empty if there was none."""
        entry = self._ips(allocation.zone, allocation.subnet).pop(allocation.address, None)
        return entry if isinstance(entry, dict) else {}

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

    def files(self) -> dict[str, bytes]:
        """The state, and the MAC cache that is derived from it. Raises Conflict instead of replacing a damaged file."""
        self.check_readable()
        macs: dict[str, dict[str, str]] = {}
        for each in self.allocations():
            if each.mac:
                macs.setdefault(each.mac, {})["ip6" if ":" in each.address else "ip4"] = each.address
        return {IPAM: _json(self._document), MAC_CACHE: _json({"macs": macs})}

    def check_readable(self) -> None:
        if self.damaged:
            raise Conflict(Message("{path} is not valid JSON. Repair it, or restore an earlier version.", path=IPAM))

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
    mac, vmid, hostname, reserved = (str(entry.get(key) or "") for key in _OWN_KEYS)
    guest_id = int(vmid) if re.fullmatch("[0-9]{1,9}", vmid) else 0
    is_reserved = reserved == "1" or not guest_id
    return Allocation(
        zone, _cidr(cidr), _address(address), mac and _mac(mac), guest_id, hostname_of(hostname), is_reserved
    )


# The state is read again for every change, and nearly all of its values recur.
_cidr = lru_cache(maxsize=1024)(lambda text: str(network_of(text)))
_address = lru_cache(maxsize=2 * ADDRESSES_MAX)(lambda text: str(address_of(text)))
_mac = lru_cache(maxsize=2 * ADDRESSES_MAX)(mac_of)


def _respell(parent: object, key: str, canonical: Callable[[str], str]) -> None:
    """An edited file may spell an IPv6 address in another way."""
    for name, entry in objects_in(parent, key).items():
        with contextlib.suppress(InvalidValueError):
            if isinstance(parent, dict) and canonical(name) != name:
                del parent[key][name]
                parent[key].setdefault(canonical(name), entry)


def _child(parent: dict[str, Any], key: str) -> dict[str, Any]:
    if not isinstance(parent.get(key), dict):
        parent[key] = {}
    child: dict[str, Any] = parent[key]
    return child


def _json(document: dict[str, Any]) -> bytes:
    return json.dumps(document, sort_keys=True, separators=(",", ":")).encode()
