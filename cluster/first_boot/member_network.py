"""The network of a new node, modelled on that of a member. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from ipaddress import ip_address, ip_interface

from msgspec.structs import replace

from cluster.control.installation_requests import CreateAnswerFile
from cluster.first_boot.answer_network import (
    ANY_NIC,
    Address,
    Network,
    checked_nic,
    family_of,
    gateway_of,
    layout_refusal,
    located,
)
from cluster.first_boot.interfaces import MAC, NAME
from cluster.first_boot.network import management_bridge
from cluster.first_boot.record import HostRecord, is_restorable
from cluster.message import Message
from cluster.network.host import topology, values
from cluster.network.host.model import Addressing, Interface
from cluster.network.host.values import refused


def like_member(request: CreateAnswerFile, member: HostRecord) -> Network:
    """Prefix lengths, the gateway, and the links' interfaces default to those of a member."""
    own, holder = located(member, member.address)
    address = _address("cidr", request.cidr, own)
    gateway = gateway_of(holder, address) if holder and own and own.network == address.network else ""
    if request.gateway:
        gateway = values.address("gateway", request.gateway, address.version)
    is_reachable = not gateway or topology.is_on_link(gateway, Addressing(addresses=(str(address),)))
    if not is_reachable or gateway == str(address.ip):
        raise refused("gateway", Message("The gateway must be another address in {subnet}.", subnet=address.network))
    if unknown := request.links.keys() - member.links.keys():
        raise refused(f"link{min(unknown)}", Message("The cluster does not use this link."))
    links, added = dict[int, str](), dict[str, Interface]()
    bridge = management_bridge(ANY_NIC, str(address), gateway)
    for number, peer in member.links.items():
        field, (text, _, name) = f"link{number}", request.links.get(number, "").partition(",interface=")
        peer_address, peer_holder = located(member, peer)
        link = address if not text and peer == member.address else _address(field, text, peer_address)
        if str(link.ip) in links.values() or (name and link.ip == address.ip):
            raise refused(field, Message("Each link and interface needs its own address."))
        links[number] = str(link.ip)
        if link.ip != address.ip:
            added |= _link_interfaces(field, link, name, member, peer_holder, added)
            if reason := layout_refusal(bridge, [*added.values()]):
                raise refused(field, reason)
    stack = topology.beneath(member.layout, holder.name) if holder else []
    copied = _with_bridge_settings(bridge, member, stack)
    # With a separate link, several NICs are connected, and a bridge in the file must name its port.
    needs_name = added or copied != bridge
    nic = checked_nic(request.nic) or next((each.name for each in stack if needs_name and each.type == "eth"), "")
    if nic in added and topology.has_addresses(added[nic]):
        raise refused("nic", Message("{name} is already a port of {master}.", name=nic, master="vmbr0"))
    if copied != bridge:
        mac = nic if MAC.fullmatch(nic) else ""
        port = Interface(name=f"enx{mac.replace(':', '')}" if mac else nic, type="eth", mac=mac, mtu=copied.mtu)
        added |= {port.name: port, copied.name: replace(copied, ports=(port.name,))}
        if reason := layout_refusal(replace(bridge, ports=(port.name,)), [*added.values()]):
            raise refused("nic", reason)
    warnings = tuple(_differences(member, stack, {copied.name, *added}))
    if not gateway and any(each.ipv4.gateway or each.ipv6.gateway for each in member.interfaces):
        warnings += (Message("The node will have no default gateway."),)
    return Network(address, gateway, nic, links, tuple(added.values()), warnings)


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
    family = family_of(link)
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
