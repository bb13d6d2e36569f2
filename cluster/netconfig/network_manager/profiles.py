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
_TYPES = ("ethernet", "802-3-ethernet", "veth", "bridge", "bond", "vlan")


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
    document = ini.parse(data, continuation=False)
    for section in document.named("802-3-ethernet"):
        section.name = "ethernet"
    return document


def layout(profiles: Profiles, kernel: Layout) -> dict[str, Interface]:
    return {name: _interface(profiles, kernel[name]) for name in sorted(profiles.keys() & kernel.keys())}


def master(profiles: Profiles, name: str) -> str:
    document = profiles[name].document
    value = document.get("connection", "controller") or document.get("connection", "master")
    return next((each for each, profile in profiles.items() if profile.uuid == value), value)


def starts(profile: Document) -> bool:
    return ini.boolean(profile.get("connection", "autoconnect"), default=True)


def split_vlans(value: str) -> tuple[set[int], list[str]]:
    """The tagged VLANs, and the entries with flags, such as `10 pvid untagged`."""
    entries = [each.strip() for each in value.split(",") if each.strip()]
    return topology.parse_vlans(entries), [each for each in entries if " " in each]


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
