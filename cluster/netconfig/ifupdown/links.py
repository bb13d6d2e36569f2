"""Reads the options and hooks that create bridges, bonds and VLANs. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator

from msgspec.structs import replace

from cluster.netconfig.ifupdown.syntax import Block, Document, Line
from cluster.network.host.model import Interface

_IF_ATTACHED = "test ! -e /sys/class/net/$IFACE/master || "
_CREATE = "test -e /sys/class/net/$IFACE || ip link add "
_TEMPLATES = {
    "bridge": _CREATE + "name $IFACE type bridge",
    "bond": _CREATE + "name $IFACE type bond {parameters}",
    "vlan": _CREATE + "link {parent} name $IFACE type vlan id {id}",
    "start": "ifup {lower} || true",
    "start_nic": "test ! -e /sys/class/net/{lower} || ifup {lower} || true",
    "port": "ip link set dev {port} master $IFACE || true",
    "member": "ip link set dev {port} down; ip link set dev {port} master $IFACE; ip link set dev {port} up || true",
    "primary": "ip link set dev $IFACE type bond primary {port} || true",
    "filtering": "ip link set dev $IFACE type bridge vlan_filtering 1",
    "vlans": "for vids in {ranges}; do bridge vlan add dev {port} vid $vids || true; done",
    "own_vlan": "bridge vlan add dev {parent} vid {id} self",
    "no_routers": "sysctl -q -e -w net/ipv6/conf/$IFACE/accept_ra=0 || true",
    "late_port": "test ! -e /sys/class/net/{master} || ip link set dev $IFACE master {master}",
    "late_vlans": _IF_ATTACHED + "for vids in {ranges}; do bridge vlan add dev $IFACE vid $vids || true; done",
    "late_member": "if test -e /sys/class/net/{master} -a ! -e /sys/class/net/$IFACE/master; "
    "then ip link set dev $IFACE down; ip link set dev $IFACE master {master}; fi",
    "late_primary": _IF_ATTACHED + "ip link set dev {master} type bond primary $IFACE",
}
_PATTERNS = {
    kind: re.compile(re.sub(r"\\\{\w+\\\}", "([^;|&]+)", re.escape(template))) for kind, template in _TEMPLATES.items()
}
_BOND_MODES = ("balance-rr", "active-backup", "balance-xor", "broadcast", "802.3ad", "balance-tlb", "balance-alb")
_HASH_POLICIES = ("layer2", "layer3+4", "layer2+3")
_MEMBER_OPTIONS = ("bond-slaves", "slaves", "bond-master", "bond-primary")
_VLAN_NAME = re.compile(r"(.+)\.([0-9]{1,4})|vlan([0-9]{1,4})")


def read(document: Document, name: str) -> Interface:
    """The type is `unknown` unless the stanzas create the interface."""
    stanzas, members = document.active(name), member_stanzas(document, name)
    options: dict[str, str] = {}
    for line in (line for stanza in stanzas for line in stanza.options if not line.is_hook):
        is_list = line.key in ("bridge-ports", "bridge-vids", "bond-slaves", "slaves")  # repeated lines are joined
        options[line.key] = " ".join([options.get(line.key, ""), *line.names]) if is_list else line.first
    own = list(generated(stanzas))
    values = {kind: [groups for _, each, groups in own if each == kind] for kind in _TEMPLATES}
    found = Interface(name=name, type="unknown")
    if values["bridge"] or "bridge-ports" in options:
        ports = [port for (port,) in values["port"]] or options.get("bridge-ports", "").split()
        aware = bool(values["filtering"]) or options.get("bridge-vlan-aware") in ("yes", "on", "1")
        ranges = values["vlans"][0][0] if values["vlans"] else options.get("bridge-vids", "")
        ids = re.findall(r"([0-9]{1,4})(?:-([0-9]{1,4}))?", ranges if aware else "")
        vlan_ids = tuple((int(first), int(last or first)) for first, last in ids)
        return replace(found, type="bridge", ports=_names(ports), vlan_aware=aware, vlan_ids=vlan_ids)
    if values["bond"] or members or options.keys() & {"bond-slaves", "slaves"}:
        ports = [port for port, *_ in values["member"]] or options.get("bond-slaves", options.get("slaves", "")).split()
        parameters = bond_parameters(stanzas)
        primary = values["primary"][0][0] if values["primary"] else options.get("bond-primary", "")
        primary = primary or next((line.first for each in members for line in each.find("bond-primary")), "")
        return replace(
            found,
            type="bond",
            ports=_names([*ports, *(each.name for each in members)]),
            bond_mode=parameters.get("mode", _BOND_MODES[0]),
            bond_primary=primary,
            bond_hash_policy=parameters.get("xmit_hash_policy", ""),
        )
    named = _VLAN_NAME.fullmatch(name)
    parent = options.get("vlan-raw-device") or (named and named[1])
    number = options.get("vlan-id") or (named and (named[2] or named[3]))
    if values["vlan"]:
        parent, number = values["vlan"][0]
    if parent and number and number.isdecimal():
        return replace(found, type="vlan", vlan_parent=parent, vlan_id=int(number))
    return found


def shape(interface: Interface) -> tuple[object, ...]:
    """The settings that define the link."""
    bridge = (interface.vlan_aware, interface.vlan_ids)
    bond = (interface.bond_mode, interface.bond_primary, interface.bond_hash_policy)
    return interface.type, sorted(interface.ports), bridge, bond, interface.vlan_parent, interface.vlan_id


def member_stanzas(document: Document, bond: str) -> list[Block]:
    """Those that name it as their `bond-master`. ifenslave takes only `bond-primary` from them."""
    return [
        each for each in document.blocks() for line in each.options if line.key == "bond-master" and line.first == bond
    ]


def generated(stanzas: list[Block]) -> Iterator[tuple[Line, str, tuple[str, ...]]]:
    """The hooks that Quire has written, each with the name and the values of its template."""
    return ((line, *found) for stanza in stanzas for line in stanza.options if (found := _match(line)))


def is_created_by_hooks(stanzas: list[Block]) -> bool:
    return any(kind in ("bridge", "bond", "vlan") for _, kind, _ in generated(stanzas))


def is_generated(line: Line) -> bool:
    return _match(line) is not None


def bond_parameters(stanzas: list[Block]) -> dict[str, str]:
    """By their names in ip-link(8)."""
    parameters: dict[str, str] = {}
    for line in (line for stanza in stanzas for line in stanza.options):
        if line.key.startswith("bond-") and line.key not in _MEMBER_OPTIONS:
            parameters[line.key.removeprefix("bond-").replace("-", "_")] = ",".join(line.names)
        elif (found := _match(line)) and found[0] == "bond":
            words = found[1][0].split()
            parameters |= dict(zip(words[::2], words[1::2], strict=False))
    choices = {"mode": _BOND_MODES, "xmit_hash_policy": _HASH_POLICIES}
    return {key: _choice(value, choices.get(key, ())) for key, value in parameters.items()}


def command(kind: str, **values: object) -> str:
    return _TEMPLATES[kind].format(**values)


def _match(line: Line) -> tuple[str, tuple[str, ...]] | None:
    for kind, pattern in _PATTERNS.items() if line.is_hook else ():
        if found := pattern.fullmatch(line.value):
            return kind, found.groups()
    return None


def _names(ports: list[str]) -> tuple[str, ...]:
    return tuple(sorted(set(ports) - {"none"}))


def _choice(value: str, names: tuple[str, ...]) -> str:
    return names[int(value)] if value.isdecimal() and int(value) < len(names) else value
