"""Recognizes the shell commands in `up`, `down` and the other hooks. Pure."""

from __future__ import annotations

import functools
import ipaddress
import re
from dataclasses import dataclass
from typing import Literal

from cluster.netconfig import references
from cluster.netconfig.ifupdown.syntax import Block, Line
from cluster.network.host.model import Route

Kind = Literal["neutral", "link", "routing", "other"]
_OWN_NAME = re.compile(r"\$(?:IFACE\b|LOGICAL\b|\{(?:IFACE|LOGICAL)\})")
_SILENCING = re.compile(r" ?(?:(?<= )[12&])?> ?(?:/dev/null|&[12])")
_TOKEN = re.compile(r"""(?:"[^"]*"|'[^']*'|[^;&|])+""")
_LOOP = re.compile(r"\bfor (\w+) in ([\w.:/ -]+);(.*)")
_IP = r"ip (?:-[46] |-f(?:amily)? inet6? )?"
_IP_ROUTE, _IP_ADDRESS, _IP_LINK = _IP + "r(?:o|ou|oute)?", _IP + "a(?:d|dd|ddr|ddress)?", _IP + "l(?:i|ink)?"
_VERB = "(?P<verb>a|add|replace|del|delete)"
_ROUTES = (
    re.compile(
        rf"{_IP_ROUTE} {_VERB} (?:to )?(?P<to>\S+)"
        r"(?: via (?P<via>\S+)| dev (?P<dev>\S+)| metric (?P<metric>[0-9]{1,9})| onlink| scope link)*"
    ),
    re.compile(
        rf"route {_VERB} (?:-net |-host )?(?P<to>[0-9./]+|default)"
        r"(?: netmask (?P<mask>\S+)| gw (?P<via>[0-9.]+))*(?: (?:dev )?(?P<dev>\S+))?"
    ),
)
_ADDRESS = re.compile(rf"{_IP_ADDRESS} {_VERB} (?P<to>\S+) dev (?P<dev>\S+)")
_MTUS = (
    re.compile(rf"(?:{_IP_LINK} s(?:et)? (?:dev )?|ifconfig )(?P<dev>\S+) (?:up )?mtu (?P<mtu>[0-9]{{1,5}})(?: up)?"),
    re.compile(rf"{_IP_LINK} s(?:et)? mtu (?P<mtu>[0-9]{{1,5}}) (?:dev )?(?P<dev>\S+)"),
    re.compile(r"echo (?P<mtu>[0-9]{1,5}) ?> ?/sys/class/net/(?P<dev>[^/]+)/mtu"),
)
_KINDS: dict[Kind, re.Pattern[str]] = {
    "neutral": re.compile(
        r"(true|:|sleep|logger|echo|printf|exit|test|\[|modprobe|fi|done|\})( [^>]*)?|echo .*/var/log/.*"
    ),
    "routing": re.compile(rf"({_IP_ROUTE}|{_IP_ADDRESS}|route) .*|ifconfig \S+ (inet6? |add |del |[1-9][0-9]*\.).*"),
    "link": re.compile(
        rf"(ethtool|mii-tool|tc|bridge|brctl|ifup|ifdown|ifconfig|ifenslave|{_IP_LINK} (s|set|show|del|delete)) .*"
        rf"|{_IP_LINK} property .*"
        rf"|{_IP_LINK} add .* type (vlan|bridge|bond)\b.*|.*/sys/class/net/.*"
    ),
}


@dataclass(frozen=True)
class Effect:
    """What a hook adds when its interface comes up, or deletes when it goes down."""

    kind: Literal["address", "gateway", "route"]
    value: str | Route
    device: str
    adds: bool


def commands(stanza: Block, line: Line) -> tuple[str, ...]:
    """Without quotes, shell keywords and the programs' directories, and with the interface's name for `$IFACE`."""
    return _commands(stanza.label, line.value) if line.is_hook else ()


@functools.lru_cache(maxsize=4096)
def _commands(label: str, value: str) -> tuple[str, ...]:
    text = _SILENCING.sub("", _OWN_NAME.sub(lambda _: label, value))
    text = re.sub(r"""("[^"]*"|'[^']*')| #.*""", lambda found: found[1] or "", text)
    text = _LOOP.sub(_loop_body, text)
    parts = (re.sub("[\"']", "", each).strip() for each in _TOKEN.findall(text))
    return tuple(re.sub(r"^((if|then|else|do|\{) )*(/(usr/)?(local/)?s?bin/)?", "", each) for each in parts if each)


def _loop_body(loop: re.Match[str]) -> str:
    """With the list of words in place of the variable."""
    body, count = re.subn(rf"\$(?:{loop[1]}\b|\{{{loop[1]}\}})", loop[2], loop[3])
    return body if count else loop[0]


def kind(command: str) -> Kind:
    return next((each for each, pattern in _KINDS.items() if pattern.fullmatch(command)), "other")


def kinds(stanza: Block, line: Line, naming: str = "") -> set[Kind]:
    """Of the commands that configure something; with `naming`, only of those that name this interface."""
    found = (each for each in commands(stanza, line) if not naming or re.search(references.word(naming), each))
    return {kind(each) for each in found} - {"neutral"}


def only_command(stanza: Block, line: Line) -> str:
    found = [each for each in commands(stanza, line) if each not in ("true", ":")]
    return found[0] if len(found) == 1 else ""


def mtu(command: str) -> tuple[str, int] | None:
    """The interface and the MTU that a command sets."""
    found = next(filter(None, (each.fullmatch(command) for each in _MTUS)), None)
    return (found["dev"], int(found["mtu"])) if found else None


def effect(stanza: Block, line: Line) -> Effect | None:
    """None unless the hook does nothing but add or delete one plain route or address."""
    return _effect(line.key, only_command(stanza, line))


@functools.lru_cache(maxsize=4096)
def _effect(phase: str, command: str) -> Effect | None:
    found = next(filter(None, (each.fullmatch(command) for each in (*_ROUTES, _ADDRESS))), None)
    if found is None:
        return None
    parts = found.groupdict("")
    adds, device = not parts["verb"].startswith("del"), parts["dev"].partition(":")[0]
    if phase not in (("up",) if adds else ("down", "post-down")):
        return None
    try:
        if found.re is _ADDRESS:
            return Effect("address", str(ipaddress.ip_interface(parts["to"])), device, adds)
        via, metric = parts["via"] and str(ipaddress.ip_address(parts["via"])), int(parts.get("metric") or 0)
        target = f"{parts['to']}/{parts['mask']}" if parts.get("mask") else parts["to"]
        if target == "default" or not ipaddress.ip_network(target).prefixlen:
            return Effect("gateway", via, device, adds) if via and not metric else None
        route = Route(destination=str(ipaddress.ip_network(target)), gateway=via, metric=metric)
    except ValueError:
        return None
    return Effect("route", route, device, adds)
