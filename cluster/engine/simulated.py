"""The `Engine` of one node in a `SimulatedNetwork`. Events arrive only while the network's owner advances its clock."""

from __future__ import annotations

from collections.abc import Collection

from cluster.engine.base import Engine, EngineStatus, LinkCount, LinkStats, LinkStatus, Listener
from cluster.engine.simulated_network import SimulatedNetwork
from cluster.errors import Unavailable
from cluster.health.what_if import quorum


class SimulatedEngine(Engine):
    name = "simulated"

    def __init__(self, network: SimulatedNetwork, node_id: int) -> None:
        self._network = network
        self._node = network.node(node_id)

    async def start(self, on_event: Listener) -> None:
        self._node.start(on_event)

    async def stop(self) -> None:
        self._node.stop()

    async def join(self, group: str) -> None:
        self._node.join(group)

    async def leave(self, group: str) -> None:
        self._node.leave(group)

    def multicast(self, group: str, payload: bytes) -> None:
        self._node.multicast(group, payload)

    async def reload(self) -> None:
        if not self._node.running:
            raise Unavailable("The engine is not connected.")
        self._network.reload(self._node.node_id)

    async def status(self) -> EngineStatus:
        node, ring = self._node, self._node.ring
        if not node.running or ring is None:
            return EngineStatus(running=False)
        nodes = tuple(member.node_id for member in ring.members)
        return EngineStatus(
            running=True,
            node_id=node.node_id,
            ring=ring.id,
            nodes=nodes,
            quorum=quorum.decide(node.votes, nodes, self._network.options, node.waiting_for_all),
            votes={node_id: node.votes.get(node_id, 0) for node_id in nodes},
            links=tuple(LinkStatus(peer, 0, peer in nodes) for peer in sorted(node.votes) if peer != node.node_id),
        )

    async def measure(self, wanted: Collection[tuple[int, int]]) -> LinkStats:
        """Reports one lossless link, whose latency is the node's injected delay."""
        node, ring = self._node, self._node.ring
        if not node.running or ring is None:
            return LinkStats()
        present = {member.node_id for member in ring.members}
        delay_us = max(1, round(node.delay_ms * 1000))
        known = [peer_id for peer_id, link in wanted if link == 0 and peer_id in node.votes]
        return LinkStats(tuple(LinkCount(each, 0, each in present, delay_us, delay_us, 1, mtu=1500) for each in known))
