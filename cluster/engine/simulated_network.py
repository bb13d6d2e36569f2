"""A deterministic discrete-event simulation of corosync's rings, with extended virtual synchrony.

The seed decides latencies, packet loss, failure detection times, who holds the token when a ring breaks, and whether
quorum is reported before or after the view.
"""

from __future__ import annotations

import heapq
import random
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from cluster.engine.simulated_node import Ring, RingStarted, SimulatedNode, are_connected, groups_of, is_intact, recover
from cluster.health.what_if.quorum import Options
from cluster.model import RingId

LOG_LENGTH_MAX = 4096
SEQUENCE_STEP = 4


@dataclass(frozen=True, slots=True)
class Timing:
    """The defaults model a LAN with a token timeout of 1 s."""

    token_round_ms: tuple[float, float] = (0.05, 0.6)  # until a node may send
    latency_min_ms: float = 0.2
    latency_mean_ms: float = 0.6  # in addition to the minimum
    loss_rate: float = 0.02  # lost messages are retransmitted
    resend_max_ms: float = 300.0
    break_ms: tuple[float, float] = (1000.0, 3000.0)  # token timeout and consensus
    merge_ms: tuple[float, float] = (100.0, 600.0)
    stall_max_ms: float = 2.0  # how long the token keeps circulating after a partition
    skew_max_ms: float = 10.0  # between two nodes installing the same ring
    quorum_skew_max_ms: float = 20.0
    window: int = 32  # messages a node sends per token


class SimulatedNetwork:
    """`votes` is the nodelist, by node ID. A change takes effect with `reload`."""

    def __init__(
        self, seed: int, votes: Mapping[int, int], timing: Timing | None = None, options: Options | None = None
    ) -> None:
        self.random = random.Random(seed)
        self.votes = dict(votes)
        self.timing = timing or Timing()
        self.options = options or Options()
        self.now_ms = 0.0
        self.events = 0  # performed so far
        self._schedule: list[tuple[float, int, Callable[..., None], tuple[Any, ...]]] = []
        self._scheduled = 0
        self._topology = 0  # a version that cancels the ring formation of earlier topologies
        self._nodes: dict[int, SimulatedNode] = {}
        for node_id in sorted(votes):
            self.node(node_id)

    def node(self, node_id: int) -> SimulatedNode:
        """Creates the node on first use."""
        if node_id not in self._nodes:
            self._nodes[node_id] = SimulatedNode(self, node_id)
            self._nodes = dict(sorted(self._nodes.items()))
            self._nodes[node_id].votes = dict(self.votes)
            self._topology_changed()
        return self._nodes[node_id]

    @property
    def nodes(self) -> tuple[SimulatedNode, ...]:
        return tuple(self._nodes.values())

    # --- time ---------------------------------------------------------------------------------------------------------

    def at(self, delay_ms: float, action: Callable[..., None], *arguments: Any) -> None:
        """Schedule a call. Calls that are due at the same time run in FIFO order."""
        self._scheduled += 1
        heapq.heappush(self._schedule, (self.now_ms + delay_ms, self._scheduled, action, arguments))

    def step(self) -> bool:
        """Run the next scheduled call. Returns False if there is none."""
        if not self._schedule:
            return False
        self.now_ms, _, action, arguments = heapq.heappop(self._schedule)
        self.events += 1
        action(*arguments)
        return True

    def run_for(self, duration_ms: float) -> None:
        end_ms = self.now_ms + duration_ms
        while self._schedule and self._schedule[0][0] <= end_ms:
            self.step()
        self.now_ms = end_ms

    def run_until(self, predicate: Callable[[], bool], limit_ms: float = 60_000.0) -> bool:
        """Returns False if the predicate does not hold within the limit."""
        end_ms = self.now_ms + limit_ms
        while not predicate():
            if not self._schedule or self._schedule[0][0] > end_ms:
                self.now_ms = end_ms
                return predicate()
            self.step()
        return True

    # --- faults -------------------------------------------------------------------------------------------------------

    def split(self, sides: Sequence[Sequence[int]]) -> None:
        """Partition the network. Unlisted nodes form one more side."""
        side_of = {node_id: number for number, side in enumerate(sides, start=1) for node_id in side}
        for node in self.nodes:
            node.side = side_of.get(node.node_id, 0)
        self._topology_changed()

    def isolate(self, node_id: int) -> None:
        self._nodes[node_id].side = -node_id
        self._topology_changed()

    def heal(self) -> None:
        self.split([])

    def crash(self, node_id: int) -> None:
        """Power off the node."""
        self._down(node_id, "")

    def lose(self, node_id: int) -> None:
        """Fail the node's transport. Its process survives and receives `EngineLost`."""
        self._down(node_id, "The simulated transport is gone.")

    def boot(self, node_id: int) -> None:
        """Power on the node, without a process."""
        node = self._nodes[node_id]
        if not node.up:
            node.up = True
            node.waiting_for_all = True
            node.votes = dict(self.votes)
            self._topology_changed()

    def kill(self, node_id: int) -> None:
        """Kill the node's process. The node stays in its ring."""
        self._nodes[node_id].stop()

    def delay(self, node_id: int, extra_ms: float) -> None:
        """Delay everything that the node receives."""
        self._nodes[node_id].delay_ms = extra_ms

    def reload(self, node_id: int) -> None:
        """Make every member of the node's ring load the current votes."""
        ring = self._nodes[node_id].ring
        for node in ring.members if ring is not None else ():
            self.at(self.random.random() * self.timing.skew_max_ms, self._load_votes, node, ring)

    def _down(self, node_id: int, reason: str) -> None:
        node = self._nodes[node_id]
        if node.up:
            node.crash(reason)
            self._topology_changed()

    # --- message transport --------------------------------------------------------------------------------------------

    def request_token(self, node: SimulatedNode) -> None:
        """Schedule the token's arrival at a node that has something to send."""
        if node.queue and not node.awaits_token:
            node.awaits_token = True
            low, high = self.timing.token_round_ms
            self.at(low + self.random.random() * (high - low), self._on_token, node)

    def _on_token(self, node: SimulatedNode) -> None:
        node.awaits_token = False
        ring = node.ring
        if ring is None or node.delivered == 0 or not self._may_send(node, ring):
            return  # rescheduled when the node installs its ring or the partition heals
        first = ring.length
        for _ in range(min(len(node.queue), self.timing.window)):
            ring.log.append((node.node_id, node.queue.popleft()))
        for receiver in ring.members:
            self.at(self._latency_ms(node, receiver), self._arrive, ring, receiver, node, first, ring.length)
        if len(ring.log) > LOG_LENGTH_MAX:
            ring.compact()
        self.request_token(node)

    def _may_send(self, node: SimulatedNode, ring: Ring) -> bool:
        if ring.stalled_at_ms is None:
            return True
        has_token = ring.token_holder is not None and are_connected(node, ring.token_holder)
        return has_token and self.now_ms < ring.stalled_at_ms

    def _latency_ms(self, sender: SimulatedNode, receiver: SimulatedNode) -> float:
        timing, chance = self.timing, self.random.random
        if sender is receiver:
            return timing.latency_min_ms
        latency_ms = timing.latency_min_ms + self.random.expovariate(1.0) * timing.latency_mean_ms + receiver.delay_ms
        return latency_ms + (chance() * timing.resend_max_ms if chance() < timing.loss_rate else 0.0)

    def _arrive(self, ring: Ring, receiver: SimulatedNode, sender: SimulatedNode, first: int, end: int) -> None:
        if receiver.ring is not ring:
            return
        if receiver is not sender and not self._reachable(ring, receiver, sender, end - 1):
            self.at(self.timing.resend_max_ms, self._arrive, ring, receiver, sender, first, end)
            return
        receiver.received.update(range(max(first, receiver.delivered), end))
        receiver.deliver_ready(ring)

    def _reachable(self, ring: Ring, receiver: SimulatedNode, sender: SimulatedNode, index: int) -> bool:
        """Whether item `index` can arrive from its sender, or as another node's retransmission."""
        if sender.ring is ring and are_connected(receiver, sender):
            return True
        holders = (other for other in ring.members if other.ring is ring and other.holds(index))
        return any(are_connected(receiver, other) for other in holders)

    # --- rings --------------------------------------------------------------------------------------------------------

    def schedule_quorum(self, node: SimulatedNode) -> None:
        """Quorum is not ordered with the group's events."""
        if node.ring is not None:
            self.at(self.random.random() * self.timing.quorum_skew_max_ms, node.report_quorum, node.ring)

    def _load_votes(self, node: SimulatedNode, ring: Ring) -> None:
        if node.ring is ring:
            node.votes = dict(self.votes)
            node.report_quorum(ring)

    def _topology_changed(self) -> None:
        """Stall the broken rings, and schedule the formation of new ones."""
        self._topology += 1
        broken = False
        for ring in self._rings():
            if is_intact(ring):
                ring.stalled_at_ms = None
                for node in ring.members:
                    self.request_token(node)
            else:
                broken = True
                self._stall(ring)
        low, high = self.timing.break_ms if broken else self.timing.merge_ms
        self.at(low + self.random.random() * (high - low), self._form_rings, self._topology)

    def _stall(self, ring: Ring) -> None:
        if ring.stalled_at_ms is None:
            ring.stalled_at_ms = self.now_ms + self.random.random() * self.timing.stall_max_ms
            ring.token_holder = self.random.choice([node for node in ring.members if node.ring is ring])

    def _rings(self) -> list[Ring]:
        """The current rings, in the order of node IDs."""
        return list({id(node.ring): node.ring for node in self.nodes if node.ring is not None}.values())

    def _form_rings(self, topology: int) -> None:
        if topology != self._topology:
            return
        sides: dict[int, list[SimulatedNode]] = {}
        for node in self.nodes:
            if node.up:
                sides.setdefault(node.side, []).append(node)
        for side in sides.values():
            ring = side[0].ring
            if ring is None or not is_intact(ring) or ring.members != side:
                self._new_ring(side)

    def _new_ring(self, side: list[SimulatedNode]) -> None:
        old_rings: dict[int, tuple[Ring, list[SimulatedNode]]] = {}
        for node in side:
            if node.ring is not None:
                old_rings.setdefault(id(node.ring), (node.ring, []))[1].append(node)
        for ring, together in old_rings.values():
            recover(ring, together)
        members = [node for node in side if node.up]  # a listener may have crashed one
        if not members:
            return
        sequence = max(node.ring_sequence for node in members) + SEQUENCE_STEP
        ring = Ring(RingId(sequence, members[0].node_id), members, RingStarted(groups_of(members)))
        for node in members:
            node.enter(ring)
        for node in members:
            skew_ms = self.random.random() * self.timing.skew_max_ms
            self.at(skew_ms + node.delay_ms, self._arrive, ring, node, node, 0, 1)
            self.schedule_quorum(node)
