"""Turns a change into connection profiles. Pure.

Each starts as a copy of the profile that configures the interface now, so settings that Quire does not know are kept.
"""

from __future__ import annotations

import re
import uuid
from collections.abc import Iterator
from pathlib import Path

from cluster.errors import InvalidInput
from cluster.message import Message
from cluster.netconfig import references
from cluster.netconfig.declarative import ini, topology
from cluster.netconfig.declarative.ini import Document
from cluster.netconfig.network_manager import addressing, profiles
from cluster.netconfig.network_manager.profiles import Profile, Profiles
from cluster.network.host.model import Change, Interface
from cluster.network.host.topology import has_addresses, master_of

NAME = "NetworkManager"
PRIORITY = "100"  # above the profile that netplan or NetworkManager generates again at the next boot
_IP_SECTIONS = ("ipv4", "ipv6", "proxy", "hostname")
_IP_CONNECTION_KEYS = (
    *("zone", "stable-id", "metered", "mdns", "llmnr", "dns-over-tls", "mptcp-flags", "mud-url", "secondaries"),
    *("gateway-ping-timeout", "ip-ping-addresses", "ip-ping-addresses-require-all", "ip-ping-timeout"),
)
_REFERRING = re.compile(r"routing-rule[0-9]+|routes?[0-9]*_options|local")
_MASTER_KEYS = ("master", "controller", "slave-type", "port-type")
# Bond options that NetworkManager refuses outside these modes
_MODE_OPTIONS = {
    ("802.3ad",): ("lacp_rate", "lacp_active", "ad_actor_sys_prio", "ad_actor_system", "ad_user_port_key"),
    ("balance-rr",): ("packets_per_slave",),
    ("balance-tlb", "balance-alb"): ("tlb_dynamic_lb",),
    ("balance-xor",): ("balance-slb",),
    ("active-backup",): ("active_slave",),
    ("balance-rr", "active-backup", "balance-xor", "broadcast"): ("arp_interval", "arp_ip_target", "arp_validate"),
}

Plan = dict[str, Profile | None]  # the profiles that differ, by interface name; None: the interface is deleted


def plan(change: Change, present: Profiles, machine_id: str) -> Plan:
    """Raises InvalidInput."""
    names = topology.affected(change)
    topology.require_configured(change, names, present, NAME)
    result: Plan = {}
    for name in names:
        old = present.get(name)
        if name not in change.after:
            _require_stored(name, old)
            result[name] = None
            continue
        document = _document(name, change, present)
        if old is None or document != old.document:
            result[name] = _profile(name, document, old, machine_id)
    references.check(change, _references(change, present, result))
    return result


def _references(change: Change, present: Profiles, planned: Plan) -> Iterator[tuple[Path, str]]:
    """The settings outside the model that name an address or an interface, each with the file that has it now."""
    for name, profile in {**present, **planned}.items():
        if profile is not None:
            source = present.get(topology.donor(change, name) if name in change.after else "") or present.get(
                name, profile
            )
            entries = (entry for section in profile.document.sections for entry in section.entries)
            yield from ((source.path, f"{key}={value}") for key, value in entries if _REFERRING.fullmatch(key))


def ip_settings(profile: Document) -> Document:
    return profile.select(_is_ip)


def link_settings(profile: Document) -> Document:
    """What takes effect only when the profile is activated."""
    ignored = ("autoconnect", "timestamp")
    return profile.select(lambda section, key: not _is_ip(section, key) and section != "user" and key not in ignored)


def _is_ip(section: str, key: str) -> bool:
    return section in _IP_SECTIONS or (section == "connection" and key in _IP_CONNECTION_KEYS)


def _require_stored(name: str, profile: Profile | None) -> None:
    if profile and not profile.is_stored:
        raise InvalidInput(
            Message(
                "{name} would return at the next boot, because {path} is generated. Remove it from its source, "
                "such as /etc/netplan.",
                name=name,
                path=profile.path,
            )
        )


def _profile(name: str, document: Document, old: Profile | None, machine_id: str) -> Profile:
    if old and old.is_stored:
        document.set("connection", "uuid", old.uuid)  # without one, it is derived from the file's name
        if not document.get("connection", "interface-name") and not document.get("ethernet", "mac-address"):
            document.set("connection", "interface-name", name)  # or another NIC could activate it
        return Profile(old.uuid, old.path, document)
    if old and not profiles.master_reference(document):
        _keep_identity(document, old)
    # The same for `files` and `activate`, and different on every host, because DHCP client IDs may derive from it.
    identifier = str(uuid.uuid5(uuid.NAMESPACE_OID, f"quire/{machine_id}/{name}"))
    document.drop([*document.named(".nmmeta"), *document.named("match")])
    settings = {
        "id": name,
        "uuid": identifier,
        "interface-name": name,
        "autoconnect-priority": PRIORITY,
        "timestamp": "",
    }
    for key, value in settings.items():
        document.set("connection", key, value)
    return Profile(identifier, profiles.ETC / f"quire-{name}.nmconnection", document)


def _keep_identity(document: Document, source: Profile) -> None:
    for (section, key), value in source.identity.items():
        is_enabled = document.get(section, "method") != "disabled"
        if is_enabled and not (key == "route-metric" and document.get(section, key) not in ("", "-1")):
            document.set(section, key, value)


def _document(name: str, change: Change, present: Profiles) -> Document:
    old, new = change.before.get(name), change.after[name]
    if name in present and old and old.type == new.type:
        document = present[name].document.copy()
    else:
        old, document = None, _blank(new)
    master, donor = master_of(change.after, name), topology.donor(change, name)
    is_changed = new != old
    if (profiles.master(present, name) if old else "") != (master.name if master else ""):
        is_changed = True
        document.drop([*document.named("bridge-port"), *document.named("bond-port")])
        for key in _MASTER_KEYS:
            document.set("connection", key)
    if master and not profiles.master_reference(document):
        document = document.select(lambda section, key: not _is_ip(section, key))
        document.set("connection", "master", master.name)
        document.set("connection", "slave-type", master.type)
    if topology.is_donor(change, name) or (donor and not (old and has_addresses(old))):
        document = document.select(lambda section, key: not _is_ip(section, key))
    for section in ip_settings(present[donor].document).sections if donor in present else ():
        for key, value in section.entries:
            document.set(section.name, key, value)
    if is_changed:
        _write_link(document, old or Interface(name=name, type=new.type), new)
    if is_changed and not master:
        addressing.write(document, 4, new.ipv4)
        addressing.write(document, 6, new.ipv6)
        addressing.write_domains(document, new.dns_domains)
        if new.addresses_from in present:
            _keep_identity(document, present[new.addresses_from])
    _write_vlans(document, name, change)
    if profiles.starts(document) != topology.starts(change.after, name):
        document.set("connection", "autoconnect", "" if topology.starts(change.after, name) else "false")
    return document


def _blank(interface: Interface) -> Document:
    document = Document()
    kind = "ethernet" if interface.type == "eth" else interface.type
    document.add("connection", id=interface.name, type=kind, **{"interface-name": interface.name})
    if interface.type == "bridge":
        document.add("bridge", stp="false")
    elif interface.type == "bond":
        document.add("bond", miimon="100")
    if interface.type in ("bridge", "bond"):
        document.set("connection", "autoconnect-slaves", "1")
    return document


def _write_link(document: Document, old: Interface, new: Interface) -> None:
    document.set("user", profiles.COMMENTS, ini.quote(new.comments))
    if old.mtu != new.mtu:
        document.set("ethernet", "mtu", str(new.mtu or ""))
    if new.type in ("bridge", "bond") and new.mac and (old.mac, old.ports) != (new.mac, new.ports):
        document.set("bridge", "mac-address")
        document.set("ethernet", "cloned-mac-address", new.mac.upper())
    if old.vlan_aware != new.vlan_aware:
        document.set("bridge", "vlan-filtering", "true" if new.vlan_aware else "")
    if (old.vlan_ids, old.ports) != (new.vlan_ids, new.ports):  # a bridge may have no port to hold them
        document.set("user", profiles.VLANS, ",".join(topology.vlan_words(topology.vlan_set(new.vlan_ids))))
    if (old.vlan_id, old.vlan_parent) != (new.vlan_id, new.vlan_parent):
        document.set("vlan", "id", str(new.vlan_id))
        document.set("vlan", "parent", new.vlan_parent)
        document.set("ethernet", "mac-address")  # another way to name the parent
    if old.bond_mode != new.bond_mode:
        for option in (
            each for modes, options in _MODE_OPTIONS.items() if new.bond_mode not in modes for each in options
        ):
            document.set("bond", option)
        document.set("bond", "mode", new.bond_mode)
        document.set("bond", "lacp_rate", "fast" if new.bond_mode == "802.3ad" else "")
        if not ini.number(document.get("bond", "arp_interval")) and not ini.number(document.get("bond", "miimon")):
            document.set("bond", "miimon", "100")
    if old.bond_primary != new.bond_primary:
        document.set("bond", "primary", new.bond_primary)
    if old.bond_hash_policy != new.bond_hash_policy:
        document.set("bond", "xmit_hash_policy", new.bond_hash_policy)


def _write_vlans(document: Document, name: str, change: Change) -> None:
    section, find = "bridge-port", topology.port_vlans
    old, new = (find(layout, name) or set() for layout in (change.before, change.after))
    if change.after[name].type == "bridge":
        section = "bridge"
        old, new = (topology.own_vlans(layout, name) for layout in (change.before, change.after))
    if old != new or (new and not document.named(section)):
        tagged, flagged = profiles.split_vlans(document.get(section, "vlans"))
        # VLAN 1 is untagged by default, and an ID must not be listed twice.
        ids = ((tagged - old) | new) - {1} - topology.parse_vlans(each.split()[0] for each in flagged)
        document.set(section, "vlans", ",".join([*flagged, *topology.vlan_words(ids)]))
