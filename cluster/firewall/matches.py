"""Validates a rule, and translates it into the packets that it matches."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from typing import NamedTuple, TypeVar

from cluster.errors import InvalidInput, wrong_field
from cluster.firewall.addresses import Addresses, Names, Ranges, merged
from cluster.firewall.file import OPTIONS, Row, Section
from cluster.firewall.options import ACTIONS, LOG_LEVELS
from cluster.firewall.protocols import ICMP, ICMP6, MACROS, MESSAGES, PROTOCOLS, WITH_PORTS
from cluster.message import Message

T = TypeVar("T")
_INTERFACE = r"[A-Za-z0-9][A-Za-z0-9_.-]{0,14}"
_MACROS = {name.lower(): text for name, text in MACROS.items()}


class Match(NamedTuple):
    """An empty field matches everything. For ICMP, `dports` are types and `sports` are codes. `state` is `known` (an
    accepted connection) or `invalid`. `not_from` excludes the sender's own addresses."""

    proto: int | None = None
    dports: Ranges = ()
    sports: Ranges = ()
    source: Addresses | None = None
    dest: Addresses | None = None
    iface: str = ""
    state: str = ""
    not_from: Addresses | None = None
    not_to_port: int = 0

    def versions(self) -> list[int]:
        """The IP versions that can match."""
        sides = [each for each in (self.source, self.dest) if each is not None]
        possible = {ICMP: [4], ICMP6: [6]}.get(self.proto or 0, [4, 6])
        return [version for version in possible if all(each.of(version) for each in sides)]


class Context(NamedTuple):
    """`level` is cluster, node, guest or group. `services` maps port names to numbers."""

    level: str
    names: Names
    groups: Mapping[str, Section]
    services: Mapping[str, int]


def matches(rule: Row, context: Context) -> list[Match]:
    """Empty for a rule that refers to a security group. Raises InvalidInput with the invalid field."""
    _check(rule, context)
    if rule["type"] == "group":
        return []
    source, dest = (_read(key, context.names.resolve, rule[key]) if key in rule else None for key in ("source", "dest"))
    if source and dest and any(source) and any(dest) and not Match(source=source, dest=dest).versions():
        raise wrong_field("dest", Message("uses a different IP version than the source"))
    parts = (_service(each, context.services) for each in _expanded(rule))
    return [Match(*each, source, dest, rule.get("iface", "")) for each in parts]


def faults(rule: Row, context: Context) -> Row:
    try:
        matches(rule, context)
    except InvalidInput as error:
        return dict(error.fields)
    return {}


def ip_version(rule: Row, names: Names) -> int | None:
    """The one IP version that the rule's protocol, addresses or aliases allow. An IP set can hold both."""

    def addresses(key: str) -> Addresses | None:
        try:
            return names.resolve(rule[key]) if key in rule and not rule[key].startswith("+") else None
        except ValueError:
            return None

    source, dest = addresses("source"), addresses("dest")
    versions = Match(PROTOCOLS.get(rule.get("proto", "").lower()), source=source, dest=dest).versions()
    return versions[0] if len(versions) == 1 else None


def service(proto: str, dport: str = "", sport: str = "", services: Mapping[str, int] | None = None) -> Match:
    """Raises InvalidInput."""
    given = {"proto": proto, "dport": dport, "sport": sport}
    return Match(*_service({key: text for key, text in given.items() if text}, services or {}))


def _check(rule: Row, context: Context) -> None:
    type_, level = rule["type"], context.level
    if type_ not in ("in", "out", "forward", "group") or (type_, level) in (("forward", "guest"), ("group", "group")):
        raise wrong_field("type", Message("is not allowed here"))
    if "iface" in rule:
        if level == "group" or type_ == "forward":
            raise wrong_field("iface", Message("cannot be set here"))
        pattern, example = (r"net[0-9]{1,2}", "net0") if level == "guest" else (_INTERFACE, "vmbr0")
        if not re.fullmatch(pattern, rule["iface"]):
            raise wrong_field("iface", Message("must be an interface name, like {example}", example=example))
    if rule.get("log", "nolog").lower() not in LOG_LEVELS:
        raise wrong_field("log", "must be a log level, like info")
    if type_ == "group":
        if rule["action"].lower() not in context.groups:
            raise wrong_field("action", Message("no such security group '{name}'", name=rule["action"]))
        if more := sorted(rule.keys() & {"macro", *OPTIONS.values()} - {"iface", "log"}):
            raise wrong_field(more[0], Message("cannot be set here"))
    elif rule["action"] not in ACTIONS or (type_, rule["action"]) == ("forward", "REJECT"):
        raise wrong_field("action", Message("is not allowed here"))


def _expanded(rule: Row) -> Iterator[Row]:
    if "macro" not in rule:
        yield rule
        return
    if rule["macro"].lower() not in _MACROS:
        raise wrong_field("macro", Message("there is no macro {macro}", macro=rule["macro"]))
    for protocols, *ports in map(str.split, _MACROS[rule["macro"].lower()].split(";")):
        for proto in protocols.split("+"):
            own = dict(zip(("proto", "dport", "sport"), (proto, *ports), strict=False))
            if clash := [key for key in own if rule.get(key, own[key]).lower() != own[key]]:
                raise wrong_field(clash[0], Message("is set by the macro"))
            yield rule | own


def _service(rule: Row, services: Mapping[str, int]) -> tuple[int | None, Ranges, Ranges]:
    proto = _read("proto", lambda text: _number(text, PROTOCOLS, 255), rule["proto"]) if "proto" in rule else None
    given = [key for key in ("icmp-type", "dport", "sport") if key in rule]
    if proto in MESSAGES and given in (["icmp-type"], ["dport"]):
        text = rule[given[0]].lower()
        types, _, code = MESSAGES[proto].get(text, text).partition("/")
        return proto, _ranges(given[0], types, {}, 255), _ranges(given[0], code, {}, 255)
    if "icmp-type" in given:
        raise wrong_field("icmp-type", Message("requires the protocol icmp, and no port"))
    if given and proto not in WITH_PORTS:
        raise wrong_field("proto", Message("must be tcp or udp where there is a port"))
    return proto, _ranges("dport", rule.get("dport", ""), services), _ranges("sport", rule.get("sport", ""), services)


def _ranges(key: str, text: str, names: Mapping[str, int], most: int = 65535) -> Ranges:
    def span(part: str) -> tuple[int, int]:
        ends = [part] if part.lower() in names else re.split("[:-]", part, maxsplit=1)
        first, last = _number(ends[0], names, most), _number(ends[-1], names, most)
        if first > last:
            raise ValueError(Message("the range {range} ends before it starts", range=part))
        return first, last

    return merged(_read(key, span, part) for part in text.split(",")) if text else ()


def _number(text: str, names: Mapping[str, int], most: int) -> int:
    number = int(text) if text.isascii() and text.isdecimal() and len(text) < 6 else names.get(text.lower(), most + 1)
    if number > most:
        raise ValueError(Message("'{text}' is not a known name or a number up to {limit}", text=text, limit=most))
    return number


def _read(key: str, read: Callable[[str], T], text: str) -> T:
    try:
        return read(text)
    except ValueError as error:
        raise wrong_field(key, str(error)) from None
