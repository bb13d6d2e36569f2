"""Chooses the addresses and interfaces of a generated answer file. Pure. Errors name the API's parameters."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from ipaddress import IPv4Interface, IPv6Interface, ip_address, ip_interface

from msgspec.structs import replace

from cluster.control.installation_requests import CreateAnswerFile
from cluster.first_boot.interfaces import MAC, NAME
from cluster.first_boot.network import management_bridge, refusal
from cluster.first_boot.record import HostRecord, is_restorable
from cluster.message import Message
from cluster.network.host import topology, values
from cluster.network.host.model import Addressing, Interface
from cluster.network.host.values import refused

Address = IPv4Interface | IPv6Interface
_ANY_NIC = "uplink"  # in checks, the port that the installer will choose


@dataclass(frozen=True, slots=True)
class Network:
    """The installer sets up `address` on `nic`, a name or MAC address. The first boot adds the `interfaces`."""

    address: Address
    gateway: str
    nic: str
    links: dict[int, str]
    interfaces: tuple[Interface, ...]
    warnings: tuple[str, ...] = ()
    skipped: tuple[Interface, ...] = ()  # as recorded; they are restored in part or not at all


def restored(request: CreateAnswerFile, former: HostRecord) -> Network:
    layout, (address, holder) = former.layout, located(former, former.address)
    if address is None or holder is None:
        raise refused("cidr", Message("The former network settings are not recorded. Enter the node's address."))
    if request.gateway or request.links:
        raise refused("cidr", Message("To change the gateway or a link, also enter the node's address."))
    uplink = next((each for each in topology.beneath(layout, holder.name) if each.type == "eth"), None)
    nic = _nic(request.nic) or (uplink.mac or uplink.name if uplink else "")
    gateway = _gateway_of(holder, address)
    kept = _restorable(former, management_bridge(uplink.name if uplink else _ANY_NIC, str(address), gateway))
    skipped = tuple(each for each in former.interfaces if each not in kept)
    if request.nic and uplink in kept:
        if not MAC.fullmatch(nic) and nic != uplink.name:
            raise refused("nic", Message("Enter the MAC address of the NIC that replaces {name}.", name=uplink.name))
        kept[kept.index(uplink)] = replace(uplink, mac=nic if MAC.fullmatch(nic) else "")
    warnings = tuple(_losses(former, {each.name: each for each in kept}, skipped))
    return Network(address, gateway, nic, former.links, tuple(kept), warnings, skipped)


def like_member(request: CreateAnswerFile, member: HostRecord) -> Network:
    """Prefix lengths, the gateway, and the links' interfaces default to those of a member."""
    own, holder = located(member, member.address)
    address = _address("cidr", request.cidr, own)
    gateway = _gateway_of(holder, address) if holder and own and own.network == address.network else ""
    if request.gateway:
        gateway = values.address("gateway", request.gateway, address.version)
    is_reachable = not gateway or topology.is_on_link(gateway, Addressing(addresses=(str(address),)))
    if not is_reachable or gateway == str(address.ip):
        raise refused("gateway", Message("The gateway must be another address in {subnet}.", subnet=address.network))
    if unknown := request.links.keys() - member.links.keys():
        raise refused(f"link{min(unknown)}", Message("The cluster does not use this link."))
    links, added = dict[int, str](), dict[str, Interface]()
    bridge = management_bridge(_ANY_NIC, str(address), gateway)
    for number, peer in member.links.items():
        field, (text, _, name) = f"link{number}", request.links.get(number, "").partition(",interface=")
        peer_address, peer_holder = located(member, peer)
        link = address if not text and peer == member.address else _address(field, text, peer_address)
        if str(link.ip) in links.values() or (name and link.ip == address.ip):
            raise refused(field, Message("Each link and interface needs its own address."))
        links[number] = str(link.ip)
        if link.ip != address.ip:
            added |= _link_interfaces(field, link, name, member, peer_holder, added)
            if reason := _refusal(bridge, [*added.values()]):
                raise refused(field, reason)
    stack = topology.beneath(member.layout, holder.name) if holder else []
    copied = _with_bridge_settings(bridge, member, stack)
    # With a separate link, several NICs are connected, and a bridge in the file must name its port.
    needs_name = added or copied != bridge
    nic = _nic(request.nic) or next((each.name for each in stack if needs_name and each.type == "eth"), "")
    if nic in added and topology.has_addresses(added[nic]):
        raise refused("nic", Message("{name} is already a port of {master}.", name=nic, master="vmbr0"))
    if copied != bridge:
        mac = nic if MAC.fullmatch(nic) else ""
        port = Interface(name=f"enx{mac.replace(':', '')}" if mac else nic, type="eth", mac=mac, mtu=copied.mtu)
        added |= {port.name: port, copied.name: replace(copied, ports=(port.name,))}
        if reason := _refusal(replace(bridge, ports=(port.name,)), [*added.values()]):
            raise refused("nic", reason)
    warnings = tuple(_differences(member, stack, {copied.name, *added}))
    if not gateway and any(each.ipv4.gateway or each.ipv6.gateway for each in member.interfaces):
        warnings += (Message("The node will have no default gateway."),)
    return Network(address, gateway, nic, links, tuple(added.values()), warnings)


def located(record: HostRecord, address: str) -> tuple[Address, Interface] | tuple[None, None]:
    """The address with its prefix length, and its interface."""
    if (holder := record.layout.get(topology.holders(record.layout).get(address, ""))) is None:
        return None, None
    return next(each for each in topology.held(holder) if str(each.ip) == address), holder


def _refusal(bridge: Interface, wanted: Sequence[Interface]) -> str:
    """On a server that has every NIC that the file names."""
    unlisted = {name for each in (bridge, *wanted) for name in topology.lower(each)} - {each.name for each in wanted}
    nics = dict.fromkeys(unlisted, "") | {each.name: each.mac for each in wanted if each.type == "eth"}
    return refusal(bridge, nics, wanted)


def _restorable(former: HostRecord, bridge: Interface) -> list[Interface]:
    """A host may have a layout that Quire would not create, such as a routed mesh. The cluster's addresses win."""
    layout = {
        name: replace(each, ports=each.ports[:1]) if name in former.stp_bridges else each
        for name, each in former.layout.items()
        if is_restorable(former.layout, name)
    }
    if not _refusal(bridge, [*layout.values()]):
        return [*layout.values()]
    kept: dict[str, Interface] = {}
    for name in (each for each in (*_cluster_interfaces(former), *layout) if each in layout):
        stack = topology.beneath(layout, name)
        for variant in stack, [_without_other_gateways(each, bridge) for each in stack]:
            more = {each.name: each for each in variant} | kept
            if not _refusal(bridge, [*more.values()]):
                kept = more
                break
    return [kept[name] for name in layout if name in kept]


def _cluster_interfaces(former: HostRecord) -> list[str]:
    holders = topology.holders(former.layout)
    return [*dict.fromkeys(holders[each] for each in (former.address, *former.links.values()) if each in holders)]


def _without_other_gateways(interface: Interface, bridge: Interface) -> Interface:
    for family in topology.FAMILIES:
        if (settings := topology.addressing(interface, family)).gateway != topology.addressing(bridge, family).gateway:
            interface = topology.with_addressing(interface, family, replace(settings, gateway=""))
    return interface


def _losses(former: HostRecord, kept: Mapping[str, Interface], skipped: Sequence[Interface]) -> Iterator[str]:
    if names := ", ".join(each.name for each in skipped):
        yield Message("These interfaces must be set up manually: {names}.", names=names)
    for name in (each.name for each in skipped):
        if name in kept and name in former.stp_bridges:
            yield Message("{name} used STP, which is not restored. To prevent a loop, it gets one port.", name=name)
        if name not in kept and name in _cluster_interfaces(former):
            yield Message("{name} has a cluster address, so the node may be unreachable and fail to join.", name=name)


def _with_bridge_settings(bridge: Interface, member: HostRecord, stack: Sequence[Interface]) -> Interface:
    """Guests name their bridge, and need the same VLANs and MTU on every node."""
    if not any(each.type == "eth" for each in stack):
        return bridge
    model = next((each for each in stack if each.type == "bridge"), bridge)
    mtu = topology.mtu_of(member.layout, stack[0].name)
    bridge = replace(bridge, name=model.name, vlan_aware=model.vlan_aware, vlan_ids=model.vlan_ids)
    return bridge if mtu == topology.DEFAULT_MTU else replace(bridge, mtu=mtu)


def _differences(member: HostRecord, stack: Sequence[Interface], created: set[str]) -> Iterator[str]:
    if any(each.type in ("bond", "vlan") for each in stack):
        yield Message("The new node's address is on one untagged NIC, although this node uses a bond or VLAN.")
    bridges = {each.name for each in member.interfaces if each.type == "bridge" and not each.read_only}
    if missing := ", ".join(sorted(bridges - created)):
        yield Message("After the installation, create these bridges on the new node: {names}.", names=missing)
    if "vmbr0" in bridges & created and stack and not any(each.name == "vmbr0" for each in stack):
        yield Message(
            "vmbr0 of the new node may be on another network than that of this node. Check it before a migration."
        )


def _link_interfaces(
    field: str, link: Address, name: str, member: HostRecord, holder: Interface | None, added: Mapping[str, Interface]
) -> dict[str, Interface]:
    layout = member.layout
    management = topology.uplinks(layout, topology.holders(layout).get(member.address, ""))
    if name and NAME.fullmatch(name) and name != "vmbr0":
        parent, _, tag = name.rpartition(".")
        stack = [Interface(name=name, type="eth", mtu=holder.mtu if holder else 0)]
        if parent:
            vlan_id = values.number(field, tag, 1, values.VLAN_ID_MAX)
            stack = [Interface(name=name, type="vlan", vlan_parent=parent, vlan_id=vlan_id)]
    elif (
        not name
        and holder
        and is_restorable(layout, holder.name)
        and not management & topology.uplinks(layout, holder.name)
    ):
        empty = Addressing()
        stack = [replace(each, mac="", ipv4=empty, ipv6=empty) for each in topology.beneath(layout, holder.name)]
    else:
        raise refused(field, Message("Name the link's NIC or VLAN, like {address},interface=eno2.50.", address=link))
    top, *below = (added.get(each.name, each) for each in stack)
    family = _family(link)
    settings = Addressing(method="static", addresses=(*topology.addressing(top, family).addresses, str(link)))
    return {each.name: each for each in (topology.with_addressing(top, family, settings), *below)}


def _address(field: str, text: str, neighbour: Address | None) -> Address:
    text = text.strip()
    try:
        if neighbour and ip_address(text) in neighbour.network:
            text += f"/{neighbour.network.prefixlen}"
    except ValueError:
        pass  # it has its own prefix length, or is refused below
    address = ip_interface(values.cidr(field, text, 6 if ":" in text else 4))
    network = address.network
    is_reserved = network.num_addresses > 2 and address.ip in (network[0], network[-1])
    if address.is_multicast or is_reserved or (field == "cidr" and address.ip.is_link_local):
        raise refused(field, Message("{address} is not a host address.", address=address))
    return address


def _family(address: Address) -> topology.Family:
    return "ipv4" if address.version == 4 else "ipv6"


def _gateway_of(interface: Interface, address: Address) -> str:
    return topology.addressing(interface, _family(address)).gateway


def _nic(text: str) -> str:
    if MAC.fullmatch(mac := text.lower().replace("-", ":")):
        return mac
    if text and (not NAME.fullmatch(text) or "." in text):
        raise refused("nic", Message("Enter the name or the MAC address of a NIC."))
    return text
