"""Gives the NICs of guests their addresses in IPAM, and frees the addresses that they no longer need."""

from __future__ import annotations

import ipaddress
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import Literal

from cluster.message import Message
from cluster.network.sdn.guests import Guest, GuestNic
from cluster.network.sdn.ipam import ADDRESSES_MAX, Ipam
from cluster.network.sdn.model import Allocation, Sdn, Subnet, Vnet
from cluster.network.sdn.values import Address, is_host_in, network_of

Place = tuple[str, str]  # a zone and a CIDR
Cause = Literal["full", "taken"]
_network = lru_cache(maxsize=1024)(network_of)


@dataclass(frozen=True, slots=True)
class Shortage:
    """A NIC that did not get its address."""

    cause: Cause
    nic: GuestNic
    reason: str


class AddressBook:
    """Edits `ipam`. Addresses in subnets that `sdn` lacks are only freed together with their guest."""

    def __init__(self, sdn: Sdn, ipam: Ipam) -> None:
        self._sdn, self._ipam = sdn, ipam
        self._known = {(vnet.zone.name, each.cidr) for vnet in sdn.vnets.values() for each in vnet.subnets}
        self._by_address: dict[tuple[Place, str], Allocation] = {}
        self._by_mac: dict[tuple[Place, str], Allocation] = {}
        self._by_guest: defaultdict[int, set[Allocation]] = defaultdict(set)
        self._unused: dict[Place, Iterator[str]] = {}  # so that assigning many guests scans each range once
        for each in ipam.allocations():
            self._index(each)
        self._before = dict(self._by_address)

    @property
    def has_changed(self) -> bool:
        return self._by_address != self._before

    def guest_ids(self) -> set[int]:
        return {guest_id for guest_id, own in self._by_guest.items() if guest_id and own}

    def release(self, guest_id: int) -> None:
        for each in list(self._by_guest[guest_id]):
            self._free(each)

    def assign(self, guest_id: int, guest: Guest) -> list[Shortage]:
        """A NIC keeps its address if it can, also when its MAC address changes. A template has no addresses."""
        vnets, nics = self._sdn.vnets, () if guest.is_template else guest.nics
        attached = [(nic, vnets[nic.bridge]) for nic in nics if nic.bridge in vnets]
        former = sorted((each for each in self._by_guest[guest_id] if _place(each) in self._known), key=repr)
        for each in former:
            self._free(each)
        owner, shortages = Allocation("", "", "", guest_id=guest_id, hostname=guest.hostname), list[Shortage]()
        for nic, vnet in attached:
            shortages += filter(None, [self._record(owner, nic, vnet, address) for address in nic.static])
        dynamic = [
            (nic, vnet, subnets)
            for nic, vnet in attached
            for version in {4, 6} - {address.version for address in nic.static}
            if nic.mac and (subnets := [each for each in vnet.subnets if _network(each.cidr).version == version])
        ]
        # Every NIC takes back its own address before a new one looks for a free address.
        for nic, vnet, subnets in [each for each in dynamic if not self._keep(owner, *each, former)]:
            if not self._keep(owner, nic, vnet, subnets, former):
                shortages += filter(None, [self._allocate(owner, nic, vnet, subnets, former)])
        if any((_place(each), each.address) not in self._by_address for each in former):
            self._unused.clear()
        return shortages

    def _record(self, owner: Allocation, nic: GuestNic, vnet: Vnet, address: Address) -> Shortage | None:
        subnet = next((each for each in vnet.subnets if is_host_in(address, _network(each.cidr))), None)
        if subnet is None:
            return None
        place = (vnet.zone.name, subnet.cidr)
        other = self._by_address.get((place, str(address)))
        if str(address) == subnet.gateway:
            reason = Message("{address} is the gateway of VNet {vnet}", address=address, vnet=vnet.name)
        elif other and other.guest_id not in (0, owner.guest_id):
            reason = Message("{address} is in use by guest {guest_id}", address=address, guest_id=other.guest_id)
        elif other and not other.guest_id and other.mac not in ("", nic.mac):
            reason = Message("{address} is reserved for {mac}", address=address, mac=other.mac)
        elif not other and len(self._by_address) >= ADDRESSES_MAX:
            return _at_limit(nic)
        else:
            self._take(owner, nic, place, str(address))
            return None
        return Shortage("taken", nic, reason)

    def _keep(
        self, owner: Allocation, nic: GuestNic, vnet: Vnet, subnets: list[Subnet], former: list[Allocation]
    ) -> bool:
        """Whether the MAC address has an address now. Two guests with one MAC address share the first one's."""
        places = [(vnet.zone.name, each.cidr) for each in subnets]
        for place in places:
            if known := self._by_mac.get((place, nic.mac)):
                if not known.guest_id:
                    self._take(owner, nic, place, known.address)
                return True
        for each in former:
            if _place(each) in places and each.mac == nic.mac and (_place(each), each.address) not in self._by_address:
                self._take(owner, nic, _place(each), each.address)
                return True
        return False

    def _allocate(
        self, owner: Allocation, nic: GuestNic, vnet: Vnet, subnets: list[Subnet], former: list[Allocation]
    ) -> Shortage | None:
        served = {(vnet.zone.name, each.cidr): each for each in subnets if each.dhcp_ranges and vnet.zone.dhcp}
        if not served:
            return None
        if len(self._by_address) >= ADDRESSES_MAX:
            return _at_limit(nic)
        for place, subnet in served.items():
            own = [each.address for each in former if _place(each) == place]
            for candidates in (own, self._unused.setdefault(place, _range_addresses(subnet))):
                if address := next((each for each in candidates if (place, each) not in self._by_address), ""):
                    self._take(owner, nic, place, address)
                    return None
        reason = Message(
            "the DHCP range of VNet {vnet} has no free address: extend the range, or remove a guest from the VNet",
            vnet=vnet.name,
        )
        return Shortage("full", nic, reason)

    def _take(self, owner: Allocation, nic: GuestNic, place: Place, address: str) -> None:
        other = self._by_address.get((place, address))
        is_reserved = other is not None and other.reserved
        self._put(replace(owner, zone=place[0], subnet=place[1], address=address, mac=nic.mac, reserved=is_reserved))

    def _free(self, allocation: Allocation) -> None:
        if allocation.reserved:
            self._put(replace(allocation, guest_id=0, hostname=""))
        else:
            self._unindex(allocation)
            self._ipam.remove(allocation)

    def _put(self, allocation: Allocation) -> None:
        if replaced := self._by_address.get((_place(allocation), allocation.address)):
            self._unindex(replaced)
        self._index(allocation)
        self._ipam.put(allocation)

    def _index(self, allocation: Allocation) -> None:
        self._by_address[_place(allocation), allocation.address] = allocation
        self._by_mac.setdefault((_place(allocation), allocation.mac), allocation)
        self._by_guest[allocation.guest_id].add(allocation)

    def _unindex(self, allocation: Allocation) -> None:
        del self._by_address[_place(allocation), allocation.address]
        if self._by_mac.get((_place(allocation), allocation.mac)) == allocation:
            del self._by_mac[_place(allocation), allocation.mac]
        self._by_guest[allocation.guest_id].discard(allocation)


def _place(allocation: Allocation) -> Place:
    return allocation.zone, allocation.subnet


def _at_limit(nic: GuestNic) -> Shortage:
    return Shortage("full", nic, Message("IPAM has reached its limit of {count} addresses", count=ADDRESSES_MAX))


def _range_addresses(subnet: Subnet) -> Iterator[str]:
    """Without the targets of port forwards: a new guest must not inherit the forwards of a deleted one."""
    skipped = {subnet.gateway, *(each.address for each in subnet.port_forwards if not each.guest_id)}
    for first, last in subnet.dhcp_ranges:
        start = ipaddress.ip_address(first)
        for offset in range(int(ipaddress.ip_address(last)) - int(start) + 1):
            if (address := str(start + offset)) not in skipped:
                yield address
