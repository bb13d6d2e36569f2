"""Constructs the services that connect this node's guests."""

from __future__ import annotations

from collections.abc import Callable

from cluster.model import ClusterState
from cluster.network.sdn.applied import applied
from cluster.network.sdn.model import Sdn
from cluster.network.vnets.report import simulated_report
from cluster.node.guest_networks.messages import VnetsReported
from cluster.node.guest_networks.node_addresses import NodeAddresses
from cluster.node.guest_networks.reports import VnetReports
from cluster.node.guest_networks.vlans import VlanBridges
from cluster.node.lifecycle import NodeService
from cluster.node.options import Options
from cluster.node.status.board import Board
from cluster.node.store.local_store import LocalStore


class GuestNetworks(NodeService):
    def __init__(
        self,
        options: Options,
        local_store: LocalStore,
        board: Board,
        send: Callable[[VnetsReported], None],
        state: Callable[[], ClusterState | None],
    ) -> None:
        self._node, self._store = options.name, local_store
        self.addresses = NodeAddresses(options.name, options.address, state, options.state_dir / "vxlan-peers.json")
        self.reports = VnetReports(options.name, board, send, state)
        self.vlans = VlanBridges(is_real=options.machines_by == "libvirt")
        local_store.committed.connect(lambda _changes, _whole: self._report())

    def running(self) -> Sdn:
        return applied(self._store.tree.read)

    async def startup(self) -> None:
        self._report()

    def _report(self) -> None:
        self.reports.publish(simulated_report(self._node, self.running()))
