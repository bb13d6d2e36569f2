"""Create the VLAN bridges of this node's guests when they are needed, and delete them when they no longer are."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Collection, Iterable
from typing import Any

from cluster.errors import QuireError, TaskFailed, Unavailable
from cluster.guests import adoption
from cluster.guests.config import GuestConfig
from cluster.guests.requirements import requirements
from cluster.guests.vlans import Vlan, vlans_of
from cluster.message import Message
from cluster.netconfig import iproute
from cluster.node.guest_networks import sysctl, vlan_plan
from cluster.node.guest_networks.unmanaged import Unmanaged
from cluster.node.guest_networks.vnets import Vnets
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.runtime import nic_mtu

CLEAN_UP_EVERY_S = 60.0

log = logging.getLogger(__name__)


class VlanBridges:
    """With `is_real` false the guests are simulated, and the host's network is left alone. A guest's VNets are
    checked along with its VLANs."""

    def __init__(self, *, is_real: bool, vnets: Vnets | None, unmanaged: Unmanaged | None) -> None:
        self._unmanaged = unmanaged
        self._is_real, self._vnets, self._changing = is_real, vnets, asyncio.Lock()

    async def check(self, config: GuestConfig) -> None:
        """Raises TaskFailed if this node cannot provide the guest's VNets or VLANs. Creates no VLAN bridge."""
        if self._vnets:
            await self._vnets.check(config)
        await _check(self._wanted(config))

    async def links(self) -> vlan_plan.Links:
        return await iproute.links() if self._is_real else {}

    def problem(self, config: GuestConfig, links: vlan_plan.Links) -> str:
        """Why the guest's NICs could not be attached on this node now, or ""."""
        try:
            if self._vnets:
                self._vnets.check_now(config)
            for key, vlan in self._wanted(config).items():
                vlan_plan.check(key, vlan, links)
        except TaskFailed as error:
            return error.message
        needed = requirements(config).bridges if self._is_real else ()
        missing = [name for name in needed if vlan_plan.kind_of(links.get(name, {})) not in ("bridge", "openvswitch")]
        return Message("Bridge {name} does not exist.", name=missing[0]) if missing else ""

    async def prepare(self, config: GuestConfig, warn: Callable[[str], None], only_key: str = "") -> None:
        """Call before a guest's NICs are attached. Raises TaskFailed if a VNet or a VLAN cannot be provided."""
        if self._vnets:
            await self._vnets.prepare(config, warn, only_key)
        if wanted := {key: vlan for key, vlan in self._wanted(config).items() if only_key in ("", key)}:
            await self._provide_all(wanted, warn)
        if self._is_real and not adoption.is_adopted(config):
            await nic_mtu.prepare(config, warn, only_key)

    async def repair(self, vlans: Collection[Vlan]) -> None:
        """Reconnect existing VLAN bridges to a parent that was recreated, and follow its MTU."""
        async with self._changing:
            links = await iproute.links() if vlans else {}
            existing = [each for each in vlans if vlan_plan.is_ours(links.get(each.bridge, {}))]
            port_vlans = await iproute.port_vlans() if existing else []
            for vlan in (each for each in existing if not vlan_plan.parent_problem("", each, links)):
                await _provide(vlan, links, port_vlans)

    async def _provide_all(self, wanted: dict[str, Vlan], warn: Callable[[str], None]) -> None:
        async with self._changing:
            await _check(wanted)
            for key, vlan in wanted.items():
                try:
                    links, port_vlans = await iproute.links(), await iproute.port_vlans()
                    if self._unmanaged:
                        await self._unmanaged.declare((vlan.bridge, vlan.uplink, vlan.parent_port), links)
                    await _provide(vlan, links, port_vlans)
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
                for warning in vlan_plan.warnings(key, vlan, links, port_vlans):
                    warn(warning)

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


async def _check(wanted: dict[str, Vlan]) -> None:
    links = await iproute.links() if wanted else {}
    for key, vlan in wanted.items():
        vlan_plan.check(key, vlan, links)


async def _provide(vlan: Vlan, links: vlan_plan.Links, port_vlans: list[dict[str, Any]]) -> None:
    if vlan_plan.is_connected(vlan, links, port_vlans):
        await iproute.batch("ip", vlan_plan.resizing(vlan, links))
    else:
        await iproute.batch("ip", vlan_plan.creating(vlan, links))
        await iproute.batch("bridge", vlan_plan.tagging(vlan, links))
        sysctl.disable_ipv6(vlan.bridge, vlan.uplink, vlan.parent_port)
        await iproute.batch("ip", vlan_plan.connecting(vlan))


def _named_bridges(files: GuestFiles) -> Iterable[str]:
    for guest_id, (node, _) in files.ids().items():
        values = files.settings(guest_id)
        if node == files.node or values.get("lock") == "migrate":
            yield from (vlan.bridge for vlan in vlans_of(values).values())
