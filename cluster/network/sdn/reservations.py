"""Changes to IPAM that an administrator makes by hand, and those that follow from the subnets."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from cluster.errors import Conflict, InvalidInput, NotFound
from cluster.message import Message
from cluster.network.sdn.guests import Guest
from cluster.network.sdn.identifiers import network_in
from cluster.network.sdn.ipam import ADDRESSES_MAX, Ipam
from cluster.network.sdn.model import Allocation, Sdn, Vnet
from cluster.network.sdn.values import InvalidValueError, address_of, is_host_in, mac_of, network_of


def follow_subnets(ipam: Ipam, subnet_ids: Iterable[str], sdn: Sdn) -> None:
    """Record the gateways of `sdn`, and forget the subnets that are not listed."""
    defined = {(name.partition("-")[0], str(network_in(name))) for name in subnet_ids}
    for zone, cidr in set(ipam.subnets()) - defined:
        ipam.remove_subnet(zone, cidr)
    for vnet in sdn.vnets.values():
        for subnet in vnet.subnets:
            ipam.set_gateway(vnet.zone.name, subnet.cidr, "" if subnet.is_point_to_point else subnet.gateway)


def located(vnet: Vnet, ip: str, mac: str) -> Allocation:
    """A reservation of this address in the VNet. Raises InvalidInput."""
    key = "ip"
    try:
        address = address_of(ip)
        key = "mac"
        mac = mac and mac_of(mac)
    except InvalidValueError as error:
        raise _invalid(key, error.reason) from None
    subnet = next((each for each in vnet.subnets if is_host_in(address, network_of(each.cidr))), None)
    if subnet is None:
        raise _invalid("ip", Message("must be a host address in a subnet of VNet {vnet}", vnet=vnet.name))
    if str(address) == subnet.gateway:
        raise _invalid("ip", Message("is the gateway of the subnet"))
    return Allocation(vnet.zone.name, subnet.cidr, str(address), mac, reserved=True)


def reserve(ipam: Ipam, wanted: Allocation) -> None:
    """Reserving the address that the MAC address already has makes it outlast the guest."""
    taken, own = _at(ipam, wanted), _of_mac(ipam, wanted, {wanted.subnet})
    if own and own.address != wanted.address:
        raise _invalid("mac", Message("already has the address {address}: change that entry", address=own.address))
    if taken and taken != own:
        raise _in_use(taken)
    if not taken and sum(1 for _ in ipam.allocations()) >= ADDRESSES_MAX:
        raise _invalid("ip", Message("exceeds the limit of {count} in a cluster", count=ADDRESSES_MAX))
    ipam.put(replace(taken, reserved=True) if taken else wanted)


def owner_of(ipam: Ipam, vnet: Vnet, wanted: Allocation) -> Allocation | None:
    """The entry of the MAC address in the VNet, in the IP version of the wanted address."""
    cidrs = {each.cidr for each in vnet.subnets if (":" in each.cidr) == (":" in wanted.address)}
    return _of_mac(ipam, wanted, cidrs)


def move(ipam: Ipam, own: Allocation, wanted: Allocation, guest: Guest) -> None:
    """Give an entry another address. `guest` is its owner."""
    if own.address == wanted.address:
        return
    if taken := _at(ipam, wanted):
        raise _in_use(taken)
    if any(address_of(own.address) in nic.static for nic in guest.nics):
        raise _invalid(
            "ip", Message("is set in the config of guest {guest_id}: change it there", guest_id=own.guest_id)
        )
    ipam.remove(own)
    ipam.put(replace(own, subnet=wanted.subnet, address=wanted.address))


def release(ipam: Ipam, wanted: Allocation) -> None:
    """A reserved address that a guest uses stays with that guest."""
    taken = _at(ipam, wanted)
    if taken is None or wanted.mac not in ("", taken.mac):
        raise NotFound(Message("The IPAM entry for {address} does not exist.", address=wanted.address))
    if not taken.reserved:
        raise Conflict(
            Message(
                "{address} belongs to a NIC of guest {guest_id}, and is freed when that NIC is removed.",
                address=taken.address,
                guest_id=taken.guest_id,
            )
        )
    if taken.guest_id:
        ipam.put(replace(taken, reserved=False))
    else:
        ipam.remove(taken)


def _at(ipam: Ipam, wanted: Allocation) -> Allocation | None:
    key = (wanted.zone, wanted.subnet, wanted.address)
    return next((each for each in ipam.allocations() if (each.zone, each.subnet, each.address) == key), None)


def _of_mac(ipam: Ipam, wanted: Allocation, cidrs: set[str]) -> Allocation | None:
    same = (each for each in ipam.allocations() if wanted.mac and (each.zone, each.mac) == (wanted.zone, wanted.mac))
    return next((each for each in same if each.subnet in cidrs), None)


def _in_use(taken: Allocation) -> InvalidInput:
    if taken.guest_id:
        return _invalid("ip", Message("is in use by guest {guest_id}", guest_id=taken.guest_id))
    return _invalid("ip", Message("is already reserved"))


def _invalid(key: str, reason: str) -> InvalidInput:
    return InvalidInput(Message("{key}: {reason}.", key=key, reason=reason), fields={key: reason})
