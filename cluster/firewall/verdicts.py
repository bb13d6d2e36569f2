"""What becomes of the first packet of a connection, and which step says so."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable
from dataclasses import dataclass

from cluster.firewall.addresses import Addresses, Ranges
from cluster.firewall.filters import Step
from cluster.firewall.matches import Match
from cluster.message import Message

UNFILTERED = Step(Match(), "ACCEPT", Message("The firewall is disabled."))


@dataclass(frozen=True, slots=True)
class Packet:
    """Of ICMP, `dport` is the type and `sport` the code."""

    source: str
    dest: str
    proto: int
    dport: int
    sport: int = 49152


def decide(steps: Iterable[Step], packet: Packet, iface: str = "") -> Step:
    return next((each for each in steps if _matches(each.match, packet, iface)), UNFILTERED)


def _matches(match: Match, packet: Packet, iface: str) -> bool:
    return (
        not match.state
        and match.iface in ("", iface)
        and match.proto in (None, packet.proto)
        and ipaddress.ip_address(packet.source).version in match.versions()
        and (not match.dports or _is_within(packet.dport, match.dports))
        and (not match.sports or _is_within(packet.sport, match.sports))
        and (match.source is None or _has(match.source, packet.source))
        and (match.dest is None or _has(match.dest, packet.dest))
        and (match.not_from is None or not _has(match.not_from, packet.source))
    )


def _has(addresses: Addresses, text: str) -> bool:
    address = ipaddress.ip_address(text)
    return _is_within(int(address), addresses.of(address.version))


def _is_within(number: int, ranges: Ranges) -> bool:
    return any(first <= number <= last for first, last in ranges)
