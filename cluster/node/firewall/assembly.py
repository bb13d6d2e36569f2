"""Constructs the firewall services of a node."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Mapping

from cluster.firewall.filters import Network
from cluster.model import ClusterState
from cluster.node.firewall.changes import FirewallChanges
from cluster.node.firewall.environment import network_of
from cluster.node.firewall.files import FirewallFiles
from cluster.node.firewall.kernel import Nftables, SimulatedKernel
from cluster.node.firewall.loading import LOOK_S, Loading
from cluster.node.firewall.packet_log import PacketLog
from cluster.node.firewall.reach import Reach
from cluster.node.firewall.trials import Trials
from cluster.node.guests.config.files import GuestFiles
from cluster.node.lifecycle import NodeService
from cluster.node.options import Options
from cluster.node.store.api_store import ApiStore
from cluster.node.store.local_store import LocalStore


class Firewall(NodeService):
    """Only a node that has its host to itself filters traffic."""

    def __init__(
        self,
        options: Options,
        local_store: LocalStore,
        state: Callable[[], ClusterState | None],
        cluster_log: Callable[[str], object],
        node_addresses: Callable[[], Mapping[str, str]],
    ) -> None:
        store, self._local_store, self.is_real = ApiStore(local_store), local_store, options.engine == "corosync"

        def network(name: str) -> Network:
            return network_of(name, state(), options.address, options.port, store.tree.read, node_addresses())

        self.trials, self.packets = Trials(store, time.monotonic), PacketLog()
        self.files = FirewallFiles(store, GuestFiles(options.name, store), self.trials, network)
        self.changes = FirewallChanges(self.files)
        self.reach = Reach(self.files, lambda: now.nodes if (now := state()) else ())
        self.loading = Loading(
            self.files,
            Nftables() if self.is_real else SimulatedKernel(),
            options.state_dir / "firewall.nft",
            lambda: local_store.is_open and not local_store.replica.blank,
            cluster_log,
        )

    async def watch(self) -> None:
        """Uses separate tasks, so that a slow revert does not delay loading."""
        async with asyncio.TaskGroup() as group:
            group.create_task(self.loading.watch())
            if self.is_real:
                group.create_task(self.packets.watch())
            while True:
                await asyncio.sleep(LOOK_S)
                if self._local_store.is_open and self._local_store.replica.writable:
                    await self.trials.end_overdue()
