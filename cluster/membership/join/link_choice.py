"""Chooses this node's default link addresses: those in the same networks as the peer's."""

from __future__ import annotations

from collections.abc import Mapping

from cluster.formats.networks import in_their_networks
from cluster.membership.create import default_link
from cluster.membership.host import Host
from cluster.model import Link


async def chosen_links(host: Host, peers: Mapping[int, str]) -> tuple[Link, ...]:
    """Raises InvalidInput if the only candidate is this node's own address and other nodes cannot use it."""
    found = await likely_addresses(host, peers)
    return tuple(
        Link(number, address if address != host.address else default_link(host).address)
        for number, address in found.items()
    )


async def likely_addresses(host: Host, peers: Mapping[int, str | None]) -> dict[int, str]:
    """`peers` maps link numbers to the peer's addresses. Links without a candidate are omitted."""
    resolved = {number: await host.resolve(address) if address else () for number, address in peers.items()}
    return in_their_networks(resolved, await host.local_addresses(), host.address)
