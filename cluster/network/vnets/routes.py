"""A host's main routing table, read from the output of `ip -json route`."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any

Network = ipaddress.IPv4Network | ipaddress.IPv6Network


@dataclass(frozen=True, slots=True)
class Route:
    """`mtu` is 0 unless the route has one of its own."""

    network: Network
    interface: str
    metric: int = 0
    mtu: int = 0
    gateway: str = ""

    @property
    def is_default(self) -> bool:
        """VPN clients override the default route with its two halves."""
        return self.network.prefixlen <= 1


def parse(version: int, rows: Iterable[Mapping[str, Any]]) -> Iterator[Route]:
    for row in rows:
        text = row.get("dst", "default")
        network = ipaddress.ip_network({4: "0.0.0.0/0", 6: "::/0"}[version] if text == "default" else text, False)
        mtu = next((each["mtu"] for each in row.get("metrics", ()) if isinstance(each.get("mtu"), int)), 0)
        if row.get("type", "unicast") == "unicast" and not network.is_link_local:
            hops = (hop for hop in row.get("nexthops", [row]) if "dev" in hop)
            yield from (Route(network, hop["dev"], row.get("metric", 0), mtu, hop.get("gateway", "")) for hop in hops)


def towards(address: str, routes: Iterable[Route]) -> Route | None:
    wanted = ipaddress.ip_address(address)
    matching = (each for each in routes if wanted in each.network)
    return max(matching, key=lambda each: (each.network.prefixlen, -each.metric), default=None)


def overlapping(cidr: str, routes: Iterable[Route]) -> Route | None:
    network = ipaddress.ip_network(cidr)
    found = (each for each in routes if each.network.version == network.version and not each.is_default)
    return next((each for each in found if each.network.overlaps(network)), None)
