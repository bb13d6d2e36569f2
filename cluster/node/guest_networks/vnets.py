"""Applies the cluster's SDN config on this node, and admits a guest only if its VNets work here."""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Callable, Mapping
from pathlib import Path

from cluster.errors import QuireError, TaskFailed
from cluster.guests import adoption
from cluster.guests.config import GuestConfig
from cluster.guests.container import series
from cluster.guests.vlans import vlans_of
from cluster.membership import roles
from cluster.message import Message
from cluster.network.sdn import files
from cluster.network.sdn.applied import applied
from cluster.network.sdn.ipam import allocations
from cluster.network.sdn.model import Allocation, Sdn, Vnet
from cluster.network.vnets.report import VnetState, simulated_report
from cluster.node.guest_networks.node_addresses import NodeAddresses
from cluster.node.guest_networks.reports import VnetReports
from cluster.node.guest_networks.vnet_host import VnetHost
from cluster.node.store.local_store import LocalStore

log = logging.getLogger(__name__)


class Vnets:
    """Without a `host` the VNets are simulated. `version_file` holds the applied version until the next reboot."""

    def __init__(
        self,
        node: str,
        store: LocalStore,
        addresses: NodeAddresses,
        reports: VnetReports,
        host: VnetHost | None,
        version_file: Path,
    ) -> None:
        self._node, self._store, self._addresses, self._reports = node, store, addresses, reports
        self._host, self._version_file, self._applying = host, version_file, asyncio.Lock()
        self._version, self._problem = 0, ""
        self._ipam: tuple[bytes | None, list[Allocation]] = (None, [])
        with contextlib.suppress(OSError, ValueError):
            self._version = int(version_file.read_text()) if host else 0

    def running(self) -> Sdn:
        return applied(self._store.tree.read)

    async def reconcile(self, *, retry: bool = False) -> None:
        """With `retry`, a VNet that has just failed is tried again at once."""
        async with self._applying:
            if not self._is_trustworthy():
                return
            sdn = self.running()
            if roles.is_witness(self._store.tree, self._node):
                sdn = Sdn(sdn.version)
            if self._host is None:
                self._reports.publish(simulated_report(self._node, sdn))
                return
            try:
                retry = retry or sdn.version != self._version
                report = await self._host.apply(sdn, self._allocations(), self._addresses.current(), retry=retry)
                self._remember(sdn)
            except (QuireError, OSError) as error:
                if self._problem != (problem := str(error)):
                    log.warning("The VNets cannot be applied: %s", problem)
                self._problem = problem
                return
            before, self._problem = self._states(), ""
            self._reports.publish(report)
            for state in (each for each in report.vnets if each.reason and each != before.get(each.name)):
                log.warning("VNet %s: %s", state.name, state.reason)

    async def check(self, config: GuestConfig) -> None:
        """Raises TaskFailed."""
        wanted, states = self._wanted(config), self._states()
        if any(states[each.name].status != "available" for each in wanted.values()):
            await self.reconcile(retry=True)
            self._admit(wanted, lambda _warning: None)

    def check_now(self, config: GuestConfig) -> None:
        """Like `check`, without an attempt to repair a VNet."""
        if wanted := self._wanted(config):
            self._admit(wanted, lambda _warning: None)

    async def prepare(self, config: GuestConfig, warn: Callable[[str], None], only_key: str = "") -> None:
        """Raises TaskFailed. The pass also gives the DHCP server an address that was allocated a moment ago."""
        if wanted := self._wanted(config, only_key):
            await self.reconcile(retry=True)
            self._admit(wanted, warn)

    def _wanted(self, config: GuestConfig, only_key: str = "") -> dict[str, Vnet]:
        """By config key. An adopted guest starts from its own definition. Raises TaskFailed."""
        nics = {} if adoption.is_adopted(config) else series(config.main, "net", "model")
        vnets, tagged, found = self.running().vnets, vlans_of(config.main), {}
        for key, name in ((f"net{number}", nic.get("bridge", "")) for number, nic in nics.items()):
            if not name or only_key not in ("", key):
                continue
            if vnet := vnets.get(name):
                problem, found[key] = _nic_problem(vnet, self._node, is_tagged=key in tagged), vnet
            elif name in files.parse_objects(self._store.tree.read(files.PATHS["vnets"]) or b""):
                problem = Message("VNet {vnet} has not been applied. Apply the pending SDN changes.", vnet=name)
            else:
                continue
            if problem:
                raise TaskFailed(Message("{key}: {problem}", key=key, problem=problem))
        return found

    def _admit(self, wanted: Mapping[str, Vnet], warn: Callable[[str], None]) -> None:
        states = self._states()
        for key, vnet in wanted.items():
            state = states.get(vnet.name) or VnetState(vnet.name, "pending")
            if state.status != "available":
                raise TaskFailed(
                    Message(
                        "{key}: VNet {vnet} is not available on {node}. {reason}",
                        key=key,
                        vnet=vnet.name,
                        node=self._node,
                        reason=self._problem or state.reason,
                    )
                )
            if state.reason:
                warn(Message("{key}: {problem}", key=key, problem=state.reason))

    def _states(self) -> dict[str, VnetState]:
        return {each.name: each for each in self._reports.states(self._node, self.running())}

    def _is_trustworthy(self) -> bool:
        """Running networks are not torn down for a damaged file, or for a store that has not caught up yet."""
        store = self._store
        if not store.is_open or store.replica.blank or self.running().damaged:
            return False
        return store.replica.writable or self.running().version >= self._version

    def _allocations(self) -> list[Allocation]:
        if (data := self._store.tree.read(files.IPAM)) != self._ipam[0]:
            self._ipam = (data, allocations(self._store.tree.read))
        return self._ipam[1]

    def _remember(self, sdn: Sdn) -> None:
        has_routed = any(each.is_point_to_point for vnet in sdn.vnets.values() for each in vnet.subnets)
        if has_routed or any(each.type == "vxlan" for each in sdn.zones.values()):
            self._addresses.save()
        if sdn.version != self._version:
            self._version = sdn.version
            with contextlib.suppress(OSError):  # /run is full
                self._version_file.parent.mkdir(parents=True, exist_ok=True)
                self._version_file.write_text(str(sdn.version))


def _nic_problem(vnet: Vnet, node: str, *, is_tagged: bool) -> str:
    if not vnet.zone.is_on(node):
        return Message(
            "VNet {vnet} is not available on {node}. Add the node to zone {zone}.",
            vnet=vnet.name,
            node=node,
            zone=vnet.zone.name,
        )
    if is_tagged and not vnet.vlan_aware:
        return Message("VNet {vnet} is not VLAN-aware. Remove the NIC's tag and trunks.", vnet=vnet.name)
    if is_tagged and vnet.isolate_ports:
        return Message("VNet {vnet} isolates its ports. Remove the NIC's tag and trunks.", vnet=vnet.name)
    return ""
