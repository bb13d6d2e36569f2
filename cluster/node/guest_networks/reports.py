"""Shares this node's report about its VNets with the other nodes, and keeps theirs."""

from __future__ import annotations

from collections.abc import Callable

from cluster.model import ClusterState
from cluster.network.sdn.model import Sdn
from cluster.network.vnets.report import NodeReport, VnetState, states_of
from cluster.node.guest_networks.messages import VnetsReported
from cluster.node.signals import Signal
from cluster.node.status.board import Board


class VnetReports:
    """The last report of an offline node is kept, because its routes and interface names still matter."""

    def __init__(
        self, node: str, board: Board, send: Callable[[VnetsReported], None], state: Callable[[], ClusterState | None]
    ) -> None:
        self._node, self._send, self._state = node, send, state
        self._own: NodeReport | None = None
        self._by_id: dict[int, NodeReport] = {}
        self.changed: Signal[[]] = Signal()
        board.subscribe(VnetsReported, self._received)
        board.member_joined.connect(self._share)

    def nodes(self) -> dict[str, bool]:
        """Whether each node is online, by name. Witness nodes have no VNets."""
        state = self._state()
        nodes = state.nodes if state else ()
        online = {each.name: bool(each.online) for each in nodes} | {self._node: True}
        return {name: online[name] for name in online if not self.is_witness(name)}

    def is_witness(self, name: str) -> bool:
        return bool((state := self._state()) and (node := state.node(name)) and node.is_witness)

    def all(self) -> dict[str, NodeReport]:
        """By node name. A node that has not reported, such as one with release 0.2.0, is missing."""
        state = self._state()
        nodes = state.nodes if state else ()
        found = {each.name: self._by_id[each.node_id] for each in nodes if each.node_id in self._by_id}
        return found | ({self._node: self._own} if self._own else {})

    def states(self, node: str, sdn: Sdn) -> list[VnetState]:
        """The VNets that the node should provide. They are pending until it has applied `sdn.version`."""
        names = sorted(name for name, vnet in sdn.vnets.items() if vnet.zone.is_on(node))
        return states_of(node, names, sdn.version, self.all().get(node), is_online=self.nodes().get(node, False))

    def publish(self, report: NodeReport) -> None:
        if report != self._own:
            self._own = report
            self._share()
            self.changed.emit()

    def _share(self) -> None:
        if self._own:
            self._send(VnetsReported(self._own))

    def _received(self, node_id: int, message: VnetsReported) -> None:
        if self._by_id.get(node_id) != message.report:
            self._by_id[node_id] = message.report
            self.changed.emit()
