"""Reads the interfaces that ifupdown's files configure, and writes a change into them. Pure."""

from __future__ import annotations

import fnmatch
import re
from dataclasses import dataclass, field
from urllib.parse import unquote

from msgspec.structs import replace

from cluster.errors import InvalidInput
from cluster.message import Message
from cluster.netconfig import topology
from cluster.netconfig.ifupdown import addresses, links
from cluster.netconfig.ifupdown.addresses import Family
from cluster.netconfig.ifupdown.syntax import AUTOSTART, COMMENT, Block, Document, Line
from cluster.netconfig.kernel import FAMILIES
from cluster.network.host.model import Change, Interface, Layout

_MTU_HOOK = re.compile(r"(?:/\S*/)?ip link set (?:dev )?(\S+) mtu ([0-9]{1,5})")
_UNSUPPORTED = re.compile(r"(wpa|wireless|ovs|vxlan)-.*|vrf")


@dataclass
class Entry:
    """All stanzas of one interface. `link` has the options that stay when another interface takes its addresses."""

    families: dict[str, Family] = field(default_factory=lambda: {family: Family() for family in FAMILIES})
    link: list[Line] = field(default_factory=list)
    problem: str = ""  # why it cannot be changed


def entries(document: Document) -> dict[str, Entry]:
    return {name: _entry(document, name, stanzas) for name, stanzas in document.stanzas().items() if name != "lo"}


def read(document: Document, kernel: Layout) -> dict[str, Interface]:
    found, configured = entries(document), {}
    for name, entry in found.items():
        link = _link(found, name)
        if link.type == "unknown" and name in kernel:  # a NIC, or created by a hook
            link = kernel[name]
        elif link.type == "unknown":
            link = replace(link, type="eth")
        elif name in kernel and {*link.ports} & {"all", "regex", "glob"}:
            link = replace(link, ports=kernel[name].ports)
        mtus = [mtu for line in entry.link if (mtu := _mtu(name, line))]
        comments = [line.text.strip().removeprefix(COMMENT).removeprefix(" ") for line in entry.link if line.key == "#"]
        configured[name] = replace(
            link,
            ipv4=entry.families["inet"].addressing,
            ipv6=entry.families["inet6"].addressing,
            mtu=mtus[-1] if mtus else 0,
            autostart=document.starts(name),
            comments=unquote("\n".join(comments).encode(errors="replace")),
            read_only=entry.problem or link.read_only,
        )
    return configured


def edit(document: Document, change: Change, *, native: bool) -> dict[str, Entry]:
    """Write the change into the document, and return its new entries. Raises InvalidInput."""
    old, hotplug = entries(document), document.listed("allow-hotplug")
    redefined = _redefined(change, old)
    ports = {port for name in redefined for layout in (change.before, change.after) for port in _ports(layout, name)}
    names = {*change.names, *redefined, *ports} | (topology.below(change.after, redefined) - old.keys())
    for name in names & old.keys():
        if old[name].problem:
            raise InvalidInput(old[name].problem)
    for name in names - change.after.keys():
        document.unlist(name)
        document.replace(name, [])
    for name in topology.bottom_up(change.after, names & change.after.keys()):
        after, lines = change.after[name], old.get(name, Entry()).link
        if name in redefined:
            lines = _with_mac(after, links.redefined(after, change.after, lines, native=native))
        elif after.mac != change.before.get(name, after).mac:
            lines = _with_mac(after, lines)
        if name in ports:
            master = change.after.get(topology.master(change.after, name))
            lines = links.as_port(lines, master, hotplug=name in hotplug, native=native)
        source = change.before.get(after.addresses_from)
        starts = after.autostart or (source is not None and source.autostart)
        document.unlist(name, aliases_only=starts)
        head = [Line(f"auto {name}\n")] if starts and not document.starts(name) else []
        document.replace(name, head + _stanzas(after, _families(change, old, name), lines, native))
    return entries(document)


def _entry(document: Document, name: str, stanzas: list[Block]) -> Entry:
    path = stanzas[0].path
    try:
        entry = Entry(*addresses.parse(name, stanzas))
    except ValueError as error:
        return Entry(
            problem=Message("{name} has an invalid address in {path}: {error}", name=name, path=path, error=error)
        )
    features = [each.family for each in stanzas if each.family not in FAMILIES]
    features += [each.method for each in stanzas if each.method not in addresses.METHODS]
    features += ["inherits" for each in stanzas if "inherits" in each.head.words[2:]]
    features += ["inherits" for each in document.blocks() if each.name and each.head.words[-2:] == ["inherits", name]]
    features += ["mapping" for each in document.listed("mapping") if fnmatch.fnmatch(name, each)]
    features += [each for each in document.listed(*AUTOSTART) if "=" in each and name in each.split("=")]
    features += [line.words[0] for line in entry.link if _UNSUPPORTED.fullmatch(line.key)]
    patterns = {"all", "regex", "glob"}
    features += [line.value for line in entry.link if line.key == "bridge-ports" and patterns & {*line.words}]
    if features:
        entry.problem = Message(
            "{name} uses `{feature}` in {path}, which Quire cannot change. Edit that file instead.",
            name=name,
            feature=features[0],
            path=path,
        )
    for path in (each.path for each in stanzas if each.path.is_relative_to("/run")):
        entry.problem = Message(
            "{name} is configured in {path}, which is generated at boot. Move its stanza to /etc/network/interfaces.",
            name=name,
            path=path,
        )
    return entry


def _link(found: dict[str, Entry], name: str) -> Interface:
    members = [each for each in found for line in found[each].link if (line.key, line.value) == ("bond-master", name)]
    lines = found[name].link
    link = links.read(name, lines, members)
    macs = [line.words[-1].lower() for line in lines if line.key == "hwaddress" and line.words[-1].count(":") == 5]
    return replace(link, mac=macs[-1]) if macs and link.type != "unknown" else link


def _redefined(change: Change, old: dict[str, Entry]) -> set[str]:
    """The bridges, bonds and VLANs whose definition must be written, including those that only the kernel knew."""
    names = set()
    for name in change.names:
        before, after = change.before.get(name), change.after.get(name)
        if before is None or after is None or name not in old or links.shape(before) != links.shape(after):
            names.add(name)
        if before is not None and after is not None and before.vlan_aware != after.vlan_aware:
            names |= {each.name for each in change.after.values() if each.vlan_parent == name}
    names |= topology.below(change.after, names) - old.keys()
    layouts = change.before | change.after
    names = {name for name in names if name in layouts and layouts[name].type in ("bridge", "bond", "vlan")}
    for name in names & old.keys() & change.after.keys():
        if _link(old, name).type == "unknown":
            raise InvalidInput(
                Message("{name} is created by a hook or script that Quire cannot change. Edit it there.", name=name)
            )
    return names


def _ports(layout: Layout, name: str) -> tuple[str, ...]:
    return layout[name].ports if name in layout else ()


def _families(change: Change, old: dict[str, Entry], name: str) -> dict[str, Family]:
    """The old options of each family that this interface has after the change."""
    after, own = change.after[name], old.get(name, Entry())
    if topology.successor(change, name) != name:
        for hook in (line for line in own.link if line.is_hook and not links.is_generated(line)):
            addresses.check_stays_valid(hook, name)
        own = Entry()
    families = dict(own.families)
    for family in FAMILIES:
        if (source := old.get(after.addresses_from)) is not None:
            taken = addresses.moved(source.families[family], after.addresses_from, name)
            families[family] = Family(
                taken.method,
                own.families[family].addresses | taken.addresses,
                taken.gateway,
                own.families[family].routes | taken.routes,
                own.families[family].options + taken.options,
            )
        addresses.check_hooks(after.addresses_from or name, families[family], topology.addressing(after, family))
    return families


def _stanzas(after: Interface, families: dict[str, Family], link: list[Line], native: bool) -> list[Line]:
    name = after.name
    stanzas = [
        stanza
        for family in FAMILIES
        for stanza in addresses.render(name, family, topology.addressing(after, family), families[family])
    ]
    link = [line for line in link if line.key != "#" and not _mtu(name, line)]
    if after.mtu and after.ipv4.method == "dhcp" and not native:  # this method ignores the option
        link.append(Line.option(f"pre-up ip link set dev $IFACE mtu {after.mtu}"))
    elif after.mtu:
        link.insert(0, Line.option(f"mtu {after.mtu}"))
    comments = [Line.option(f"{COMMENT} {_escaped(line)}".rstrip()) for line in after.comments.splitlines()]
    head, *options = stanzas[0]
    settings, hooks = [line for line in options if not line.is_hook], [line for line in options if line.is_hook]
    stanzas[0] = [head, *comments, *settings, *link, *hooks]
    return [line for stanza in stanzas for line in (Line("\n"), *stanza)][1:]


def _with_mac(after: Interface, lines: list[Line]) -> list[Line]:
    if not after.mac or after.type not in ("bridge", "bond"):
        return lines
    return [
        Line.option(f"hwaddress {after.mac}"),
        *(line for line in lines if line.key not in ("hwaddress", "bridge-hw")),
    ]


def _mtu(name: str, line: Line) -> int:
    if line.key == "mtu" and line.value.partition(" ")[0].isdecimal():
        return int(line.value.partition(" ")[0])
    found = _MTU_HOOK.fullmatch(line.value) if line.key in ("pre-up", "up") else None
    return int(found[2]) if found and found[1] in (name, "$IFACE") else 0


def _escaped(comment: str) -> str:
    """ifupdown2 may evaluate the file as a Mako template, comments included."""
    special = r"%(?=[0-9a-fA-F]{2})|\$(?=\{)|<(?=/?%)|\\$|[\x00-\x08\x0e-\x1f]"
    return re.sub(special, lambda found: f"%{ord(found[0]):02X}", comment)
