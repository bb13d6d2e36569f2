"""Reads the interfaces from NetworkManager's connection profiles. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from msgspec.structs import replace

from cluster.message import Message
from cluster.netconfig.declarative import ini, topology
from cluster.netconfig.declarative.ini import Document
from cluster.netconfig.network_manager import addressing
from cluster.network.host.model import Interface, Layout

ETC, RUN = Path("/etc/NetworkManager/system-connections"), Path("/run/NetworkManager/system-connections")
COMMENTS, VLANS = "quire.comments", "quire.vlans"  # keys in [user]
_SECTION_ALIASES = {"802-3-ethernet": "ethernet"}
_NIC_TYPES = ("ethernet", "802-3-ethernet", "veth")
_TYPES = (*_NIC_TYPES, *topology.VIRTUAL)


@dataclass(frozen=True)
class Profile:
    """`identity` has the settings, by section and key, that NetworkManager has derived from the name or the UUID."""

    uuid: str
    path: Path
    document: Document
    identity: Mapping[tuple[str, str], str] = field(default_factory=dict)

    @property
    def is_stored(self) -> bool:
        """False for the automatic `Wired connection 1`, and for netplan's profiles."""
        return self.path.is_relative_to("/etc")


Profiles = Mapping[str, Profile]  # by interface name


def parse(data: bytes) -> Document:
    return ini.parse(data, continuation=False, aliases=_SECTION_ALIASES)


def content(profile: Document, original: bytes | None) -> bytes:
    return profile.patch(original, continuation=False, aliases=_SECTION_ALIASES) if original else profile.render()


def layout(profiles: Profiles, kernel: Layout) -> dict[str, Interface]:
    names = sorted(name for name, each in profiles.items() if name in kernel or is_virtual(each.document))
    return {name: _interface(profiles, kernel.get(name) or _inactive(profiles, name)) for name in names}


def is_virtual(profile: Document) -> bool:
    """Whether the interface exists only while the profile is active."""
    return profile.get("connection", "type") in topology.VIRTUAL


def fits_any_nic(profile: Document) -> bool:
    return profile.get("connection", "type") in _NIC_TYPES and not profile.get("connection", "interface-name")


def master_reference(profile: Document) -> str:
    """An interface name or a UUID."""
    return profile.get("connection", "controller") or profile.get("connection", "master")


def master(profiles: Profiles, name: str) -> str:
    return _resolve(profiles, master_reference(profiles[name].document))


def starts(profile: Document) -> bool:
    return ini.boolean(profile.get("connection", "autoconnect"), default=True)


def split_vlans(value: str) -> tuple[set[int], list[str]]:
    """The tagged VLANs, and the entries with flags, such as `10 pvid untagged`."""
    entries = [each.strip() for each in value.split(",") if each.strip()]
    return topology.parse_vlans(entries), [each for each in entries if " " in each]


def _resolve(profiles: Profiles, reference: str) -> str:
    return next((name for name, profile in profiles.items() if profile.uuid == reference), reference)


def _inactive(profiles: Profiles, name: str) -> Interface:
    """What the kernel would report for a bridge, bond or VLAN interface that is not active."""
    profile = profiles[name].document
    if profile.get("connection", "type") == "bridge":
        is_aware = ini.boolean(profile.get("bridge", "vlan-filtering"))
        return Interface(name=name, type="bridge", vlan_aware=is_aware)
    if profile.get("connection", "type") == "bond":
        mode, policy = profile.get("bond", "mode") or "balance-rr", profile.get("bond", "xmit_hash_policy")
        return Interface(name=name, type="bond", bond_mode=mode, bond_hash_policy=policy)
    parent = _resolve(profiles, profile.get("vlan", "parent"))
    return Interface(name=name, type="vlan", vlan_id=ini.number(profile.get("vlan", "id")), vlan_parent=parent)


def _interface(profiles: Profiles, found: Interface) -> Interface:
    name, profile = found.name, profiles[found.name].document
    methods = {profile.get(section, "method") for section in ("ipv4", "ipv6")}
    if profile.get("connection", "type") not in _TYPES or "shared" in methods:
        reason = Message("Quire does not support the NetworkManager profile of {name}. Change it there.", name=name)
        return replace(found, read_only=found.read_only or reason)
    interface = replace(
        found,
        mtu=ini.number(profile.get("ethernet", "mtu")),
        autostart=starts(profile),
        comments=ini.unquote(profile.get("user", COMMENTS)),
    )
    if not master(profiles, name):
        ipv4, ipv6 = addressing.read(profile, 4), addressing.read(profile, 6)
        interface = replace(interface, ipv4=ipv4, ipv6=ipv6, dns_domains=addressing.domains(profile))
    if found.type not in ("bridge", "bond"):
        return interface
    members = sorted(port for port in profiles if master(profiles, port) == name)
    interface = replace(interface, ports=tuple(sorted({*members, *found.ports})))
    if found.type == "bond":  # the kernel reports the primary member only while it is attached
        return replace(interface, bond_primary=profile.get("bond", "primary"))
    if not found.vlan_aware:
        return interface
    ids = split_vlans(profile.get("user", VLANS))[0]
    for port in members[:1]:
        ids = split_vlans(profiles[port].document.get("bridge-port", "vlans"))[0] | (ids & {1})
    return replace(interface, vlan_ids=topology.vlan_ranges(ids))
