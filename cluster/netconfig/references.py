"""Finds mentions of the interfaces, addresses and subnets that a change removes. Pure."""

from __future__ import annotations

import contextlib
import functools
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from ipaddress import IPv4Interface, IPv6Interface, ip_interface
from pathlib import Path

from cluster.errors import InvalidInput
from cluster.message import Message
from cluster.netconfig import topology
from cluster.network.host.model import Change, Interface

Address = IPv4Interface | IPv6Interface
_ADDRESS = re.compile(
    r"(?<![\w.])(?:[0-9]{1,3}(?:\.[0-9]{1,3}){3}|(?:[0-9a-fA-F]{0,4}:){2,7}[0-9a-fA-F]{0,4})(?:/[0-9.]+)?"
)
_parsed = functools.lru_cache(maxsize=4096)(ip_interface)


@dataclass(frozen=True)
class Reach:
    """The addresses of some interfaces, and the other destinations that they reach without a gateway."""

    addresses: tuple[Address, ...]
    direct: tuple[Address, ...]

    @classmethod
    def of(cls, interfaces: Iterable[Interface], peers: Iterable[str] = ()) -> Reach:
        families = [family for each in interfaces for family in (each.ipv4, each.ipv6)]
        addresses = (address for each in families for address in (*each.addresses, *each.leased))
        direct = (route.destination for each in families for route in each.routes if not route.gateway)
        return cls(tuple(map(_parsed, addresses)), tuple(map(_parsed, (*direct, *peers))))

    def owns(self, mention: Address) -> bool:
        return any(mention.ip == each.ip or mention.network == each.network for each in self.addresses)

    def covers(self, mention: Address) -> bool:
        networks = (each.network for each in (*self.addresses, *self.direct))
        return any(mention.ip in each and 0 < each.prefixlen <= mention.network.prefixlen for each in networks)


def word(name: str) -> str:
    """A pattern for an interface or its aliases, but not its VLANs."""
    return rf"(?<![\w-]){re.escape(name)}(?![\w-]|\.[0-9])"


def addresses_in(text: str) -> Iterator[Address]:
    for found in _ADDRESS.findall(text):
        with contextlib.suppress(ValueError):  # a MAC address, for example
            yield ip_interface(found)


def lost_address(text: str, change: Change, before: Reach, after: Reach) -> str:
    """The first address or subnet in the text that the host no longer has or reaches."""
    changed = (change.after[name].ipv4 for name in change.names if name in change.after)
    awaits_lease = any(each.method == "dhcp" and not each.leased for each in changed)  # whose subnet is not known yet
    for each in addresses_in(text):
        is_host = each.network.num_addresses == 1
        if is_host and before.owns(each) and not after.owns(each):
            return str(each.ip)
        if each.is_link_local or (awaits_lease and each.version == 4):
            continue
        if before.owns(each) > after.owns(each) or before.covers(each) > after.covers(each):
            return str(each.ip if is_host else each)
    return ""


def check(change: Change, settings: Iterable[tuple[Path, str]]) -> None:
    """Raises InvalidInput for a setting that the change leaves without its interface, address or subnet."""
    before, after = Reach.of(change.before.values()), Reach.of(change.after.values())
    gone = sorted({*topology.handovers(change), *(change.before.keys() - change.after.keys())})
    for path, text in settings:
        named = next((name for name in gone if re.search(word(name), text)), "")
        if subject := named or lost_address(text, change, before, after):
            raise refusal(path, text, subject)


def refusal(path: Path, line: str, subject: str) -> InvalidInput:
    return InvalidInput(
        Message(
            "`{line}` in {path} refers to {subject}, and would be wrong after this change. Update or remove that line "
            "first. Quire does not run the updated line, so apply it by hand after the change.",
            line=" ".join(line.split()).encode(errors="replace").decode(),
            path=path,
            subject=subject,
        )
    )
