"""Resolves addresses, lists, aliases and IP sets to sorted, disjoint IPv4 and IPv6 ranges."""

from __future__ import annotations

import contextlib
import ipaddress
import re
from collections.abc import Iterable
from functools import lru_cache
from typing import NamedTuple

from cluster.firewall.file import NAME, FirewallFile, Row
from cluster.message import Message

Ranges = tuple[tuple[int, int], ...]
_NAMED = re.compile(rf"(\+?)(?:(dc|guest)/)?({NAME})")


class Addresses(NamedTuple):
    four: Ranges = ()
    six: Ranges = ()

    def of(self, version: int) -> Ranges:
        return self.four if version == 4 else self.six


def merged(ranges: Iterable[tuple[int, int]]) -> Ranges:
    found: list[tuple[int, int]] = []
    for first, last in sorted(ranges):
        if found and first <= found[-1][1] + 1:
            found[-1] = (found[-1][0], max(last, found[-1][1]))
        else:
            found.append((first, last))
    return tuple(found)


def united(*parts: Addresses) -> Addresses:
    return Addresses(*(merged(each for part in parts for each in part.of(version)) for version in (4, 6)))


def invalid_address(text: str) -> ValueError:
    return ValueError(Message("{address} is not a valid address", address=text))


@lru_cache(maxsize=4096)
def written(text: str) -> Addresses:
    """Parses comma-separated addresses, networks and ranges. Raises ValueError."""
    parts = []
    for part in filter(None, text.split(",")):
        try:
            first, last = (ipaddress.ip_network(each, strict=False) for each in (part.split("-", 1) * 2)[:2])
        except ValueError:
            raise invalid_address(part) from None
        span = (int(first.network_address), int(last.broadcast_address))
        if first.version != last.version or span[0] > span[1]:
            raise invalid_address(part)
        parts.append(Addresses(four=(span,)) if first.version == 4 else Addresses(six=(span,)))
    return united(*parts)


class Names:
    """The aliases and IP sets of a file. A guest's take precedence over the cluster's, which are `outer`."""

    def __init__(self, file: FirewallFile, local_network: str = "", outer: Names | None = None) -> None:
        self._file, self._outer = file, outer
        self._aliases = {} if outer else {"local_network": local_network}
        self._aliases |= {row["name"].lower(): row["cidr"] for row in file.aliases}
        self._sets: dict[str, Addresses] = {}

    def resolve(self, text: str) -> Addresses:
        """Raises ValueError."""
        if not (named := _NAMED.fullmatch(text.lower())):
            return written(text)
        is_set, scope, name = named.groups()
        if scope != ("dc" if self._outer else "guest"):
            if is_set and (name in self._file.sets or (name == "management" and not self._outer)):
                return self.own_set(name)
            if not is_set and name in self._aliases:
                return written(self._aliases[name])
        if self._outer is None:
            raise ValueError(
                Message("no such ipset '{name}'", name=name) if is_set else Message("no such alias '{name}'", name=name)
            )
        return self._outer.resolve(text)

    def own_set(self, name: str) -> Addresses:
        """Empty if the set does not exist. `management` always includes the local network."""
        if name not in self._sets:
            rows = self._file.sets[name].rows if name in self._file.sets else []
            entries = []
            for row in [*rows, *([{"cidr": "local_network"}] if name == "management" and not self._outer else [])]:
                with contextlib.suppress(ValueError):  # shown at the entry
                    entries.append((self.entry(row), row.get("nomatch") == "1"))
            self._sets[name] = Addresses(
                *(
                    _most_specific((*one, out) for each, out in entries for one in each.of(version))
                    for version in (4, 6)
                )
            )
        return self._sets[name]

    def entry(self, row: Row) -> Addresses:
        """Resolves an IP set entry. Raises ValueError."""
        if not re.fullmatch(rf"((dc|guest)/)?{NAME}|[0-9A-Fa-f.:]+(/[1-9][0-9]*)?", row["cidr"]):
            raise invalid_address(row["cidr"])
        return self.resolve(row["cidr"])


def _most_specific(networks: Iterable[tuple[int, int, bool]]) -> Ranges:
    """An address is in the set unless the smallest network that has it is an exception."""
    found, around, at = [], list[tuple[int, bool]](), 0
    for first, last, is_out in [*sorted(networks, key=lambda each: (each[0], -each[1], each[2])), (1 << 129, 0, True)]:
        while around and at < first:
            end = min(around[-1][0], first - 1)
            if not around[-1][1] and at <= end:
                found.append((at, end))
            at = max(at, end + 1)
            if end == around[-1][0]:
                around.pop()
        around.append((last, is_out))
        at = first
    return merged(found)
