"""The network of a reinstalled node, from its recorded settings. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from msgspec.structs import replace

from cluster.control.installation_requests import CreateAnswerFile
from cluster.first_boot.answer_network import (
    ANY_NIC,
    Network,
    checked_nic,
    gateway_of,
    layout_refusal,
    located,
)
from cluster.first_boot.interfaces import MAC
from cluster.first_boot.network import management_bridge
from cluster.first_boot.record import HostRecord, is_restorable
from cluster.message import Message
from cluster.network.host import topology
from cluster.network.host.model import Interface
from cluster.network.host.values import refused


def restored(request: CreateAnswerFile, former: HostRecord) -> Network:
    layout, (address, holder) = former.layout, located(former, former.address)
    if address is None or holder is None:
        raise refused("cidr", Message("The former network settings are not recorded. Enter the node's address."))
    if request.gateway or request.links:
        raise refused("cidr", Message("To change the gateway or a link, also enter the node's address."))
    if request.plain_network:
        raise refused("cidr", Message("To replace the recorded interfaces, also enter the node's address."))
    uplink = next((each for each in topology.beneath(layout, holder.name) if each.type == "eth"), None)
    nic = checked_nic(request.nic) or (uplink.mac or uplink.name if uplink else "")
    gateway = gateway_of(holder, address)
    kept = _restorable(former, management_bridge(uplink.name if uplink else ANY_NIC, str(address), gateway))
    skipped = tuple(each for each in former.interfaces if each not in kept)
    if request.nic and uplink in kept:
        if not MAC.fullmatch(nic) and nic != uplink.name:
            raise refused("nic", Message("Enter the MAC address of the NIC that replaces {name}.", name=uplink.name))
        kept[kept.index(uplink)] = replace(uplink, mac=nic if MAC.fullmatch(nic) else "")
    warnings = tuple(_losses(former, {each.name: each for each in kept}, skipped))
    return Network(address, gateway, nic, former.links, tuple(kept), warnings, skipped)


def _restorable(former: HostRecord, bridge: Interface) -> list[Interface]:
    """A host may have a layout that Quire would not create, such as a routed mesh. The cluster's addresses win."""
    layout = {
        name: replace(each, ports=each.ports[:1]) if name in former.stp_bridges else each
        for name, each in former.layout.items()
        if is_restorable(former.layout, name)
    }
    if not layout_refusal(bridge, [*layout.values()]):
        return [*layout.values()]
    kept: dict[str, Interface] = {}
    for name in (each for each in (*_cluster_interfaces(former), *layout) if each in layout):
        stack = topology.beneath(layout, name)
        for variant in stack, [_without_other_gateways(each, bridge) for each in stack]:
            more = {each.name: each for each in variant} | kept
            if not layout_refusal(bridge, [*more.values()]):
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
