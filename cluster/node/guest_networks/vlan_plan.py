"""Check and plan a VLAN bridge, as commands of ip(8) and bridge(8). Pure.

    tap100i0 ── vmbr0v20 ── uplink ═(veth, tagged)═ parent port ── vmbr0 ── eth0

The VLAN bridge filters, and its default VLAN is the tag. So whatever attaches a port to it (libvirt, LXC) puts that
port into the VLAN at once. With `trunks` the VLAN bridge passes all frames, and the parent filters instead.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Any

from cluster.errors import TaskFailed
from cluster.guests.vlans import ID_MAX, Vlan
from cluster.message import Message

GROUP = "8006"  # the device group of Quire's VLAN interfaces; no others are changed or deleted
# A bridge without an address of its own takes the lowest one of its ports.
_HIGHEST_MAC = "fe:ff:ff:ff:ff:ff"
_INTERNAL_PORT = re.compile(r"(tap|veth|vnet|qvp).*")

Link = Mapping[str, Any]
Links = Mapping[str, Link]


def check(key: str, vlan: Vlan, links: Links) -> None:
    """Raises TaskFailed if the VLAN cannot be provided on this node."""
    if problem := parent_problem(key, vlan, links):
        raise TaskFailed(problem)
    for name in (vlan.bridge, vlan.uplink, vlan.parent_port):
        if name in links and not is_ours(links[name]):
            problem = Message(
                "The interface {name} was not created by Quire. Rename it, or use it without a tag.", name=name
            )
            raise TaskFailed(Message("{key}: {problem}", key=key, problem=problem))


def parent_problem(key: str, vlan: Vlan, links: Links) -> str:
    """Why the parent cannot carry the VLAN, or empty."""
    if problem := _bridge_problem(vlan, links):
        return Message("{key}: {problem}", key=key, problem=problem)
    interface = _host_vlans(vlan.parent, links).get(vlan.tag)
    return _taken(key, vlan.tag, interface, vlan.parent, links) if interface else ""


def _bridge_problem(vlan: Vlan, links: Links) -> str:
    name = vlan.parent
    if name not in links:
        return Message("This node has no bridge {bridge}. Create it under Datacenter → Networks.", bridge=name)
    if kind_of(links[name]) != "bridge":
        return Message("{name} is not a Linux bridge, so VLANs cannot be applied. Use another bridge.", name=name)
    if vlan.trunks and not filters(links[name]):
        return Message(
            "trunks needs a VLAN-aware bridge. Enable vlan_filtering on {name}, or remove trunks.", name=name
        )
    return ""


def warnings(key: str, vlan: Vlan, links: Links, port_vlans: Iterable[Link]) -> Iterator[str]:
    """Why a correctly tagged guest may not reach the network. `port_vlans` is the output of `bridge vlan show`."""
    for number, interface in _host_vlans(vlan.parent, links).items():
        if any(first <= number <= last for first, last in vlan.trunks):
            yield _taken(key, number, interface, vlan.parent, links)
    ports = [name for name in ports_of(links, vlan.parent) if not _INTERNAL_PORT.fullmatch(name)]
    if vlan.tag and ports and filters(links[vlan.parent]) and not _carries(ports, vlan.tag, port_vlans):
        yield Message(
            "{key}: No port of {parent} carries VLAN {tag}, so the guest cannot reach other hosts. Add it with: "
            "bridge vlan add dev {port} vid {tag}",
            key=key,
            parent=vlan.parent,
            tag=vlan.tag,
            port=ports[0],
        )


def _carries(ports: Collection[str], number: int, port_vlans: Iterable[Link]) -> bool:
    carried = (each for port in port_vlans if port["ifname"] in ports for each in port["vlans"])
    return any(each["vlan"] <= number <= each.get("vlanEnd", each["vlan"]) for each in carried)


def is_connected(vlan: Vlan, links: Links, port_vlans: Iterable[Link]) -> bool:
    """A port loses its VLANs when it leaves its bridge, even if another program puts it back."""
    masters = {vlan.bridge: None, vlan.uplink: vlan.bridge, vlan.parent_port: vlan.parent}
    return _carries([vlan.parent_port], vlan.trunks[-1][1] if vlan.trunks else vlan.tag, port_vlans) and all(
        name in links and "UP" in links[name]["flags"] and links[name].get("master") == master
        for name, master in masters.items()
    )


def creating(vlan: Vlan, links: Links) -> Iterator[str]:
    """For ip(8). An existing VLAN bridge keeps its guests."""
    parent = links[vlan.parent]
    if vlan.bridge not in links:
        protocol = protocol_of(parent)
        filtering = "" if vlan.trunks else f" vlan_filtering 1 vlan_default_pvid {vlan.tag} vlan_protocol {protocol}"
        # Once its MTU has been changed, a bridge no longer follows the smallest one of its ports.
        yield f"link add name {vlan.bridge} group {GROUP} mtu {parent['mtu'] - 1} arp off type bridge{filtering}"
    yield f"link set dev {vlan.bridge} mtu {parent['mtu']}"
    yield from linking(vlan, links, GROUP)


def linking(vlan: Vlan, links: Links, group: str) -> Iterator[str]:
    """For ip(8). The veth pair is always new, and stays down."""
    if vlan.parent_port in links:
        yield f"link delete dev {vlan.parent_port}"
    end = f"group {group} address {_HIGHEST_MAC} mtu {links[vlan.parent]['mtu']}"
    yield f"link add name {vlan.parent_port} {end} type veth peer name {vlan.uplink} {end}"
    yield f"link set dev {vlan.uplink} master {vlan.bridge}"
    yield f"link set dev {vlan.parent_port} master {vlan.parent}"


def tagging(vlan: Vlan, links: Links) -> Iterator[str]:
    """For bridge(8). A parent that does not filter ignores its port's VLANs until filtering is enabled."""
    if vlan.tag:
        yield f"vlan del dev {vlan.parent_port} vid 1-{ID_MAX}"
    if not vlan.trunks:
        yield f"vlan add dev {vlan.parent_port} vid {vlan.tag}"
        yield f"vlan del dev {vlan.uplink} vid {vlan.tag}"
        yield f"vlan add dev {vlan.uplink} vid {vlan.tag}"
        yield f"vlan del dev {vlan.bridge} vid {vlan.tag} self"  # the host is no member of the guests' VLAN
        return
    for first, last in vlan.trunks:
        yield f"vlan add dev {vlan.parent_port} vid {first if first == last else f'{first}-{last}'}"
    if untagged := vlan.tag or links[vlan.parent]["linkinfo"]["info_data"]["vlan_default_pvid"]:
        yield f"vlan add dev {vlan.parent_port} vid {untagged} pvid untagged"


def connecting(vlan: Vlan) -> list[str]:
    return [f"link set dev {name} up" for name in (vlan.bridge, vlan.uplink, vlan.parent_port)]


def resizing(vlan: Vlan, links: Links) -> list[str]:
    """Follow a change of the parent's MTU."""
    mtu, names = links[vlan.parent]["mtu"], (vlan.parent_port, vlan.uplink, vlan.bridge)
    return [f"link set dev {name} mtu {mtu}" for name in names if links[name]["mtu"] != mtu]


def unused(links: Links) -> list[str]:
    """The VLAN bridges to which no guest is attached."""
    bridges = (name for name, link in links.items() if is_ours(link) and kind_of(link) == "bridge")
    return [name for name in bridges if not guest_ports(links, name)]


def deleting(bridge: str, links: Links) -> list[str]:
    return [f"link delete dev {name}" for name in (*ports_of(links, bridge), bridge)]


def guest_ports(links: Links, bridge: str) -> list[str]:
    """The ports of a bridge, with those of its VLAN bridges in place of Quire's own."""
    found = []
    for name in ports_of(links, bridge):
        if not is_ours(links[name]):
            found.append(name)
        elif not is_ours(links[bridge]) and (below := links.get(links[name].get("link", ""), {}).get("master")):
            found += guest_ports(links, below)
    return found


def ports_of(links: Links, bridge: str) -> list[str]:
    return sorted(name for name, link in links.items() if link.get("master") == bridge)


def is_ours(link: Link) -> bool:
    return link.get("group") == GROUP


def kind_of(link: Link) -> str:
    return str(link.get("linkinfo", {}).get("info_kind", ""))


def filters(bridge: Link) -> bool:
    return bool(bridge["linkinfo"]["info_data"].get("vlan_filtering"))


def protocol_of(bridge: Link) -> str:
    return str(bridge["linkinfo"]["info_data"]["vlan_protocol"]) if filters(bridge) else "802.1Q"


def _host_vlans(bridge: str, links: Links) -> dict[int, str]:
    """VLAN interfaces on a bridge's ports, by ID. The kernel hands them their frames before the bridge sees any."""
    ports = ports_of(links, bridge)
    return {
        link["linkinfo"]["info_data"]["id"]: name
        for name, link in links.items()
        if kind_of(link) == "vlan" and link.get("link") in ports and link["linkinfo"]["info_data"]["id"]
    }


def _taken(key: str, number: int, interface: str, bridge: str, links: Links) -> str:
    other = links[interface].get("master")
    fix = (
        Message("Use the bridge {other} without a tag.", other=other)
        if other
        else Message("Add a bridge on {interface} and use it without a tag.", interface=interface)
    )
    return Message(
        "{key}: VLAN {tag} does not reach {bridge}, because the host's interface {interface} receives it. {fix}",
        key=key,
        tag=number,
        bridge=bridge,
        interface=interface,
        fix=fix,
    )
