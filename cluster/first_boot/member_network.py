"""The network of a new node, modelled on that of a member. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from ipaddress import ip_address, ip_interface

from msgspec.structs import replace

from cluster.control.installation_requests import CreateAnswerFile
from cluster.first_boot import member_uplink
from cluster.first_boot.answer_network import (
    ANY_NIC,
    Address,
    Network,
    checked_nic,
    family_of,
    gateway_of,
    layout_refusal,
    located,
    nic_name,
)
from cluster.first_boot.interfaces import MAC, NAME
from cluster.first_boot.member_uplink import Uplink, blank
from cluster.first_boot.network import management_bridge, renamed
from cluster.first_boot.record import HostRecord, is_restorable
from cluster.message import Message
from cluster.network.host import topology, values
from cluster.network.host.model import Addressing, Interface
from cluster.network.host.values import refused


def like_member(request: CreateAnswerFile, member: HostRecord) -> Network:
    """Prefix lengths, the gateway, and the interfaces of the address and the links default to those of a member."""
    own, holder = located(member, member.address)
    address = _address("cidr", request.cidr, own)
    is_neighbour = own is not None and own.network == address.network  # another subnet is likely another VLAN
    gateway = _gateway(request.gateway, gateway_of(holder, address) if holder and is_neighbour else "", address)
    stack = topology.beneath(member.layout, holder.name) if holder else []
    is_alone = own is not None and own.network.num_addresses <= 2  # some providers give each server its own subnet
    is_copied = (is_neighbour or is_alone) and not request.plain_network
    uplink = member_uplink.copied(member, request.nic) if is_copied else None
    bridge = management_bridge(nic_name(uplink.nic) if uplink else ANY_NIC, str(address), gateway)
    links, added = _links(request, member, address, bridge, uplink)
    if uplink:
        nic, warnings = uplink.nic, [*_missing_bridges(member, {*added})]
    else:
        copied = _with_bridge_settings(bridge, member, stack)
        # With a separate link, several NICs are connected, and a bridge in the file must name its port.
        needs_name = added or copied != bridge
        nic = checked_nic(request.nic) or next((each.name for each in stack if needs_name and each.type == "eth"), "")
        added = _with_plain_bridge(added, bridge, copied, nic)
        warnings = [*_differences(member, stack, {copied.name, *added})]
    if not gateway and any(each.ipv4.gateway or each.ipv6.gateway for each in member.interfaces):
        warnings.append(Message("The node will have no default gateway."))
    return Network(address, gateway, nic, links, tuple(added.values()), tuple(warnings))


def _gateway(given: str, default: str, address: Address) -> str:
    if not (gateway := values.address("gateway", given, address.version) if given else default):
        return ""
    if gateway == str(address.ip) or not topology.is_on_link(gateway, Addressing(addresses=(str(address),))):
        raise refused("gateway", Message("The gateway must be another address in {subnet}.", subnet=address.network))
    if address.version == 4 and _is_reserved(gateway, address):
        raise refused("gateway", Message("{address} is not a host address.", address=gateway))
    return gateway


def _links(
    request: CreateAnswerFile, member: HostRecord, address: Address, bridge: Interface, uplink: Uplink | None
) -> tuple[dict[int, str], dict[str, Interface]]:
    """The address of each link, and the interfaces of the uplink and the links."""
    if unknown := request.links.keys() - member.links.keys():
        raise refused(f"link{min(unknown)}", Message("The cluster does not use this link."))
    links, added = dict[int, str](), dict[str, Interface]()
    if uplink:
        top, *below = uplink.interfaces
        added = {each.name: each for each in (replace(top, ipv4=bridge.ipv4, ipv6=bridge.ipv6), *below)}
        if reason := layout_refusal(bridge, [*added.values()]):
            raise refused("plain-network", reason)
    for number, peer in member.links.items():
        field, (text, _, name) = f"link{number}", request.links.get(number, "").partition(",interface=")
        peer_address, holder = located(member, peer)
        link = address if not text and peer == member.address else _address(field, text, peer_address)
        if str(link.ip) in links.values() or (name and link.ip == address.ip):
            raise refused(field, Message("Each link and interface needs its own address."))
        links[number] = str(link.ip)
        if link.ip != address.ip:
            stack = _named_stack(field, name, holder) if name else _member_stack(member, holder, uplink)
            added |= _link_interfaces(field, link, [added.get(each.name, each) for each in stack])
            if reason := layout_refusal(bridge, [*added.values()]):
                raise refused(field, reason)
    return links, added


def _with_plain_bridge(
    added: dict[str, Interface], bridge: Interface, copied: Interface, nic: str
) -> dict[str, Interface]:
    if nic in added and topology.has_addresses(added[nic]):
        raise refused("nic", Message("{name} is already a port of {master}.", name=nic, master="vmbr0"))
    if copied == bridge:
        return added
    port = Interface(name=nic_name(nic), type="eth", mac=nic if MAC.fullmatch(nic) else "", mtu=copied.mtu)
    added = added | {port.name: port, copied.name: replace(copied, ports=(port.name,))}
    if reason := layout_refusal(replace(bridge, ports=(port.name,)), [*added.values()]):
        raise refused("nic", reason)
    return added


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
    yield from _missing_bridges(member, created)
    if "vmbr0" in _bridges(member) & created and stack and not any(each.name == "vmbr0" for each in stack):
        yield Message(
            "vmbr0 of the new node may be on another network than that of this node. Check it before a migration."
        )


def _missing_bridges(member: HostRecord, created: set[str]) -> Iterator[str]:
    if missing := ", ".join(sorted(_bridges(member) - created)):
        yield Message("After the installation, create these bridges on the new node: {names}.", names=missing)


def _bridges(member: HostRecord) -> set[str]:
    return {each.name for each in member.interfaces if each.type == "bridge" and not each.read_only}


def _named_stack(field: str, name: str, holder: Interface | None) -> Sequence[Interface]:
    if not NAME.fullmatch(name) or name == "vmbr0":
        return ()
    parent, _, tag = name.rpartition(".")
    if not parent:
        return [Interface(name=name, type="eth", mtu=holder.mtu if holder else 0)]
    vlan_id = values.number(field, tag, 1, values.VLAN_ID_MAX)
    return [Interface(name=name, type="vlan", vlan_parent=parent, vlan_id=vlan_id)]


def _member_stack(member: HostRecord, holder: Interface | None, uplink: Uplink | None) -> Sequence[Interface]:
    """Empty if the link cannot be copied. It can share the NICs of the node's address only if those are copied too."""
    layout = member.layout
    if not holder or not is_restorable(layout, holder.name):
        return ()
    management = topology.uplinks(layout, topology.holders(layout).get(member.address, ""))
    if not uplink and management & topology.uplinks(layout, holder.name):
        return ()
    names = uplink.nic_names if uplink else {}
    dropped = management - names.keys()
    return renamed([blank(each) for each in topology.beneath(layout, holder.name) if each.name not in dropped], names)


def _link_interfaces(field: str, link: Address, stack: Sequence[Interface]) -> dict[str, Interface]:
    if not stack:
        raise refused(field, Message("Name the link's NIC or VLAN, like {address},interface=eno2.50.", address=link))
    (top, *below), family = stack, family_of(link)
    old = topology.addressing(top, family)
    settings = replace(old, method="static", addresses=(*old.addresses, str(link)))
    return {each.name: each for each in (topology.with_addressing(top, family, settings), *below)}


def _is_reserved(host: str, address: Address) -> bool:
    subnet = address.network
    return subnet.num_addresses > 2 and ip_address(host) in (subnet[0], subnet[-1])


def _address(field: str, text: str, neighbour: Address | None) -> Address:
    text = text.strip()
    try:
        if neighbour and ip_address(text) in neighbour.network:
            text += f"/{neighbour.network.prefixlen}"
    except ValueError:
        pass  # it has its own prefix length, or is refused below
    address = ip_interface(values.cidr(field, text, 6 if ":" in text else 4))
    if address.is_multicast or _is_reserved(str(address.ip), address) or (field == "cidr" and address.ip.is_link_local):
        raise refused(field, Message("{address} is not a host address.", address=address))
    return address
