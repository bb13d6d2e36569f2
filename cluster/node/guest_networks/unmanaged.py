"""Declares the interfaces of VNets and VLAN bridges as unmanaged, so that systemd-networkd leaves them alone."""

from __future__ import annotations

import logging
from collections.abc import Iterable

from cluster.errors import QuireError
from cluster.netconfig.networkd import guests
from cluster.node.guest_networks import vlan_plan, vnet_plan
from cluster.node.guest_networks.vlan_plan import Links

log = logging.getLogger(__name__)


class Unmanaged:
    """Names are never withdrawn while the daemon runs, because each change may reload networkd."""

    def __init__(self) -> None:
        self._names: set[str] | None = None

    async def declare(self, names: Iterable[str], links: Links) -> None:
        """Call before the interfaces are created."""
        existing = (name for name, link in links.items() if vlan_plan.is_ours(link) or vnet_plan.is_ours(link))
        if (wanted := {*names, *existing, *(self._names or ())}) != self._names:
            self._names = wanted
            try:
                await guests.exclude(wanted)
            except (QuireError, OSError) as error:
                log.warning("systemd-networkd may reconfigure the guests' interfaces: %s", error)
