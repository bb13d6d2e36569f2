"""Constructs the services that connect this node's guests, and runs a pass whenever one of their inputs changes."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from collections.abc import Callable

from cluster.deadline import time_limit
from cluster.errors import QuireError
from cluster.model import ClusterState
from cluster.netconfig import netlink
from cluster.network.sdn.files import IPAM, RUNNING
from cluster.node.guest_networks import guest_ports
from cluster.node.guest_networks.messages import VnetsReported
from cluster.node.guest_networks.node_addresses import NodeAddresses
from cluster.node.guest_networks.reports import VnetReports
from cluster.node.guest_networks.unmanaged import Unmanaged
from cluster.node.guest_networks.vlans import VlanBridges
from cluster.node.guest_networks.vnet_host import RETRY_S, VnetHost
from cluster.node.guest_networks.vnets import Vnets
from cluster.node.guests.config.files import GuestFiles
from cluster.node.lifecycle import NodeService
from cluster.node.options import Options
from cluster.node.status.board import Board
from cluster.node.store.api_store import ApiStore
from cluster.node.store.local_store import LocalStore

SETTLE_S = 0.05  # short, because a new port is isolated only by the next pass
IDLE_SETTLE_S = 1.0  # without VNets, one pass can cover all events of a guest's start or migration
POLL_S = 1.0  # for the nodes' addresses and the DHCP servers
CHECK_S, IDLE_CHECK_S = 15.0, 300.0  # for what causes no event, such as a flushed nftables table

log = logging.getLogger(__name__)


class GuestNetworks(NodeService):
    """Only a node that has its host to itself changes it. Everything keeps running when the daemon stops."""

    def __init__(
        self,
        options: Options,
        local_store: LocalStore,
        board: Board,
        send: Callable[[VnetsReported], None],
        state: Callable[[], ClusterState | None],
    ) -> None:
        node, folder = options.name, options.machines_dir.parent / "vnets"
        self._store, self._files, self._due = local_store, GuestFiles(node, ApiStore(local_store)), asyncio.Event()
        unmanaged = Unmanaged()
        self._host = VnetHost(node, folder, unmanaged) if options.engine == "corosync" else None
        self._inputs: object = None
        self._repair_after_s = 0.0
        self.addresses = NodeAddresses(node, options.address, state, options.state_dir / "vxlan-peers.json")
        self.reports = VnetReports(node, board, send, state)
        self._vnets = Vnets(node, local_store, self.addresses, self.reports, self._host, folder / "version")
        self.running = self._vnets.running
        self.vlans = VlanBridges(is_real=options.machines_by == "libvirt", vnets=self._vnets, unmanaged=unmanaged)
        local_store.committed.connect(lambda _changes, _whole: self._compare_inputs())
        local_store.phase_changed.connect(self._compare_inputs)

    async def watch(self) -> None:
        async with asyncio.TaskGroup() as group:
            if self._host:
                group.create_task(self._watch_kernel())
                group.create_task(self._poll(self._host))
            while True:
                self._due.clear()
                await self._vnets.reconcile()
                if self._host and self._store.is_open and time.monotonic() >= self._repair_after_s:
                    await self._repair_ports()
                with contextlib.suppress(TimeoutError):
                    async with time_limit(CHECK_S if self._has_vnets() else IDLE_CHECK_S):
                        await self._due.wait()

    async def _watch_kernel(self) -> None:
        with netlink.subscription() as events:
            while True:
                await netlink.next_change(events, IDLE_CHECK_S, SETTLE_S if self._has_vnets() else IDLE_SETTLE_S)
                self._due.set()

    async def _poll(self, host: VnetHost) -> None:
        addresses = self.addresses.current()
        while True:
            await asyncio.sleep(POLL_S)
            if addresses != (addresses := self.addresses.current()) and self._has_vnets() or host.dnsmasq.has_died():
                self._due.set()

    async def _repair_ports(self) -> None:
        try:
            if ports := guest_ports.existing_ports(self._files):
                await self.vlans.repair({each.vlan for each in ports.values() if each.vlan})
                await guest_ports.reattach(self._files)
        except (QuireError, OSError) as error:
            log.warning("The guests' ports cannot be attached to their bridges: %s", error)
            self._repair_after_s = time.monotonic() + RETRY_S
            asyncio.get_running_loop().call_later(RETRY_S + POLL_S, self._due.set)

    def _has_vnets(self) -> bool:
        return self._store.is_open and bool(self.running().vnets)

    def _compare_inputs(self) -> None:
        store = self._store
        if store.is_open:
            running = store.tree.read(RUNNING)
            inputs = (running, store.tree.read(IPAM), store.replica.blank, running and store.replica.writable)
            if inputs != self._inputs:
                self._inputs = inputs
                self._due.set()
