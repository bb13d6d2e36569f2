"""Which of this node's addresses its links take when nobody says: those in the networks of the member that is asked.

The join, the check before it and the dialog choose alike, by this.
"""

from __future__ import annotations

from collections.abc import Mapping

from cluster.formats.networks import in_their_networks
from cluster.membership.create import default_link
from cluster.membership.host import Host
from cluster.model import Link


async def chosen_links(host: Host, peers: Mapping[int, str]) -> tuple[Link, ...]:
    """Raises InvalidInput where only this node's usual address is left, and it is of no use to others."""
    found = await likely_addresses(host, peers)
    return tuple(
        Link(number, address if address != host.address else default_link(host).address)
        for number, address in found.items()
    )


async def likely_addresses(host: Host, peers: Mapping[int, str | None]) -> dict[int, str]:
    """For each link of a cluster, by its member's address there. A link on which none is likely is left out."""
    resolved = {number: await host.resolve(address) if address else () for number, address in peers.items()}
    return in_their_networks(resolved, await host.local_addresses(), host.address)
