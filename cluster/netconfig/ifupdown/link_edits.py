"""Edits the lines that create bridges, bonds and VLANs. Pure.

ifupdown's own options for them need bridge-utils, ifenslave and vlan. Quire edits those where it finds them, but
creates interfaces with ip(8) hooks. They never delete a bridge, so restarting the network keeps the guests attached.
ifupdown2 gets native options.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator

from cluster.netconfig import topology
from cluster.netconfig.direct.commands import bond_parameters, vlan_numbers, vlan_ranges
from cluster.netconfig.ifupdown import links
from cluster.netconfig.ifupdown.links import command
from cluster.netconfig.ifupdown.syntax import Block, Document, Line
from cluster.network.host.model import Interface, Layout

GUEST_PORTS = "^(tap|veth|vnet|qvp)"  # `ifreload` detaches the ports that are neither listed nor condoned
_HOOKS = {
    "bridge": ("bridge", "port", "filtering", "vlans"),
    "bond": ("bond", "member", "primary"),
    "vlan": ("vlan", "own_vlan"),
}
_PORT_HOOKS = ("no_routers", "late_port", "late_vlans", "late_member", "late_primary")
_MEMBERS = ("bond-slaves", "slaves")


def write(document: Document, link: Interface, layout: Layout) -> None:
    stanzas, old = document.active(link.name), links.read(document, link.name)
    defining = [*stanzas, *links.member_stanzas(document, link.name)]
    parameters = _new_bond_parameters(link, links.bond_parameters(stanzas)) if link.type == "bond" else {}
    own = [
        line
        for line, kind, values in links.generated(stanzas)
        if kind in _HOOKS.get(old.type, ()) or (kind in ("start", "start_nic") and values[0] in topology.lowers(old))
    ]
    has_options = old.type == link.type and not links.is_created_by_hooks(stanzas)
    if link.type == "vlan" and links.shape(old) != links.shape(link):  # the package vlan takes the ID from the name
        has_options = False
    if old.type != link.type or (link.type == "vlan" and not document.native and not has_options):
        for stanza in defining:
            prefixes = ("bond-", "slaves") if old.type == "bond" else (f"{old.type}-",)
            stanza.remove(*(line for line in stanza.options if line.key.startswith(prefixes)))
    wanted = [] if document.native else list(_hooks(link, layout, parameters, has_options))
    _write_hooks(stanzas, own, wanted)
    if document.native or has_options:
        _write_options(document, link, parameters)


def write_port(document: Document, name: str, master: Interface | None) -> None:
    """For an interface whose bridge or bond has been redefined."""
    stanzas = document.active(name)
    for stanza in stanzas:
        if any(master is None or line.first != master.name for line in stanza.find("bond-master")):
            stanza.remove(*(line for line in stanza.options if line.key.startswith("bond-")))
    wanted = []
    if master is not None and not document.native and not _find(stanzas, "bond-master"):
        if master.type == "bridge":  # a port that is up before its bridge would learn IPv6 routes that it cannot use
            wanted.append(f"pre-up {command('no_routers')}")
        if document.starts(name, ("allow-hotplug",)):
            wanted += [f"post-up {each}" for each in _joining_late(name, master)]
    _write_hooks(stanzas, [line for line, kind, _ in links.generated(stanzas) if kind in _PORT_HOOKS], wanted)


def _write_hooks(stanzas: list[Block], own: list[Line], wanted: list[str]) -> None:
    present = {" ".join(line.words): line for line in own}
    home = next((each for each in stanzas if each.find("bridge-ports") or {*own} & {*each.options}), stanzas[0])
    previous = None
    if first := next((line for line in home.options if line in own), None):
        previous = [home.head, *home.options][home.options.index(first)]
    for text in wanted:
        if text not in present:
            previous = home.add(text, after=previous)
        elif present[text] in home.options:
            previous = present[text]
    for stanza in stanzas:
        stanza.remove(*(line for line in own if " ".join(line.words) not in wanted))


def _write_options(document: Document, link: Interface, parameters: dict[str, str]) -> None:
    stanzas, old = document.active(link.name), links.read(document, link.name)
    if link.type == "bridge":
        _write_list(stanzas, ("bridge-ports",), link.ports, link.ports)
        if document.native and not _find(stanzas, "bridge-ports-condone-regex"):
            _set(stanzas, "bridge-ports-condone-regex", GUEST_PORTS)
        if document.native and link.addresses_from and link.ipv6.leased and not _find(stanzas, "ip6-forward"):
            _set(stanzas, "ip6-forward", "off")  # ifupdown2 makes a bridge a router, which ignores advertisements
        if old.vlan_aware != link.vlan_aware:
            _set(stanzas, "bridge-vlan-aware", "yes" if link.vlan_aware else "")
        if old.vlan_ids != link.vlan_ids:
            _set(stanzas, "bridge-vids", _ranges(link))
    elif link.type == "bond":
        members = [each for each in links.member_stanzas(document, link.name) if each.name in link.ports]
        listed = (port for port in link.ports if document.native or port not in old.ports)
        _write_list(stanzas, _MEMBERS, link.ports, listed)
        held = links.bond_parameters(stanzas)
        for key in (each for each in parameters | held if held.get(each) != parameters.get(each)):
            _set([*stanzas, *members], f"bond-{key.replace('_', '-')}", parameters.get(key, ""))
        if old.bond_primary != link.bond_primary:
            _set([*stanzas, *members], "bond-primary", link.bond_primary)
    elif links.shape(old) != links.shape(link):
        _set(stanzas, "vlan-raw-device", link.vlan_parent)
        _set(stanzas, "vlan-id", str(link.vlan_id))


def _find(stanzas: list[Block], *keys: str) -> list[tuple[Block, Line]]:
    return [(stanza, line) for stanza in stanzas for line in stanza.find(*keys)]


def _set(stanzas: list[Block], key: str, value: str) -> None:
    """An empty value removes the option."""
    home = next((each for each in stanzas if each.find("bridge-ports", *_MEMBERS)), stanzas[0])
    for stanza, line in _find(stanzas, key):
        if value and line is stanza.find(key)[0]:
            line.set_value(value)
        else:
            stanza.remove(line)
    if value and not home.find(key):
        home.add(f"{key} {value}")


def _write_list(stanzas: list[Block], keys: tuple[str, ...], allowed: Collection[str], needed: Iterable[str]) -> None:
    """The list may be spread over several lines."""
    lines = _find(stanzas, *keys) or [(stanzas[0], stanzas[0].add(f"{keys[0]} none"))]
    missing = [name for name in needed if not any(name in line.names for _, line in lines)]
    for stanza, line in lines:
        names = [name for name in line.names if name in allowed] + (missing if line is lines[-1][1] else [])
        if not names and len(_find(stanzas, *keys)) > 1:
            stanza.remove(line)
        elif (names or ["none"]) != line.names:
            line.set_value(" ".join(names) or "none")


def _hooks(link: Interface, layout: Layout, parameters: dict[str, str], has_options: bool) -> Iterator[str]:
    """Starting the lower interfaces makes the order of the stanzas irrelevant. ifup starts that of eth0.20 itself."""
    if not _is_built_in(link) and (link.type == "bridge" or not has_options):
        for lower in topology.lowers(link):
            # ifup would record a missing NIC as configured, and then ignore it when it appears.
            is_nic = lower not in layout or layout[lower].type == "eth"
            yield f"pre-up {command('start_nic' if is_nic else 'start', lower=lower)}"
    if not has_options:
        yield from (f"pre-up {each}" for each in _creating(link, parameters))
    if link.vlan_parent in layout and layout[link.vlan_parent].vlan_aware:
        yield f"pre-up {command('own_vlan', parent=link.vlan_parent, id=link.vlan_id)}"
    if link.vlan_aware:
        phase = "post-up" if has_options else "pre-up"
        yield f"{phase} {command('filtering')}"
        if ranges := _ranges(link):
            yield from (f"{phase} {command('vlans', ranges=ranges, port=port)}" for port in link.ports)


def _creating(link: Interface, parameters: dict[str, str]) -> Iterator[str]:
    """A missing port does not keep the interface down."""
    if link.type == "bridge":
        yield command("bridge")
        yield from (command("port", port=port) for port in link.ports)
    elif link.type == "bond":
        yield command("bond", parameters=" ".join(f"{key} {value}" for key, value in parameters.items()))
        yield from (command("member", port=port) for port in link.ports)
        if link.bond_primary:
            yield command("primary", port=link.bond_primary)
    elif not _is_built_in(link):
        yield command("vlan", parent=link.vlan_parent, id=link.vlan_id)


def _joining_late(name: str, master: Interface) -> Iterator[str]:
    """For a NIC that appears after its bridge or bond has come up."""
    yield command("late_port" if master.type == "bridge" else "late_member", master=master.name)
    if ranges := _ranges(master):
        yield command("late_vlans", ranges=ranges)
    if master.bond_primary == name:
        yield command("late_primary", master=master.name)


def _new_bond_parameters(bond: Interface, old: dict[str, str]) -> dict[str, str]:
    """Other parameters, like `updelay`, are kept unless the kernel refuses them in the new mode."""
    new = bond_parameters(bond)
    if old.get("mode", "balance-rr") != new["mode"] or not old:
        return new | {key: old[key] for key in ("updelay", "downdelay") if key in old}
    chosen = {key: new[key] for key in ("mode", "xmit_hash_policy") if key in new}
    stale = {"mode", "xmit_hash_policy"} | (set() if old.get("active_slave") in bond.ports else {"active_slave"})
    return chosen | {key: value for key, value in old.items() if key not in stale}


def _ranges(bridge: Interface) -> str:
    return " ".join(vlan_ranges(vlan_numbers(bridge.vlan_ids)))


def _is_built_in(link: Interface) -> bool:
    return link.name == f"{link.vlan_parent}.{link.vlan_id}"
