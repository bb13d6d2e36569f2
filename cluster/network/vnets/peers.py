"""The tunnel endpoints of a VXLAN zone."""

from __future__ import annotations

import ipaddress
from collections.abc import Mapping

from cluster.network.sdn.model import Zone


def peers_of(zone: Zone, node_addresses: Mapping[str, str]) -> tuple[str, ...]:
    """All endpoints, usually including this node's own."""
    given = zone.peers or [address for node, address in node_addresses.items() if zone.is_on(node)]
    return tuple(sorted({str(ipaddress.ip_address(each)) for each in given}))
