"""Finds the lines, in every stanza, that an edit has left without their interface, address or subnet. Pure."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping

from cluster.netconfig import references, topology
from cluster.netconfig.ifupdown import hooks, links
from cluster.netconfig.ifupdown.syntax import Block, Document, Line
from cluster.netconfig.kernel import FAMILIES
from cluster.netconfig.references import Reach
from cluster.network.host.model import Change, Layout, Route
from cluster.network.host.topology import has_addresses

Peers = Mapping[str, list[str]]
_TUNNEL_OPTIONS = ("local", "tunnel-local", "tunnel-dev", "tunnel-physdev", "vxlan-local-tunnelip", "vxlan-physdev")


def peers(document: Document) -> Peers:
    return {
        name: [
            str(peer)
            for each in stanzas
            for line in each.find("pointopoint")
            for peer in references.addresses_in(line.first)
        ]
        for name, stanzas in document.stanzas().items()
    }


def check(edited: Document, change: Change, old_peers: Peers) -> None:
    """Raises InvalidInput."""
    options = ((each.path, line.text) for each in edited.blocks() for line in each.find(*_TUNNEL_OPTIONS))
    references.check(change, options)
    new_peers = peers(edited)
    for stanza in edited.blocks():
        for line in (each for each in stanza.options if each.is_hook and not links.is_generated(each)):
            lost = (*_interfaces(stanza, line, change), _address(stanza, line, change, old_peers, new_peers))
            if subject := next(filter(None, lost), ""):
                raise references.refusal(stanza.path, line.text, subject)


def _interfaces(stanza: Block, line: Line, change: Change) -> Iterator[str]:
    for name in change.names:
        after, kinds = change.after.get(name), hooks.kinds(stanza, line, name)
        if after is None:
            yield name if kinds else ""
        elif before := change.before.get(after.addresses_from or name):
            if "routing" in kinds and has_addresses(before) and not has_addresses(after):
                yield name
            if (
                kinds
                and before.autostart > after.autostart
                and stanza.name != name
                and _starts(change, stanza.name) > _starts(change, name)
            ):
                yield name
            if name == stanza.name or kinds:
                yield from (port for port in set(before.ports) - set(after.ports) if _is_port_hook(stanza, line, port))
                for family in FAMILIES:
                    old, new = (topology.addressing(each, family).gateway for each in (before, after))
                    yield name if old != new and _sets_default_route(stanza, line, family) else ""


def _starts(change: Change, name: str) -> bool:
    started = {"lo", *(each.name for each in change.after.values() if each.autostart)}
    return name in started | topology.below(change.after, started)


def _is_port_hook(stanza: Block, line: Line, port: str) -> bool:
    naming = (each for each in hooks.commands(stanza, line) if re.search(references.word(port), each))
    return any(re.search("^(bridge|brctl|ifenslave) | master |_slave |/brport/|/brif/", each) for each in naming)


def _sets_default_route(stanza: Block, line: Line, family: str) -> bool:
    """In a way that the editor does not recognize."""
    return (line.key == "up" and hooks.effect(stanza, line) is None) and any(
        hooks.kind(each) == "routing"
        and {"default", "table", "metric"} & {*each.split()} == {"default"}
        and bool(re.search(":.*:| -6 |inet6", each)) == (family == "inet6")
        for each in hooks.commands(stanza, line)
    )


def _address(stanza: Block, line: Line, change: Change, old_peers: Peers, new_peers: Peers) -> str:
    text = " ".join(each for each in hooks.commands(stanza, line) if hooks.kind(each) != "neutral")
    if effect := hooks.effect(stanza, line):  # it needs nothing but its gateway
        if effect.kind == "address" or "onlink" in line.words:
            return ""
        text = effect.value.gateway if isinstance(effect.value, Route) else effect.value
    if not any(references.addresses_in(text)):
        return ""
    scopes = [{*change.before, *change.after}]
    for name in change.names:  # a route's gateway must be on the route's own device
        if name in change.after and "routing" in hooks.kinds(stanza, line, name):
            scopes.append({name, change.after[name].addresses_from})
    for names in scopes:
        before, after = _reach(change.before, old_peers, names), _reach(change.after, new_peers, names)
        if lost := references.lost_address(text, change, before, after):
            return lost
    return ""


def _reach(layout: Layout, found: Peers, names: Collection[str]) -> Reach:
    return Reach.of(
        (layout[name] for name in names if name in layout), (peer for name in names for peer in found.get(name, ()))
    )
