"""Reads and writes the options that create bridges, bonds and VLANs. Pure.

ifupdown's own options for them need bridge-utils, ifenslave and vlan. Quire reads those, but writes ip(8) commands.
They never delete a bridge, so restarting the network keeps the guests attached. ifupdown2 gets native options.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from msgspec.structs import replace

from cluster.netconfig import topology
from cluster.netconfig.direct.commands import bond_parameters, vlan_numbers, vlan_ranges
from cluster.netconfig.ifupdown.syntax import Line
from cluster.network.host.model import Interface, Layout

_CREATE = "test -e /sys/class/net/$IFACE || ip link add "
_TEMPLATES = {
    "bridge": _CREATE + "name $IFACE type bridge",
    "bond": _CREATE + "name $IFACE type bond {parameters}",
    "vlan": _CREATE + "link {parent} name $IFACE type vlan id {id}",
    "start": "ifup {lower} || true",
    "port": "ip link set dev {port} master $IFACE || true",
    "member": "ip link set dev {port} down; ip link set dev {port} master $IFACE; ip link set dev {port} up || true",
    "primary": "ip link set dev $IFACE type bond primary {port} || true",
    "filtering": "ip link set dev $IFACE type bridge vlan_filtering 1",
    "vlans": "for vids in {ranges}; do bridge vlan add dev {port} vid $vids || true; done",
    "own_vlan": "bridge vlan add dev {parent} vid {id} self",
    "no_routers": "sysctl -q -e -w net/ipv6/conf/$IFACE/accept_ra=0 || true",
    "late_port": "test ! -e /sys/class/net/{master} || ip link set dev $IFACE master {master}",
}
_PATTERNS = {
    kind: re.compile(re.sub(r"\\\{\w+\\\}", "([^;|&]+)", re.escape(template))) for kind, template in _TEMPLATES.items()
}
_AS_PORT = ("no_routers", "late_port")
_BOND_MODES = ("balance-rr", "active-backup", "balance-xor", "broadcast", "802.3ad", "balance-tlb", "balance-alb")
_HASH_POLICIES = ("layer2", "layer3+4", "layer2+3")
_MEMBER_OPTIONS = ("bond-slaves", "slaves", "bond-master", "bond-primary")
_TOPOLOGY = re.compile(r"bridge-(ports|vlan-aware|vids)|bond-.*|slaves|vlan-(raw-device|id)")
_VLAN_NAME = re.compile(r"(.+)\.([0-9]{1,4})|vlan([0-9]{1,4})")


def read(name: str, lines: list[Line], members: list[str]) -> Interface:
    """The type is `unknown` unless the options create the interface. `members` name it as their `bond-master`."""
    options = {line.key: line.value for line in lines if not line.is_hook}
    own = [match for line in lines if (match := _match(line))]
    values = {kind: [groups for each, groups in own if each == kind] for kind in _TEMPLATES}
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
        parameters = _bond_parameters(lines)
        primary = values["primary"][0][0] if values["primary"] else options.get("bond-primary", "").partition(" ")[0]
        return replace(
            found,
            type="bond",
            ports=_names([*ports, *members]),
            bond_mode=_choice(parameters.get("mode", "0"), _BOND_MODES),
            bond_primary=primary,
            bond_hash_policy=_choice(parameters.get("xmit_hash_policy", ""), _HASH_POLICIES),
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
    """The settings that this module writes."""
    bridge = (interface.vlan_aware, interface.vlan_ids)
    bond = (interface.bond_mode, interface.bond_primary, interface.bond_hash_policy)
    return interface.type, sorted(interface.ports), bridge, bond, interface.vlan_parent, interface.vlan_id


def redefined(link: Interface, layout: Layout, lines: list[Line], *, native: bool) -> list[Line]:
    """These options, with those that create the interface written anew."""
    kept = [line for line in lines if not _defines(line)]
    parameters = _new_bond_parameters(link, lines) if link.type == "bond" else {}
    if native:
        return [*map(Line.option, _native(link, parameters)), *kept]
    if link.type == "bridge" and any(line.key == "bridge-ports" for line in lines):  # bridge-utils has more options
        defining = [f"bridge_ports {' '.join(link.ports) or 'none'}", *_hooks("pre-up", _starting(link))]
        return [*map(Line.option, (*defining, *_hooks("post-up", _filtering(link)))), *kept]
    commands = (*_starting(link), *_creating(link, layout, parameters), *_filtering(link))
    return [*map(Line.option, _hooks("pre-up", commands)), *kept]


def as_port(lines: list[Line], master: Interface | None, *, hotplug: bool, native: bool) -> list[Line]:
    """These options for an interface whose bridge or bond has been redefined."""
    kept = [line for line in lines if _kind(line) not in _AS_PORT]
    if any(line.key == "bond-master" for line in lines):  # ifenslave takes a bond's options from its members too
        kept = [line for line in kept if not line.key.startswith("bond-")]
    if master is None or master.type != "bridge" or native:
        return kept
    # A port that is up before its bridge would learn IPv6 routes that it cannot use.
    hooks = [f"pre-up {_command('no_routers')}"]
    hooks += [f"post-up {_command('late_port', master=master.name)}"] if hotplug else []
    return [*kept, *map(Line.option, hooks)]


def is_generated(line: Line) -> bool:
    return _match(line) is not None


def _starting(link: Interface) -> Iterator[str]:
    """Makes the order of the stanzas irrelevant. ifup starts the parent of eth0.20 itself."""
    if not _is_built_in(link):
        yield from (_command("start", lower=lower) for lower in topology.lowers(link))


def _creating(link: Interface, layout: Layout, parameters: dict[str, str]) -> Iterator[str]:
    """A missing port does not keep the interface down."""
    if link.type == "bridge":
        yield _command("bridge")
        yield from (_command("port", port=port) for port in link.ports)
    elif link.type == "bond":
        yield _command("bond", parameters=" ".join(f"{key} {value}" for key, value in parameters.items()))
        yield from (_command("member", port=port) for port in link.ports)
        if link.bond_primary:
            yield _command("primary", port=link.bond_primary)
    elif link.type == "vlan":
        if not _is_built_in(link):
            yield _command("vlan", parent=link.vlan_parent, id=link.vlan_id)
        if link.vlan_parent in layout and layout[link.vlan_parent].vlan_aware:
            yield _command("own_vlan", parent=link.vlan_parent, id=link.vlan_id)


def _filtering(link: Interface) -> Iterator[str]:
    if link.vlan_aware:
        yield _command("filtering")
        if ranges := " ".join(vlan_ranges(vlan_numbers(link.vlan_ids))):
            yield from (_command("vlans", ranges=ranges, port=port) for port in link.ports)


def _native(link: Interface, parameters: dict[str, str]) -> Iterator[str]:
    if link.type == "bridge":
        yield f"bridge-ports {' '.join(link.ports) or 'none'}"
        if link.vlan_aware:
            yield "bridge-vlan-aware yes"
            if ranges := " ".join(vlan_ranges(vlan_numbers(link.vlan_ids))):
                yield f"bridge-vids {ranges}"
    elif link.type == "bond":
        yield f"bond-slaves {' '.join(link.ports)}"
        yield from (f"bond-{key.replace('_', '-')} {value}" for key, value in parameters.items())
        if link.bond_primary:
            yield f"bond-primary {link.bond_primary}"
    elif link.type == "vlan":
        yield from (f"vlan-raw-device {link.vlan_parent}", f"vlan-id {link.vlan_id}")


def _bond_parameters(lines: list[Line]) -> dict[str, str]:
    """By their names in ip-link(8)."""
    parameters: dict[str, str] = {}
    for line in lines:
        if line.key.startswith("bond-") and line.key not in _MEMBER_OPTIONS:
            parameters[line.key.removeprefix("bond-").replace("-", "_")] = line.value.replace(" ", ",")
        elif (found := _match(line)) and found[0] == "bond":
            words = found[1][0].split()
            parameters |= dict(zip(words[::2], words[1::2], strict=False))
    return parameters


def _new_bond_parameters(bond: Interface, lines: list[Line]) -> dict[str, str]:
    """Other parameters, like `updelay`, are kept unless the kernel refuses them in the new mode."""
    old, new = _bond_parameters(lines), bond_parameters(bond)
    if _choice(old.get("mode", "0"), _BOND_MODES) != new["mode"] or not old:
        return new | {key: old[key] for key in ("updelay", "downdelay") if key in old}
    chosen = {key: new[key] for key in ("mode", "xmit_hash_policy") if key in new}
    return chosen | {key: value for key, value in old.items() if key not in ("mode", "xmit_hash_policy")}


def _defines(line: Line) -> bool:
    return bool(_TOPOLOGY.fullmatch(line.key)) or _kind(line) not in ("", *_AS_PORT)


def _is_built_in(link: Interface) -> bool:
    return link.name == f"{link.vlan_parent}.{link.vlan_id}"


def _command(kind: str, **values: object) -> str:
    return _TEMPLATES[kind].format(**values)


def _hooks(phase: str, commands: Iterator[str] | tuple[str, ...]) -> list[str]:
    return [f"{phase} {command}" for command in commands]


def _match(line: Line) -> tuple[str, tuple[str, ...]] | None:
    for kind, pattern in _PATTERNS.items() if line.is_hook else ():
        if found := pattern.fullmatch(line.value):
            return kind, found.groups()
    return None


def _kind(line: Line) -> str:
    return found[0] if (found := _match(line)) else ""


def _names(ports: list[str]) -> tuple[str, ...]:
    return tuple(sorted(set(ports) - {"none"}))


def _choice(value: str, names: tuple[str, ...]) -> str:
    return names[int(value)] if value.isdecimal() and int(value) < len(names) else value
