"""This node's addresses, for choosing the route of a migration or a replication run."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from cluster.guests.routes import Addresses
from cluster.netconfig import iproute

UNUSABLE = ("temporary", "tentative", "dadfailed")


@dataclass(frozen=True, slots=True)
class Endpoint:
    """Where this node's site listens. Without `has_host`, nodes share the host, and each has only this address."""

    address: str
    port: int
    has_host: bool = False

    async def addresses(self) -> Addresses:
        return Addresses(self.address, usable_addresses(await iproute.links()) if self.has_host else (self.address,))


def usable_addresses(links: Mapping[str, Mapping[str, Any]]) -> tuple[str, ...]:
    """An interface that is down has no routes, so its traffic would leave by the default route."""
    return tuple(
        each["local"]
        for link in links.values()
        if {"UP", "LOWER_UP"} <= set(link["flags"])
        for each in link.get("addr_info", ())
        if each.get("scope") in ("global", "site") and not any(map(each.get, UNUSABLE))
    )
