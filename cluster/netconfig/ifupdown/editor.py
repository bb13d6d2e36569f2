"""Applies a change to ifupdown's files. Pure.

Each step compares one setting with the lines that hold it, and edits them only if they differ. No stanza is rendered
from the model, so every other line keeps its bytes and its place.
"""

from __future__ import annotations

import re

from msgspec.structs import replace

from cluster.errors import InvalidInput
from cluster.message import Message
from cluster.netconfig import references, topology
from cluster.netconfig.ifupdown import config, dependents, handover, link_edits, links, mtus
from cluster.netconfig.ifupdown.address_edits import FamilyEditor
from cluster.netconfig.ifupdown.syntax import COMMENT, Document
from cluster.netconfig.kernel import FAMILIES
from cluster.network.host.model import Change, Interface, Layout


def edit(document: Document, change: Change) -> None:
    """Raises InvalidInput."""
    old, peers, handovers = document.stanzas(), dependents.peers(document), topology.handovers(change)
    redefined = _redefined(document, change)
    ports = {port for name in redefined for layout in (change.before, change.after) for port in _ports(layout, name)}
    names = {*change.names, *redefined, *ports} | (topology.below(change.after, redefined) - old.keys())
    for name in sorted(names & old.keys()):
        if problem := config.problem(document, name):
            raise InvalidInput(problem)
    kept = [
        _writable(document, change.after[name])
        for name in topology.bottom_up(change.after, names & change.after.keys())
    ]
    for source, heir in handovers.items():
        handover.hand_over(document, source, heir, is_deleted=source not in change.after)
    for after in kept:
        if all(each.is_alias for each in document.named(after.name)):
            document.add(f"iface {after.name} inet manual", before=next(iter(document.named(after.name)), None))
        _write_autostart(document, change, after)
    for name in names - change.after.keys():
        for stanza in document.named(name):
            stanza.options = []
            document.remove(stanza)
    for after in kept:
        for family in FAMILIES:
            FamilyEditor(document, after.name, family).write(topology.addressing(after, family))
        if document.native:
            _check_methods(document, change.before.get(after.addresses_from or after.name), after)
        if after.name in redefined:
            link_edits.write(document, after, change.after)
        _write_mac(document, change.before.get(after.name) if after.name in old else None, after)
        if after.name in topology.reconfigured(change) or after.mtu != mtus.read(document).get(after.name, 0):
            mtus.write(document, after.name, after.mtu)
        _write_comments(document, after)
    for name in ports & change.after.keys():
        link_edits.write_port(document, name, change.after.get(topology.master(change.after, name)))
    if not document.native and any(each.forwarding and each.ipv6.addresses for each in change.after.values()):
        _keep_router_advertisements(document)
    dependents.check(document, change, peers)
    _verify(document, kept, change.after)


def _redefined(document: Document, change: Change) -> set[str]:
    """The bridges, bonds and VLANs whose definition must be written, including those that only the kernel knew."""
    names, old = set(), document.stanzas()
    for name in change.names:
        before, after = change.before.get(name), change.after.get(name)
        if before is None or after is None or name not in old or links.shape(before) != links.shape(after):
            names.add(name)
        if before is not None and after is not None and before.vlan_aware != after.vlan_aware:
            names |= {each.name for each in change.after.values() if each.vlan_parent == name}
    names |= topology.below(change.after, names) - old.keys()
    layouts = change.before | change.after
    names = {name for name in names if name in layouts and layouts[name].type in ("bridge", "bond", "vlan")}
    if document.native:  # ifupdown2 orders interfaces by their options, so a stack must not mix options and hooks
        stack = _stack(change.after, names)
        names |= {name for name in stack & old.keys() if links.is_created_by_hooks(old[name])}
    for name in names & old.keys() & change.after.keys():
        if links.read(document, name).type == "unknown":
            raise InvalidInput(
                Message("{name} is created by a hook or script that Quire cannot change. Edit it there.", name=name)
            )
    return names


def _stack(layout: Layout, names: set[str]) -> set[str]:
    """These interfaces, and all that are connected to them as ports or VLANs."""
    groups = ({name, *topology.lowers(each)} for name, each in layout.items())
    found = names.union(*(each for each in groups if each & names))
    return found if found == names else _stack(layout, found)


def _keep_router_advertisements(document: Document) -> None:
    """A host that forwards needs `accept_ra` 2. ifup overwrites that sysctl, for the method `dhcp` with 1."""
    for stanza in (each for each in document.blocks() if each.name and each.family == "inet6"):
        lines = stanza.find("accept-ra")
        for line in (each for each in lines if each.first == "1"):
            line.set_word(1, "2")
        if stanza.method == "dhcp" and not lines:
            stanza.add("accept_ra 2")


def _writable(document: Document, after: Interface) -> Interface:
    """Under ifupdown2, the kernel's autoconfiguration continues without a stanza."""
    has_stanza = any(each.method == "auto" for each in document.named(after.addresses_from or after.name))
    if document.native and after.ipv6.method == "auto" and after.ipv6.leased and not has_stanza:
        return replace(after, ipv6=replace(after.ipv6, method="manual"))
    return after


def _ports(layout: Layout, name: str) -> tuple[str, ...]:
    return layout[name].ports if name in layout else ()


def _write_autostart(document: Document, change: Change, after: Interface) -> None:
    name, source = after.name, change.before.get(after.addresses_from)
    if after.autostart or (source is not None and source.autostart):
        document.start(name, after.addresses_from)
    elif document.starts(name):
        document.relist(name, "")
        aliases = [each for each in document.active(name) if each.is_alias and not document.native]
        if document.starts(name):  # through a pattern
            raise _unwritable(document, name)
        if aliases and after.type != "eth":
            raise references.refusal(aliases[0].path, f"auto {aliases[0].label}", name)


def _check_methods(document: Document, before: Interface | None, after: Interface) -> None:
    """ifupdown2 applies the method of an interface's first stanza to all of them, and has no method `auto`."""
    if before is not None and (before.ipv4, before.ipv6) == (after.ipv4, after.ipv6):
        return
    stanzas = document.active(after.name)
    methods = {each.method for each in stanzas} | {"static" for each in stanzas if each.find("address")}
    if before is not None and before.ipv6 == after.ipv6 and stanzas[0].method != "auto":
        methods.discard("auto")  # ifupdown2 reports an error for that stanza, and applies the others
    if "auto" in methods or ("dhcp" in methods and len(methods) > 1):
        raise InvalidInput(
            Message(
                "ifupdown2 cannot start {name} with the methods {methods}. Use only static addresses, or only DHCP.",
                name=after.name,
                methods=", ".join(sorted(methods)),
            )
        )


def _write_mac(document: Document, before: Interface | None, after: Interface) -> None:
    """Without a fixed address, a bridge or bond would get another one together with other ports."""
    is_same = before is not None and (before.mac, {*before.ports}) == (after.mac, {*after.ports})
    if after.type not in ("bridge", "bond") or not after.mac or is_same:
        return
    stanzas = document.active(after.name)
    lines = [line for each in stanzas for line in each.find("hwaddress", "bridge-hw")]
    for line in (each for each in lines if after.mac not in each.value.lower()):
        line.set_word(2 if line.first == "ether" else 1, after.mac)
    if not lines:
        stanzas[0].add(f"hwaddress {after.mac}")


def _write_comments(document: Document, after: Interface) -> None:
    stanzas = document.active(after.name)
    if config.comments(stanzas) != after.comments:
        for stanza in stanzas:
            stanza.remove(*stanza.find("#"))
        for line in reversed(after.comments.splitlines()):
            stanzas[0].add(f"{COMMENT} {_escaped(line)}".rstrip(), after=stanzas[0].head)


def _escaped(comment: str) -> str:
    """ifupdown2 may evaluate the file as a Mako template, comments included."""
    special = r"%(?=[0-9a-fA-F]{2})|\$(?=\{)|<(?=/?%)|\\$|[\x00-\x08\x0e-\x1f]"
    return re.sub(special, lambda found: f"%{ord(found[0]):02X}", comment)


def _verify(document: Document, wanted: list[Interface], layout: Layout) -> None:
    """The test of a change covers only the running system, so the edited files are read back."""

    def settings(each: Interface) -> object:
        families = [(one.method, {*one.addresses}, one.gateway, {*one.routes}) for one in (each.ipv4, each.ipv6)]
        return families, each.mtu, {*each.ports}, each.vlan_aware, each.vlan_parent, each.vlan_id

    found = config.read(document, layout)
    for each in wanted:
        if settings(found[each.name]) != settings(each):
            raise _unwritable(document, each.name)
    for path in (each for each in document.changed() if each.is_relative_to("/run")):
        raise InvalidInput(
            config.generated_at_boot(next(each.name for each in document.files[path] if each.name), path)
        )


def _unwritable(document: Document, name: str) -> InvalidInput:
    path = document.named(name)[0].path
    return InvalidInput(
        Message(
            "Quire cannot make this change to the lines of {name} in {path}. Edit that file instead.",
            name=name,
            path=path,
        )
    )
