"""Checks a change against whatever depends on the host's network: the cluster, the caller, guests and SDN zones."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field

from msgspec.structs import replace

from cluster.formats.networks import is_in_network
from cluster.message import Message, listed
from cluster.network.host import validation
from cluster.network.host.model import Change, Interface, Layout, Links
from cluster.network.host.topology import FAMILIES, addressing, beneath, has_addresses, holders, ports_field, uplinks
from cluster.network.host.validation import Problem
from cluster.network.host.values import Ranges, in_ranges
from cluster.network.sdn.model import Vnet, Zone

NAMED_MAX = 5
COROSYNC_BOND_MODES = ("active-backup", "802.3ad")


@dataclass(frozen=True, slots=True)
class GuestNic:
    guest_id: int
    bridge: str
    tag: int = 0
    trunks: Ranges = ()


@dataclass(frozen=True, slots=True)
class Usage:
    """Of one node. `corosync` has the address of each link, by its number.

    `ceph` has the networks and monitor addresses of the deployed Ceph cluster, and `ceph_in_use` the networks and
    addresses that this node's daemons need."""

    links: Links = field(default_factory=dict)
    corosync: Mapping[int, str] = field(default_factory=dict)
    node_address: str = ""
    caller_address: str = ""
    nics: list[GuestNic] = field(default_factory=list)
    zones: list[Zone] = field(default_factory=list)
    vnets: list[Vnet] = field(default_factory=list)
    ceph: tuple[str, ...] = ()
    ceph_in_use: tuple[str, ...] = ()


def problems(change: Change, usage: Usage) -> list[Problem]:
    """The reasons why the change must not be applied."""
    return [
        *_bridges_in_use(change, usage),
        *validation.new_problems(change, usage.links, usage.vnets),
        *_lost_vlans(change, usage),
        *_lost_addresses(change, usage),
        *_narrowed_ceph_subnets(change, usage),
        *_unsafe_bonds(change, usage),
    ]


def needs_confirmation(change: Change) -> bool:
    """Whether the change affects an existing address, or the interfaces that carry it."""
    return any(_is_affected(change, name) for name, each in change.before.items() if has_addresses(each))


def warnings(change: Change, usage: Usage) -> Iterator[str]:
    before, after = change.before, change.after
    if _has_gateway(before) and not _has_gateway(after):
        yield Message("The node will have no default gateway.")
    if any(each.forwarding for each in after.values()) > any(each.forwarding for each in before.values()):
        yield Message(
            "The node will forward packets between all its networks. Restrict that with forward rules in the firewall."
        )
    yield from _ceph_warnings(change, usage)
    for destination in sorted(_routes(before) - _routes(after)):
        yield Message("The route to {destination} will be removed.", destination=destination)
    for name in change.names:
        new, source = after.get(name), before.get(after[name].addresses_from or name) if name in after else None
        if new and source and (source.ipv4.method, new.ipv4.method) == ("dhcp", "static") and not new.ipv4.dns_servers:
            yield Message("{name} no longer uses DHCP. Check the DNS servers of the node.", name=name)
        if new and not new.autostart and name not in before:
            yield Message("{name} will stay down, because autostart is off.", name=name)
    for bridge in sorted({nic.bridge for nic in usage.nics}):
        if bridge in after and uplinks(before, bridge) and not uplinks(after, bridge):
            yield Message("{name} will have no uplink, so its guests cannot reach other hosts.", name=bridge)


def _has_gateway(layout: Layout) -> bool:
    return any(each.ipv4.gateway or each.ipv6.gateway or each.ipv4.method == "dhcp" for each in layout.values())


def _routes(layout: Layout) -> set[str]:
    return {route.destination for each in layout.values() for one in FAMILIES for route in addressing(each, one).routes}


def _is_affected(change: Change, name: str) -> bool:
    def stack(layout: Layout) -> list[Interface]:
        return [replace(each, comments="") for each in beneath(layout, name)]

    return stack(change.before) != stack(change.after)


def _bridges_in_use(change: Change, usage: Usage) -> Iterator[Problem]:
    for name in change.names:
        if name not in change.before or (name in change.after and change.after[name].type == change.before[name].type):
            continue
        guests = [str(each) for each in sorted({nic.guest_id for nic in usage.nics if nic.bridge == name})]
        zones = [zone.name for zone in usage.zones if zone.bridge == name]
        ports = usage.links[name].guest_ports if name in usage.links else ()
        if guests:
            reason = Message(
                "{name} is in use by guests: {guests}. Move their NICs to another bridge first.",
                name=name,
                guests=listed(guests, NAMED_MAX),
            )
        elif zones:
            reason = Message(
                "{name} is in use by the SDN zone {zone}. Change or delete the zone first.", name=name, zone=zones[0]
            )
        elif ports:
            reason = Message(
                "Bridge {name} is in use by {ports}. Stop those guests first.",
                name=name,
                ports=listed(ports, NAMED_MAX),
            )
        else:
            continue
        yield Problem("iface", reason)


def _vlan_users(usage: Usage) -> Iterator[tuple[str, str, int, Ranges]]:
    """The user's description, its bridge, its tag and its trunks."""
    for nic in usage.nics:
        yield Message("guest {id}", id=nic.guest_id), nic.bridge, nic.tag, nic.trunks
    for vnet in usage.vnets:
        if vnet.zone.type == "vlan":
            yield Message("VNet {name}", name=vnet.name), vnet.zone.bridge, vnet.tag, ()


def _lost_vlans(change: Change, usage: Usage) -> Iterator[Problem]:
    for user, name, tag, trunks in _vlan_users(usage):
        if name not in change.after or not (tag or trunks):
            continue
        old, new = change.before.get(name), change.after[name]
        wanted = (*trunks, (tag, tag)) if tag else trunks
        diverted_before = _diverted_vlans(change.before, name)
        for vlan_id, interface in _diverted_vlans(change.after, name).items():
            if in_ranges(vlan_id, wanted) and vlan_id not in diverted_before:
                reason = Message(
                    "{interface} would take VLAN {id} away from {user} on {bridge}. Create the VLAN interface on "
                    "{bridge} instead.",
                    interface=interface,
                    id=vlan_id,
                    user=user,
                    bridge=name,
                )
                yield Problem("vlan-raw-device", reason)
        if old is None or (old.vlan_aware, old.vlan_ids) == (new.vlan_aware, new.vlan_ids):
            continue
        if trunks and not new.vlan_aware:
            reason = Message("{bridge} must stay VLAN-aware, because {user} uses trunks.", bridge=name, user=user)
            yield Problem("bridge_vlan_aware", reason)
        ids = (each for first, last in wanted for each in range(first, last + 1))
        if lost := next((each for each in ids if _carries(old, each) and not _carries(new, each)), 0):
            reason = Message("{bridge} must carry VLAN {id}, because {user} uses it.", bridge=name, id=lost, user=user)
            yield Problem("bridge_vids", reason)


def _carries(bridge: Interface, vlan_id: int) -> bool:
    return not bridge.vlan_aware or vlan_id == 1 or in_ranges(vlan_id, bridge.vlan_ids)


def _diverted_vlans(layout: Layout, bridge: str) -> dict[int, str]:
    """The kernel hands a port's frames to a VLAN interface on that port before the bridge sees them."""
    ports = layout[bridge].ports if bridge in layout else ()
    return {each.vlan_id: each.name for each in layout.values() if each.type == "vlan" and each.vlan_parent in ports}


def _addresses_in(layout: Layout, networks: tuple[str, ...]) -> list[str]:
    return [each for each in holders(layout) if any(is_in_network(each, network) for network in networks)]


def _narrowed_ceph_subnets(change: Change, usage: Usage) -> Iterator[Problem]:
    if addresses := _addresses_in(change.before, usage.ceph_in_use):
        from cluster.network.host import ceph

        yield from ceph.narrowed_subnets(change, addresses, usage.ceph)


def _ceph_warnings(change: Change, usage: Usage) -> Iterator[str]:
    if addresses := _addresses_in(change.before, usage.ceph):
        from cluster.network.host import ceph

        if not _addresses_in(change.after, usage.ceph):
            yield Message("The node will have no address in Ceph's network, so its guests may lose their Ceph disks.")
        yield from dict.fromkeys(each.reason for each in ceph.narrowed_subnets(change, addresses, usage.ceph))
        yield from ceph.mtu_warnings(change, addresses)


def _needed_addresses(layout: Layout, usage: Usage) -> Iterator[tuple[str, str]]:
    for number, address in sorted(usage.corosync.items()):
        yield address, Message("Corosync uses it for link {number}. Change that link first.", number=number)
    for address in _addresses_in(layout, usage.ceph_in_use):
        yield address, Message("The node's Ceph daemons use it. Retire the node from Ceph first.")
    yield usage.node_address, Message("It is the address at which this node serves the API to other nodes.")
    yield usage.caller_address, Message("Your connection uses it. Connect through another address of the node first.")


def _lost_addresses(change: Change, usage: Usage) -> Iterator[Problem]:
    before, after = holders(change.before), holders(change.after)
    for address, why in _needed_addresses(change.before, usage):
        if address not in before:
            continue
        old, new = change.before[before[address]], change.after.get(after.get(address, ""))
        if new is None:
            parameter = "cidr6" if ":" in address else "cidr"
            reason = Message("{address} cannot be removed from {name}. {why}", address=address, name=old.name, why=why)
        elif uplinks(change.before, old.name) and not uplinks(change.after, new.name):
            parameter = ports_field(new)
            reason = Message("{name} needs a port for {address}. {why}", name=new.name, address=address, why=why)
        elif not new.autostart and (old.autostart or old.name != new.name):
            parameter = "autostart"
            reason = Message("{name} needs autostart for {address}. {why}", name=new.name, address=address, why=why)
        else:
            continue
        yield Problem(parameter, reason, transient=True)


def _unsafe_bonds(change: Change, usage: Usage) -> Iterator[Problem]:
    """The other modes keep sending through a member that has a carrier and passes no traffic, or reorder packets."""

    def unsafe(layout: Layout, address: str) -> set[tuple[str, str]]:
        stack = beneath(layout, holders(layout).get(address, ""))
        return {(one.name, one.bond_mode) for one in stack if one.bond_mode not in ("", *COROSYNC_BOND_MODES)}

    for number, address in sorted(usage.corosync.items()):
        for name, mode in sorted(unsafe(change.after, address) - unsafe(change.before, address)):
            reason = Message(
                "{name} carries corosync link {number}, for which the mode {mode} is unsafe. Use active-backup or "
                "802.3ad.",
                name=name,
                number=number,
                mode=mode,
            )
            yield Problem("bond_mode", reason)
