"""The commands of ip(8) and bridge(8) that bring a VNet's interfaces in line with its plan. Pure.

    simple   guests ── VNET (gateway addresses)
    VLAN     guests ── VNET ── veth pair ── the zone's bridge, as in vlan_plan.py
    VXLAN    guests ── VNET ── vxlan_VNET ── the peers

The bridge is only ever changed in place, so its guests stay attached. Uplinks are replaced.
"""

from __future__ import annotations

import hashlib
from collections.abc import Collection, Iterable, Iterator, Sequence

from cluster.guests.vlans import ID_MAX
from cluster.node.guest_networks.vlan_plan import Link, Links, filters, kind_of, ports_of, protocol_of
from cluster.node.guest_networks.vnet_plan import (
    GROUP,
    GUEST_PORT,
    Plan,
    Tunnel,
    addresses_of,
    gateway_addresses,
    is_ours,
)

FLOOD_MAC = "00:00:00:00:00:00"  # the forwarding entries for broadcasts and unknown destinations


def deleting_obsolete(plans: Sequence[Plan], links: Links) -> Iterator[str]:
    """The bridge of a deleted VNet stays, down and without addresses, until its last guest has left."""
    wanted = {name for plan in plans for name in (plan.vnet.name, *plan.uplinks)}
    wanted -= {plan.tunnel.name for plan in plans if plan.tunnel and _is_outdated(plan, plan.tunnel, links)}
    for name, link in links.items():
        if not is_ours(link) or name in wanted or name.startswith("qvu") and kind_of(link) == "veth":
            continue  # a veth pair is deleted through its other end
        if kind_of(link) != "bridge" or all(is_ours(links[port]) for port in ports_of(links, name)):
            yield f"link delete dev {name}"
        else:
            yield from (f"address delete {each} dev {name}" for each in sorted(addresses_of(link)))
            yield from [f"link set dev {name} down"] * ("UP" in link["flags"])


def shaping_bridge(plan: Plan, node: str, links: Links) -> Iterator[str]:
    """A new bridge stays down."""
    vnet, name, mtu = plan.vnet, plan.vnet.name, plan.mtu
    # A gateway has the same MAC address on every node, so that a migrated guest's ARP cache stays valid.
    mac = _mac_of(name if vnet.zone.type == "simple" else f"{name}/{node}")
    vlans = _vlan_settings(plan, links)
    if (bridge := links.get(name)) is None:
        # Once its MTU has been changed, a bridge no longer follows the smallest one of its ports.
        settings = f"type bridge mcast_snooping 0 {_words(vlans) if vlans['vlan_filtering'] else ''}"
        yield f"link add name {name} group {GROUP} address {mac} mtu {mtu + 1} {settings}"
        yield f"link set dev {name} mtu {mtu}"
        return
    yield from (f"address delete {each} dev {name}" for each in sorted(addresses_of(bridge) - gateway_addresses(vnet)))
    current = bridge["linkinfo"]["info_data"]
    if any(current.get(key, 0) != value for key, value in vlans.items()) and (
        filters(bridge) or vlans["vlan_filtering"]
    ):
        yield f"link set dev {name} type bridge {_words(vlans)}"
    if bridge["address"] != mac:
        yield f"link set dev {name} address {mac}"
    if bridge["mtu"] != mtu:
        guests = (each for each in ports_of(links, name) if GUEST_PORT.fullmatch(each))
        following = (each for each in guests if links[each]["mtu"] >= min(mtu, bridge["mtu"]))
        yield from (f"link set dev {each} mtu {mtu}" for each in (*following, name))


def resizing_uplinks(plan: Plan, links: Links) -> Iterator[str]:
    mtu = links[plan.vlan.parent]["mtu"] if plan.vlan else plan.mtu
    return (f"link set dev {name} mtu {mtu}" for name in plan.uplinks if links[name]["mtu"] != mtu)


def activating(plan: Plan, links: Links) -> Iterator[str]:
    """Without ARP, a bridge on which the node is no gateway does not reveal the host to its guests."""
    name, bridge, wanted = plan.vnet.name, links.get(plan.vnet.name, {"flags": ()}), gateway_addresses(plan.vnet)
    if addresses_of(bridge) != wanted:
        yield from (f"address replace {each} dev {name}{' nodad' * (':' in each)}" for each in sorted(wanted))
    if "UP" not in bridge["flags"] or ("NOARP" in bridge["flags"]) == bool(wanted):
        yield f"link set dev {name} arp {'on' if wanted else 'off'} up"


def isolating(plan: Plan, links: Links) -> Iterator[str]:
    """An isolated port reaches the uplink and the gateway, but no other isolated port."""
    wanted = plan.vnet.isolate_ports
    for name in ports_of(links, plan.vnet.name):
        is_isolated = bool(links[name].get("linkinfo", {}).get("info_slave_data", {}).get("isolated"))
        if GUEST_PORT.fullmatch(name) and is_isolated != wanted:
            yield f"link set dev {name} type bridge_slave isolated {'on' if wanted else 'off'}"


def has_tunnel(plan: Plan, tunnel: Tunnel, links: Links) -> bool:
    link = links.get(tunnel.name, {})
    return (
        link.get("ifalias") == _identity(plan, tunnel)
        and link.get("master") == plan.vnet.name
        and "UP" in link["flags"]
    )


def creating_tunnel(plan: Plan, tunnel: Tunnel) -> Iterator[str]:
    settings = f"id {plan.vnet.tag} dstport {plan.vnet.zone.vxlan_port} local {tunnel.local}"
    yield f"link add name {tunnel.name} group {GROUP} mtu {plan.mtu} type vxlan {settings}"
    yield f"link set dev {tunnel.name} master {plan.vnet.name}"


def trunking_tunnel(plan: Plan, tunnel: Tunnel) -> list[str]:
    """For bridge(8)."""
    return [f"vlan add dev {tunnel.name} vid 2-{ID_MAX}"] if plan.vnet.vlan_aware else []


def connecting_tunnel(plan: Plan, tunnel: Tunnel) -> list[str]:
    """The alias is set last, so it also shows that the tunnel is complete."""
    return [f"link set dev {tunnel.name} up", f"link set dev {tunnel.name} alias {_identity(plan, tunnel)}"]


def flooding(tunnel: Tunnel, fdb: Iterable[Link]) -> Iterator[str]:
    """For bridge(8). `fdb` is the output of `bridge fdb show` for the tunnel."""
    current: Collection[str] = {each["dst"] for each in fdb if each["mac"] == FLOOD_MAC and "dst" in each}
    yield from (
        f"fdb append {FLOOD_MAC} dev {tunnel.name} dst {each}" for each in tunnel.remotes if each not in current
    )
    yield from (
        f"fdb delete {FLOOD_MAC} dev {tunnel.name} dst {each}" for each in current if each not in tunnel.remotes
    )


def _is_outdated(plan: Plan, tunnel: Tunnel, links: Links) -> bool:
    return not plan.problem and not has_tunnel(plan, tunnel, links)


def _identity(plan: Plan, tunnel: Tunnel) -> str:
    vnet = plan.vnet
    return f"vni={vnet.tag},port={vnet.zone.vxlan_port},local={tunnel.local},vlanaware={vnet.vlan_aware:d}"


def _vlan_settings(plan: Plan, links: Links) -> dict[str, int | str]:
    """The kernel moves the guests' ports along when the default VLAN changes."""
    if plan.vlan:
        protocol = protocol_of(links[plan.vlan.parent])
        return {"vlan_filtering": 1, "vlan_default_pvid": plan.vlan.tag, "vlan_protocol": protocol}
    return {"vlan_filtering": int(plan.vnet.vlan_aware), "vlan_default_pvid": 1, "vlan_protocol": "802.1Q"}


def _words(settings: dict[str, int | str]) -> str:
    return " ".join(f"{key} {value}" for key, value in settings.items())


def _mac_of(text: str) -> str:
    return (b"\x02" + hashlib.sha256(text.encode()).digest()[:5]).hex(":")
