"""Create the VLAN bridges of this node's guests when they are needed, and delete them when they no longer are."""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Callable, Iterable
from pathlib import Path

from cluster.errors import QuireError, TaskFailed, Unavailable
from cluster.guests import adoption
from cluster.guests.config import GuestConfig
from cluster.guests.vlans import Vlan, vlans_of
from cluster.message import Message
from cluster.netconfig import iproute
from cluster.node.guest_networks import vlan_plan
from cluster.node.guests.files import GuestFiles

CLEAN_UP_EVERY_S = 60.0

log = logging.getLogger(__name__)


class VlanBridges:
    """With `is_real` false the guests are simulated, and the host's network is left alone."""

    def __init__(self, *, is_real: bool) -> None:
        self._is_real, self._changing = is_real, asyncio.Lock()

    async def check(self, config: GuestConfig) -> None:
        """Raises TaskFailed if this node cannot provide the guest's VLANs. Changes nothing."""
        await _check(self._wanted(config))

    async def prepare(self, config: GuestConfig, warn: Callable[[str], None], only_key: str = "") -> None:
        """Call before a guest's NICs are attached. Raises TaskFailed if one of their VLANs cannot be provided."""
        wanted = {key: vlan for key, vlan in self._wanted(config).items() if only_key in ("", key)}
        if not wanted:
            return
        async with self._changing:
            await _check(wanted)
            for key, vlan in wanted.items():
                try:
                    await _provide(key, vlan, warn)
                except (Unavailable, OSError) as error:
                    raise TaskFailed(
                        Message(
                            "{key}: The VLAN bridge {bridge} cannot be set up. Check that the kernel supports VLAN "
                            "filtering on bridges. {error}",
                            key=key,
                            bridge=vlan.bridge,
                            error=error,
                        )
                    ) from None

    async def clean_up(self, files: GuestFiles) -> None:
        """A bridge stays while a guest of this node, or a migrating one, names it: it may be about to be attached."""
        async with self._changing:
            links = await iproute.links()
            if unused := vlan_plan.unused(links):
                for bridge in sorted({*unused} - {*_named_bridges(files)}):
                    await iproute.batch("ip", vlan_plan.deleting(bridge, links))

    async def watch(self, files: GuestFiles, is_ready: Callable[[], bool]) -> None:
        while self._is_real:
            await asyncio.sleep(CLEAN_UP_EVERY_S)
            try:
                if is_ready():
                    await self.clean_up(files)
            except QuireError as error:
                log.warning("Unused VLAN bridges cannot be deleted: %s", error.message)

    def _wanted(self, config: GuestConfig) -> dict[str, Vlan]:
        """An adopted guest starts from its own definition."""
        return vlans_of(config.main) if self._is_real and not adoption.is_adopted(config) else {}


SIMULATED_VLANS = VlanBridges(is_real=False)


async def _check(wanted: dict[str, Vlan]) -> None:
    links = await iproute.links() if wanted else {}
    for key, vlan in wanted.items():
        vlan_plan.check(key, vlan, links)


async def _provide(key: str, vlan: Vlan, warn: Callable[[str], None]) -> None:
    links = await iproute.links()
    if vlan_plan.is_connected(vlan, links):
        await iproute.batch("ip", vlan_plan.resizing(vlan, links))
    else:
        await iproute.batch("ip", vlan_plan.creating(vlan, links))
        await iproute.batch("bridge", vlan_plan.tagging(vlan, links))
        for name in (vlan.bridge, vlan.uplink, vlan.parent_port):
            _disable_ipv6(name)
        await iproute.batch("ip", vlan_plan.connecting(vlan))
    for warning in vlan_plan.warnings(key, vlan, links, await iproute.port_vlans()):
        warn(warning)


def _disable_ipv6(interface: str) -> None:
    """Otherwise the host would take addresses and routes from router advertisements in the guests' network."""
    with contextlib.suppress(FileNotFoundError):  # the host has no IPv6
        Path("/proc/sys/net/ipv6/conf", interface, "disable_ipv6").write_text("1")


def _named_bridges(files: GuestFiles) -> Iterable[str]:
    for guest_id, (node, _) in files.ids().items():
        values = files.settings(guest_id)
        if node == files.node or values.get("lock") == "migrate":
            yield from (vlan.bridge for vlan in vlans_of(values).values())
