"""The filters as nft(8) reads them: two tables of our own, replaced in one transaction.

Nothing that a user wrote stands in it but numbers and checked names of interfaces.
"""

from __future__ import annotations

import ipaddress
import itertools
import re
from collections.abc import Iterable, Iterator, Mapping

from cluster.firewall.addresses import Ranges
from cluster.firewall.file import FirewallFile
from cluster.firewall.filters import Filters, Step
from cluster.firewall.matches import Match
from cluster.firewall.nics import Nic
from cluster.firewall.options import LOG_LEVELS, options_of
from cluster.firewall.protocols import ICMP, ICMP6
from cluster.guests.properties import parse_properties

TABLE, LOG_GROUP = "quire_firewall", 8006
VLAN_ZONE = 8006
NOTHING = "".join(f"table {family} {TABLE}\ndelete table {family} {TABLE}\n" for family in ("inet", "bridge"))
# Where bridges have no connection tracking, that of IP writes into these bits of a packet's mark.
_MARKS = {"known": 0x100000, "invalid": 0x200000}
_STATES = {"known": "ct state established,related", "invalid": "ct state invalid"}
_INTERFACE = re.compile(r"[A-Za-z0-9_.-]+")
_HOOKS = {"in": "input", "out": "output", "forward": "forward"}
_REFUSAL = (
    "meta pkttype { broadcast, multicast } drop", "meta l4proto tcp reject with tcp reset",
    "meta l4proto udp reject with icmpx port-unreachable", "reject with icmpx admin-prohibited",
)  # fmt: skip

Guests = Mapping[int, tuple[FirewallFile, tuple[Nic, ...]]]


def ruleset(filters: Filters, guests: Guests, *, bridges_track: bool, on_trial: bool = False) -> str:
    rate = {"rate": "1/second", "burst": "5"} | parse_properties(filters.options["log_ratelimit"], "enable")
    limit = "" if rate.get("enable") == "0" else f"limit rate {rate['rate']} burst {int(rate['burst']) or 1} packets "
    marks = {state: f"meta mark & {bit:#x} != 0" for state, bit in _MARKS.items()}
    node, bridge = _Table("inet", _STATES, limit), _Table("bridge", _STATES if bridges_track else marks, limit)
    node.chain("refuse", _REFUSAL)
    for way, hook in _HOOKS.items():
        steps = filters.of_node(way, on_trial=on_trial)
        if any(each.verdict != "ACCEPT" or each.log != "nolog" for each in steps if not each.match.state):
            bridged = _within_vnets(filters) if way == "forward" else ()
            node.chain(f"node_{way}", (*bridged, *node.rules(steps, 0, way, {})), f"{hook} priority 0")
    if _add_guests(bridge, filters, guests) and not bridges_track:
        lines = [f"meta mark set meta mark & {0xFFFFFFFF ^ sum(_MARKS.values()):#x}"]
        lines += [f"{_STATES[state]} meta mark set meta mark | {bit:#x}" for state, bit in _MARKS.items()]
        for hook in ("prerouting", "output"):
            node.chain(f"state_{hook}", lines, f"{hook} priority -149")
    _add_vlan_zone(node, bridge if bridges_track else None, guests)
    return NOTHING + node.text() + bridge.text()


def _within_vnets(filters: Filters) -> Iterator[str]:
    """The forward rules are for routed traffic, but br_netfilter also passes bridged frames through them."""
    if pairs := ", ".join(f'"{name}" . "{name}"' for name in filters.vnets):
        yield f"iifname . oifname {{ {pairs} }} accept"


def _add_vlan_zone(node: _Table, bridge: _Table | None, guests: Guests) -> None:
    """A tagged guest's packets cross two bridges. Tracked twice in one zone, the second pass would be misjudged: a
    reset that refuses a connection would be invalid."""
    filtered = (nics for file, nics in guests.values() if options_of(file, "guest")["enable"] == "1")
    names = {each.vlan_bridge for nics in filtered for each in nics if each.filtered}
    if quoted := ", ".join(f'"{name}"' for name in sorted(names) if _INTERFACE.fullmatch(name)):
        table, field = (bridge, "meta ibrname") if bridge else (node, "iifname")
        table.chain("vlan_zone", [f"{field} {{ {quoted} }} ct zone set {VLAN_ZONE}"], "prerouting priority -300")


def _add_guests(table: _Table, filters: Filters, guests: Guests) -> bool:
    """→ whether any is filtered."""
    targets: dict[str, list[str]] = {"in": [], "out": []}
    for guest_id, (file, nics) in guests.items():
        devices = {each.key: each.device for each in nics if each.filtered}
        for way in targets:
            if steps := filters.of_guest(file, nics, way):
                forged = _forged(table, filters, file, nics) if way == "out" else ()
                steps = [each for each in steps if each.match.iface in ("", *devices)]
                lines = [*forged, "meta protocol arp accept"]
                for is_common, run in itertools.groupby(steps, _is_common):
                    some = tuple(run)
                    lines += [table.jump(some, guest_id)] if is_common else table.rules(some, guest_id, way, devices)
                table.chain(f"guest_{guest_id}_{way}", lines)
                targets[way] += [f'"{device}" : goto guest_{guest_id}_{way}' for device in devices.values()]
    if targets["in"]:  # after br_netfilter, which has priority 0
        table.chain("from_guests", [f"iifname vmap {{ {', '.join(targets['out'])} }}"], "prerouting priority 10")
        table.chain("to_guests", [f"oifname vmap {{ {', '.join(targets['in'])} }}"], "postrouting priority 10")
    return bool(targets["in"])


def _is_common(step: Step) -> bool:
    return step.rule is None and step.log == "nolog" and not step.match.iface


def _forged(table: _Table, filters: Filters, file: FirewallFile, nics: Iterable[Nic]) -> Iterator[str]:
    yield from (f"meta protocol {tag} drop" for tag in ("0x8100", "0x88a8"))  # a second VLAN tag hides what is inside
    for nic in (each for each in nics if each.filtered):
        if nic.mac and options_of(file, "guest")["macfilter"] == "1":
            yield f'iifname "{nic.device}" ether saddr != {nic.mac} drop'
            yield f'iifname "{nic.device}" meta protocol arp arp saddr ether != {nic.mac} drop'
        if (own := filters.own_addresses(file, nic)) is not None:
            yield f'iifname "{nic.device}" meta protocol arp arp saddr ip != {table.value("ipv4_addr", own.four)} drop'


class _Table:
    """A list that stands in many rules is one set, and the same match is worded once."""

    def __init__(self, family: str, states: Mapping[str, str], limit: str) -> None:
        self._family, self._states, self._limit = family, states, limit
        self._sets: dict[tuple[str, Ranges], int] = {}
        self._worded: dict[Match, list[str]] = {}
        self._chains: list[str] = []
        self._common: dict[tuple[Step, ...], str] = {}

    def chain(self, name: str, lines: Iterable[str], hook: str = "") -> None:
        head = [f"type filter hook {hook}; policy accept;"] if hook else []
        self._chains.append(f"  chain {name} {{\n" + "".join(f"    {line}\n" for line in (*head, *lines)) + "  }\n")

    def jump(self, steps: tuple[Step, ...], guest_id: int) -> str:
        """To a chain that all guests with these steps share."""
        if steps not in self._common:
            self._common[steps] = f"common_{len(self._common)}"
            self.chain(self._common[steps], self.rules(steps, guest_id, "", {}))
        return f"jump {self._common[steps]}"

    def rules(self, steps: Iterable[Step], guest_id: int, way: str, devices: Mapping[str, str]) -> Iterator[str]:
        """Not every kernel can answer for a guest, so there REJECT drops."""
        side = "oifname" if way == ("in" if guest_id else "out") else "iifname"
        for step in steps:
            match, verdict = step.match, {"REJECT": "drop" if guest_id else "goto refuse"}.get(step.verdict)
            iface = f'{side} "{devices.get(match.iface, match.iface)}" ' if match.iface else ""
            if (worded := self._worded.get(match)) is None:
                worded = self._worded[match] = [*self._conditions(match)]
            for condition in worded:
                if step.log != "nolog":
                    prefix = f"{guest_id} {LOG_LEVELS.index(step.log)} {way.upper()} {step.verdict}"
                    yield f'{iface}{condition}{self._limit}log prefix "{prefix}" group {LOG_GROUP}'
                yield f"{iface}{condition}{verdict or step.verdict.lower()}"

    def value(self, type_: str, ranges: Ranges) -> str:
        if len(ranges) == 1:
            return _span(type_, *ranges[0])
        return f"@set_{self._sets.setdefault((type_, ranges), len(self._sets))}"

    def text(self) -> str:
        sets = (
            f"  set set_{number} {{ type {type_}; flags interval;"
            f" elements = {{ {', '.join(_span(type_, *each) for each in ranges)} }} }}\n"
            for (type_, ranges), number in self._sets.items()
        )
        return f"table {self._family} {TABLE} {{\n{''.join((*sets, *self._chains))}}}\n"

    def _conditions(self, match: Match) -> Iterator[str]:
        if match.not_to_port:
            yield f"{self._states[match.state]} meta l4proto != 6 "
            yield f"{self._states[match.state]} tcp dport != {match.not_to_port} "
        elif match.state:
            yield f"{self._states[match.state]} "
        elif (match.source, match.dest, match.not_from) == (None, None, None) and match.proto not in (ICMP, ICMP6):
            yield self._service(match)
        else:
            yield from (self._addresses(match, version) + self._service(match) for version in match.versions())

    def _addresses(self, match: Match, version: int) -> str:
        ip, type_ = "ip" if version == 4 else "ip6", f"ipv{version}_addr"
        sides = (("saddr", match.source), ("daddr", match.dest), ("saddr !=", match.not_from))
        words = (f"{ip} {side} {self.value(type_, each.of(version))} " for side, each in sides if each is not None)
        return (f"meta protocol {ip} " if self._family == "bridge" else f"meta nfproto ipv{version} ") + "".join(words)

    def _service(self, match: Match) -> str:
        if match.proto is None:
            return ""
        icmp = {ICMP: "icmp", ICMP6: "icmpv6"}.get(match.proto)
        fields = [(f"{icmp} {name}", f"{icmp}_{name}") for name in ("type", "code")]
        fields = fields if icmp else [("th dport", "inet_service"), ("th sport", "inet_service")]
        said = zip(fields, (match.dports, match.sports), strict=True)
        words = (f"{field} {self.value(type_, ranges)} " for (field, type_), ranges in said if ranges)
        return f"meta l4proto {match.proto} " + "".join(words)


def _span(type_: str, first: int, last: int) -> str:
    word = {"ipv4_addr": ipaddress.IPv4Address, "ipv6_addr": ipaddress.IPv6Address}.get(type_, int)
    return str(word(first)) if first == last else f"{word(first)}-{word(last)}"
