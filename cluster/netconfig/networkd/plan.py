"""Turns a change into .network and .netdev files. Pure.

Each starts as a copy of the file that configures the interface now, so settings that Quire does not know are kept.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from cluster.errors import InvalidInput
from cluster.message import Message, listed
from cluster.netconfig import references
from cluster.netconfig.declarative import ini, topology
from cluster.netconfig.declarative.ini import Document, Section
from cluster.netconfig.networkd import addressing, units
from cluster.netconfig.networkd.units import NOTES, Configuration
from cluster.network.host.model import Addressing, Change, Interface, Layout
from cluster.network.host.topology import has_addresses, master_of

NAME = "systemd-networkd"
# These belong to IP, and move to the interface that takes over the addresses, as does most of [Network].
_IP_SECTIONS = ("Address", "Route", "NextHop", "Neighbor", "DHCP", "IPv6", "RoutingPolicyRule")  # prefixes
_IP_LINK_KEYS = ("RequiredForOnline", "RequiredFamilyForOnline")
_LINK_NETWORK_KEYS = (
    *("Description", "Bridge", "Bond", "VLAN", "PrimarySlave", "ActiveSlave", "LLDP", "EmitLLDP", "BindCarrier"),
    *("ConfigureWithoutCarrier", "IgnoreCarrierLoss"),
)
_REFERRING = (
    "From",
    "To",
    "IncomingInterface",
    "OutgoingInterface",
    "Source",
    "PreferredSource",
    "MultiPathRoute",
    "Local",
)
# Devices that are attached to an interface, and would stop working if it became a port or lost its addresses.
_ATTACHED = (
    *("VRF", "MACVLAN", "MACVTAP", "IPVLAN", "IPVTAP", "MACsec", "Tunnel", "VXLAN", "Xfrm", "BatmanAdvanced"),
    "KeepMaster",
)


@dataclass(frozen=True)
class Plan:
    """The documents that differ from the present ones, by interface name. None: the interface is deleted."""

    networks: dict[str, Document | None] = field(default_factory=dict)
    netdevs: dict[str, Document | None] = field(default_factory=dict)


def plan(change: Change, configuration: Configuration) -> Plan:
    """Raises InvalidInput."""
    result, names = Plan(), topology.affected(change)
    topology.require_configured(change, names, {*configuration.networks, *configuration.netdevs}, NAME)
    for name in names:
        if name not in change.after:
            _refuse_attached(name, configuration)
            result.networks[name] = result.netdevs[name] = None
            continue
        if (network := _network(name, change, configuration)) != configuration.network(name):
            result.networks[name] = _matching(name, network)
        is_virtual = change.after[name].type in topology.VIRTUAL
        if is_virtual and (netdev := _netdev(name, change, configuration)) != configuration.netdev(name):
            result.netdevs[name] = netdev
    references.check(change, _references(change, configuration, result))
    return result


def _references(change: Change, configuration: Configuration, planned: Plan) -> Iterator[tuple[Path, str]]:
    """The settings outside the model that name an address or an interface, each with the file that has it now."""
    for present, documents in ((configuration.networks, planned.networks), (configuration.netdevs, planned.netdevs)):
        for name, document in {**{name: unit.document for name, unit in present.items()}, **documents}.items():
            source = present.get(topology.donor(change, name) if name in change.after else "") or present.get(name)
            if source is None or document is None:
                continue
            for section in document.sections:
                needs_subnet = section.get("Table") and not ini.boolean(section.get("GatewayOnLink"))
                keys = (*_REFERRING, "Gateway") if needs_subnet else _REFERRING
                yield from ((source.path, f"{key}={value}") for key, value in section.entries if key in keys)


def without_notes(network: Document) -> Document:
    """The settings that networkd acts on."""
    return network.select(lambda section, _: section not in (NOTES, "Match"))


def _is_ip(section: str, key: str) -> bool:
    if section == "Network":
        return key not in _LINK_NETWORK_KEYS and key not in _ATTACHED
    return section.startswith(_IP_SECTIONS) or (section == "Link" and key in _IP_LINK_KEYS)


def _matching(name: str, network: Document) -> Document:
    """The original's [Match] may be a pattern for several NICs, or a MAC address that a bridge will share."""
    permanent = network.words("Match", "PermanentMACAddress")
    by_address = len(permanent) == 1 and not network.get("Match", "Name")
    match = Section("Match", [("PermanentMACAddress", permanent[0]) if by_address else ("Name", name)])
    return Document([match, *network.select(lambda section, _: section != "Match").sections])


def _refuse_attached(name: str, configuration: Configuration) -> None:
    entries = configuration.network(name).entries("Network")
    if found := [f"{key}={value}" for key, value in entries if key in _ATTACHED and ini.boolean(value, bool(value))]:
        raise InvalidInput(
            Message(
                "{name} has {settings} in {path}, which Quire cannot move to another interface. Change it there first.",
                name=name,
                settings=listed(found),
                path=configuration.networks[name].path,
            )
        )


def _network(name: str, change: Change, configuration: Configuration) -> Document:
    new, network = change.after[name], configuration.network(name)
    is_source, donor = topology.is_donor(change, name), topology.donor(change, name)
    if is_source:
        _refuse_attached(name, configuration)
    if is_source or (donor and not (name in change.before and has_addresses(change.before[name]))):
        network = network.select(lambda section, key: not _is_ip(section, key))
    _inherit(network, configuration.network(donor))
    if (iaid := configuration.iaids.get(new.addresses_from)) is not None and not network.get("DHCP", "IAID"):
        # The default is a hash of the NIC's name or address. The DUID is the same for the whole host.
        for section in ("DHCPv4", "DHCPv6"):
            network.set(section, "IAID", network.get(section, "IAID") or str(iaid))
    old_master, master = (master_of(layout, name) for layout in (change.before, change.after))
    if (old_master and old_master.name) != (master and master.name):
        _refuse_attached(name, configuration)
        network.drop([*network.named("Bridge"), *network.named("BridgeVLAN")])
        for kind in ("bridge", "bond"):
            network.set("Network", kind.title(), master.name if master and master.type == kind else "")
    if (old_master and old_master.bond_primary == name) != (master and master.bond_primary == name):
        network.set("Network", "PrimarySlave", "yes" if master and master.bond_primary == name else "")
    if new != change.before.get(name) or name not in configuration.networks or is_source:
        _write_settings(network, new, change, configuration)
    _write_vlans(network, name, change, is_new_port=bool(master and not network.named("BridgeVLAN")))
    if units.starts(network) != topology.starts(change.after, name):
        network.set("Link", "ActivationPolicy", "" if topology.starts(change.after, name) else "manual")
    if without_notes(network) != without_notes(configuration.network(name)):
        _write_boot_settings(network, name, change)
    return network


def _inherit(network: Document, source: Document) -> None:
    for section in source.select(_is_ip).sections:
        if section.name in ("Network", "Link") and network.named(section.name):
            network.named(section.name)[-1].entries += section.entries
        else:
            network.sections.append(section)


def _write_settings(network: Document, new: Interface, change: Change, configuration: Configuration) -> None:
    is_port = master_of(change.after, new.name) is not None
    addressing.write(network, 4, Addressing() if is_port else new.ipv4)
    addressing.write(network, 6, Addressing() if is_port else new.ipv6)
    if tuple(network.words("Network", "Domains")) != new.dns_domains:
        network.set("Network", "Domains", " ".join(new.dns_domains))
    if units.mtu(network, configuration.netdev(new.name)) != new.mtu:
        network.set("Link", "MTUBytes", str(new.mtu or ""))
    old = change.before.get(new.name)
    if old and old.mac != new.mac and network.get("Link", "MACAddress"):
        network.set("Link", "MACAddress", new.mac)
    network.set(NOTES, "Comments", ini.quote(new.comments))
    if old is None or (old.vlan_ids, old.ports) != (new.vlan_ids, new.ports):  # a bridge may have no port to hold them
        network.set(NOTES, "VLANs", " ".join(topology.vlan_words(topology.vlan_set(new.vlan_ids))))


def _write_vlans(network: Document, name: str, change: Change, *, is_new_port: bool) -> None:
    def children(layout: Layout) -> list[str]:
        return [each.name for each in topology.vlans_on(layout, name)]

    if children(change.before) != children(change.after):
        others = [each for each in network.words("Network", "VLAN") if each not in children(change.before)]
        network.set("Network", "VLAN", *others, *children(change.after))
    old, new = (topology.port_vlans(layout, name) for layout in (change.before, change.after))
    if change.after[name].type == "bridge":
        old, new = (topology.own_vlans(layout, name) or None for layout in (change.before, change.after))
    if old == new and not (is_new_port and new):
        return
    if not network.named("BridgeVLAN"):  # systemd 257 removes the VLANs that this section does not list
        network.add("BridgeVLAN", PVID="1", EgressUntagged="1")
    others_ids = topology.parse_vlans(network.words("BridgeVLAN", "VLAN")) - (old or set())
    network.set("BridgeVLAN", "VLAN", *topology.vlan_words(others_ids | (new or set())))
    if not (change.after[name].vlan_aware or new is not None):
        network.drop(network.named("BridgeVLAN"))


def _write_boot_settings(network: Document, name: str, change: Change) -> None:
    """The boot waits only for an interface that gives the host its route, or that it has waited for before."""
    new = change.after[name]
    old = change.before.get(new.addresses_from or name)
    is_isolated = new.type in ("bridge", "bond") and not new.ports
    if is_isolated or not (has_addresses(new) or new.ipv6.leased) or not topology.starts(change.after, name):
        network.set("Link", "RequiredForOnline", "no")
    elif not (old and (has_addresses(old) or old.ipv6.leased)):
        routed = [each.name for each in change.after.values() if each.ipv4.gateway or each.ipv4.method == "dhcp"]
        is_uplink = new.ipv4.gateway or new.ipv6.gateway or routed in ([], [name])
        network.set("Link", "RequiredForOnline", "routable" if is_uplink else "no")
    if new.type == "bridge" and (old is None or not old.ports or is_isolated):  # it has no carrier until a port has one
        network.set("Network", "ConfigureWithoutCarrier", "yes" if new.ipv4.method != "dhcp" else "")


def _netdev(name: str, change: Change, configuration: Configuration) -> Document:
    old, new, netdev = change.before.get(name), change.after[name], configuration.netdev(name)
    if old is None or old.type != new.type or name not in configuration.netdevs:
        old, netdev = Interface(name=name, type=new.type), Document()
        netdev.add("NetDev", Name=name, Kind=new.type)
        if new.type == "bridge":
            netdev.add("Bridge", STP="no")
        elif new.type == "bond":
            netdev.add("Bond", MIIMonitorSec="100ms")
    if old.mac != new.mac and new.type != "vlan":
        netdev.set("NetDev", "MACAddress", new.mac)
    if old.mtu != new.mtu:
        netdev.set("NetDev", "MTUBytes")
    if old.vlan_aware != new.vlan_aware:
        netdev.set("Bridge", "VLANFiltering", "yes" if new.vlan_aware else "no")
    if old.vlan_id != new.vlan_id:
        netdev.set("VLAN", "Id", str(new.vlan_id))
    if old.bond_mode != new.bond_mode:
        netdev.set("Bond", "Mode", new.bond_mode)
        netdev.set("Bond", "LACPTransmitRate", "fast" if new.bond_mode == "802.3ad" else "")
    if old.bond_hash_policy != new.bond_hash_policy:
        netdev.set("Bond", "TransmitHashPolicy", new.bond_hash_policy)
    return netdev
