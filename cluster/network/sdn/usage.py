"""Finds the changes of an SDN config that would take a network or an address away from a guest."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from cluster.message import Message, listed
from cluster.network.sdn.applied import resolve
from cluster.network.sdn.files import Config, Kind
from cluster.network.sdn.guests import Guest
from cluster.network.sdn.identifiers import subnet_id
from cluster.network.sdn.model import Allocation, Sdn, Subnet, Vnet
from cluster.network.sdn.validation import Problem
from cluster.network.sdn.values import address_of, network_of

GUESTS_SHOWN = 5
Use = tuple[Kind, str, str, str]  # an object, its key, and the cause


@dataclass(frozen=True, slots=True)
class Usage:
    """`guests` has the node and the NICs of each guest that is attached to a VNet."""

    guests: Mapping[int, tuple[str, Guest]]
    allocations: Sequence[Allocation]


def conflicts(before: Config, after: Config, usage: Usage) -> list[Problem]:
    old, new = resolve(before), resolve(after)
    users: defaultdict[Use, set[int]] = defaultdict(set)
    for use, guest_id in (*_nic_uses(old, new, usage), *_address_uses(old, new, after, usage)):
        users[use].add(guest_id)
    return [
        *(Problem(kind, name, key, _reason(cause, ids)) for (kind, name, key, cause), ids in users.items()),
        *_forwards(before, after, usage),
    ]


def _reason(cause: str, guest_ids: set[int]) -> str:
    guests = listed([str(each) if each else Message("a reservation") for each in sorted(guest_ids)], GUESTS_SHOWN)
    return {
        "used": Message("is still used by guests ({guests}): move or remove their NICs first", guests=guests),
        "nodes": Message("must include the nodes of the guests that use the zone ({guests})", guests=guests),
        "tags": Message("conflicts with the VLAN tags of guests' NICs ({guests})", guests=guests),
        "range": Message("must keep the addresses that guests use ({guests}): change those first", guests=guests),
        "gateway": Message("is an address that is already in use ({guests})", guests=guests),
    }[cause]


def _nic_uses(old: Sdn, new: Sdn, usage: Usage) -> Iterator[tuple[Use, int]]:
    for guest_id, (node, guest) in usage.guests.items():
        for nic in guest.nics:
            was, vnet = old.vnets.get(nic.bridge), new.vnets.get(nic.bridge)
            if was and not vnet:
                yield ("vnets", nic.bridge, "vnet", "used"), guest_id
            if not was or not vnet:
                continue
            if was.zone.is_on(node) and not vnet.zone.is_on(node):
                is_moved = was.zone.name != vnet.zone.name
                use: Use = (
                    ("vnets", vnet.name, "zone", "nodes") if is_moved else ("zones", vnet.zone.name, "nodes", "nodes")
                )
                yield use, guest_id
            if nic.is_tagged and _takes_tags(was) and not _takes_tags(vnet):
                yield ("vnets", vnet.name, "isolate-ports" if vnet.vlan_aware else "vlanaware", "tags"), guest_id


def _takes_tags(vnet: Vnet) -> bool:
    return vnet.vlan_aware and not vnet.isolate_ports


def _address_uses(old: Sdn, new: Sdn, after: Config, usage: Usage) -> Iterator[tuple[Use, int]]:
    before, subnets = _subnets(old), _subnets(new)
    changed = {place: each for place, each in before.items() if each != subnets.get(place)}
    for each in usage.allocations:
        if (place := (each.zone, each.subnet)) not in changed:
            continue
        (old_vnet, was), (vnet, subnet) = changed[place], subnets.get(place, ("", None))
        name = subnet_id(each.zone, network_of(each.subnet))
        if subnet and each.address == subnet.gateway:
            yield ("subnets", name, "gateway", "gateway"), each.guest_id
        if each.guest_id not in usage.guests:
            continue
        nics = usage.guests[each.guest_id][1].nics
        is_dynamic = not any(address_of(each.address) in nic.static for nic in nics)
        if name not in after.subnets or (subnet and vnet != old_vnet):
            yield ("subnets", name, "subnet", "used"), each.guest_id
        elif subnet and was.gateway and not subnet.gateway and new.zones[each.zone].type == "simple":
            yield ("subnets", name, "gateway", "used"), each.guest_id
        elif subnet and is_dynamic and not each.reserved and _in_range(each, was) and not _in_range(each, subnet):
            yield ("subnets", name, "dhcp-range", "range"), each.guest_id


def _subnets(sdn: Sdn) -> dict[tuple[str, str], tuple[str, Subnet]]:
    return {(vnet.zone.name, each.cidr): (vnet.name, each) for vnet in sdn.vnets.values() for each in vnet.subnets}


def _in_range(allocation: Allocation, subnet: Subnet) -> bool:
    number = int(address_of(allocation.address))
    return any(int(address_of(first)) <= number <= int(address_of(last)) for first, last in subnet.dhcp_ranges)


def _forwards(before: Config, after: Config, usage: Usage) -> Iterator[Problem]:
    for name, forward in after.forwards.items():
        vmid, vnet, old = forward.get("vmid", ""), forward.get("vnet"), before.forwards.get(name, {})
        if vmid.isascii() and vmid.isdecimal() and (vmid, vnet) != (old.get("vmid"), old.get("vnet")):
            guest = usage.guests.get(int(vmid[:10]), ("", Guest()))[1]
            if guest.is_template or all(nic.bridge != vnet for nic in guest.nics):
                yield Problem("port-forwards", name, "vmid", Message("must be a guest with a NIC on {vnet}", vnet=vnet))
