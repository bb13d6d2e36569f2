"""The nodes of a simulated cluster and the rings that they form. `simulated_network.py` decides all timing.

A node delivers its ring's items in order to its process (`on_event`), which can die while the node stays up.
"""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass
from typing import Protocol

from cluster.engine.base import (
    QUEUE_MESSAGES_MAX,
    Delivered,
    EngineEvent,
    EngineLost,
    GroupChanged,
    Listener,
    QuorumChanged,
    check_multicast,
)
from cluster.errors import Unavailable
from cluster.health.what_if import quorum
from cluster.model import Member, RingId


@dataclass(frozen=True, slots=True)
class Joined:
    group: str
    member: Member


@dataclass(frozen=True, slots=True)
class Left:
    group: str
    member: Member


@dataclass(frozen=True, slots=True)
class RingStarted:
    """The first item of every ring: the initial members of each group."""

    groups: dict[str, tuple[Member, ...]]


Item = Delivered | Joined | Left | RingStarted


class Ring:
    """One membership, and the total order of its items."""

    __slots__ = ("base", "id", "log", "members", "stalled_at_ms", "token_holder")

    def __init__(self, ring_id: RingId, members: list[SimulatedNode], started: RingStarted) -> None:
        self.id = ring_id
        self.members = members
        self.log: list[tuple[int, Item]] = [(ring_id.representative, started)]  # with their senders
        self.base = 0  # the index of `log[0]`
        self.stalled_at_ms: float | None = None  # when a broken ring loses its token
        self.token_holder: SimulatedNode | None = None  # until then, only this node's partition can send

    @property
    def length(self) -> int:
        return self.base + len(self.log)

    def compact(self) -> None:
        """Drop the items that all remaining members have delivered."""
        lowest = min((node.delivered for node in self.members if node.ring is self), default=self.length)
        del self.log[: lowest - self.base]
        self.base = lowest


def are_connected(one: SimulatedNode, other: SimulatedNode) -> bool:
    return one.up and other.up and one.side == other.side


def is_intact(ring: Ring) -> bool:
    """Whether all members are still in the ring and connected."""
    side = ring.members[0].side
    return all(node.ring is ring and node.up and node.side == side for node in ring.members)


def groups_of(members: list[SimulatedNode]) -> dict[str, tuple[Member, ...]]:
    groups: dict[str, list[Member]] = {}
    for node in members:
        for group in node.joined:
            groups.setdefault(group, []).append(node.member)
    return {group: tuple(sorted(listed)) for group, listed in sorted(groups.items())}


def recover(ring: Ring, together: list[SimulatedNode]) -> None:
    """Nodes that leave a ring together deliver all that any of them has up to the first gap, then only their own."""
    senders = {node.node_id for node in together}
    accepted: list[int] = []
    has_gap = False
    for index in range(min(node.delivered for node in together), ring.length):
        origin = ring.log[index - ring.base][0]
        if index == 0 or origin in senders:
            accepted.append(index)
        elif not any(node.holds(index) for node in together):
            has_gap = True
        elif not has_gap:
            accepted.append(index)
    for node in together:
        for index in [index for index in accepted if index >= node.delivered]:
            if node.ring is not ring:
                break
            node.delivered = index
            node.deliver(ring.log[index - ring.base][1])


class Network(Protocol):
    votes: dict[int, int]
    options: quorum.Options

    def boot(self, node_id: int) -> None: ...

    def request_token(self, node: SimulatedNode) -> None: ...

    def schedule_quorum(self, node: SimulatedNode) -> None: ...


class SimulatedNode:
    def __init__(self, network: Network, node_id: int) -> None:
        self._network = network
        self.node_id = node_id
        self.up = True
        self.side = 0
        self.delay_ms = 0.0
        self.ring_sequence = 0  # persistent: survives a crash
        self.votes: dict[int, int] = {}
        self.waiting_for_all = True
        self.ring: Ring | None = None
        self.delivered = 0  # items of the ring; 0 until the node has installed it
        self.received: set[int] = set()  # the indexes of items that arrived out of order
        self.groups: dict[str, set[Member]] = {}
        self.queue: deque[Item] = deque()
        self.awaits_token = False
        self.joined: set[str] = set()
        self._pid = 1000 * node_id
        self.member = Member(node_id, self._pid)
        self._requested: set[str] = set()
        self._on_event: Listener | None = None
        self._paused = False
        self._backlog: deque[EngineEvent] = deque()

    # --- called by the process ----------------------------------------------------------------------------------------

    @property
    def running(self) -> bool:
        return self._on_event is not None

    def start(self, on_event: Listener) -> None:
        """Start a new process, and boot the node if it is down."""
        self.stop()
        self._pid += 1
        self.member = Member(self.node_id, self._pid)
        self._on_event = on_event
        if self.up:
            self.votes = dict(self._network.votes)
            self._network.schedule_quorum(self)
        else:
            self._network.boot(self.node_id)

    def stop(self) -> None:
        """End the process. Its unsent messages are dropped, and it leaves its groups."""
        if not self.running:
            return
        self._end_process()
        leaves = [item for item in self.queue if isinstance(item, Left)]
        self.queue = deque([*leaves, *(Left(group, self.member) for group in sorted(self._requested))])
        self._requested.clear()
        self._network.request_token(self)

    def join(self, group: str) -> None:
        self._check_running()
        if group not in self._requested:
            self._requested.add(group)
            self._send(Joined(group, self.member))

    def leave(self, group: str) -> None:
        if group in self._requested:
            self._requested.discard(group)
            self.joined.discard(group)
            self._send(Left(group, self.member))

    def multicast(self, group: str, payload: bytes) -> None:
        self._check_running()
        check_multicast(group, payload, self._requested, is_full=len(self.queue) >= QUEUE_MESSAGES_MAX)
        self._send(Delivered(group, self.member, payload))

    def pause(self) -> None:
        """Buffer the process's events until `resume`. The node keeps running."""
        self._paused = True

    def resume(self) -> None:
        self._paused = False
        while self._backlog and not self._paused and self._on_event is not None:
            self._on_event(self._backlog.popleft())

    def _check_running(self) -> None:
        if not self.running:
            raise Unavailable("The engine is not connected.")

    def _send(self, item: Item) -> None:
        self.queue.append(item)
        self._network.request_token(self)

    def _end_process(self) -> None:
        self._on_event = None
        self._paused = False
        self._backlog.clear()
        self.joined.clear()

    # --- called by the network ----------------------------------------------------------------------------------------

    def crash(self, reason: str = "") -> None:
        """With a `reason`, the process survives and receives `EngineLost`."""
        on_event = self._on_event
        self._end_process()
        self._requested.clear()
        self.queue.clear()
        self.up = False
        self.ring = None
        self.received = set()
        if reason and on_event is not None:
            on_event(EngineLost(reason))

    def enter(self, ring: Ring) -> None:
        """The process sees the new ring when item 0 is delivered."""
        self.ring = ring
        self.ring_sequence = ring.id.sequence
        self.delivered = 0
        self.received = set()

    def holds(self, index: int) -> bool:
        return index < self.delivered or index in self.received

    def deliver_ready(self, ring: Ring) -> None:
        """Deliver in order, until a gap or until a listener takes the node out of the ring."""
        received = self.received
        while self.ring is ring and self.delivered in received:
            received.remove(self.delivered)
            self.deliver(ring.log[self.delivered - ring.base][1])

    def deliver(self, item: Item) -> None:
        self.delivered += 1
        if isinstance(item, Delivered):
            if item.group in self.joined:
                self._emit(item)
        elif isinstance(item, RingStarted):
            self.groups = {group: set(members) for group, members in item.groups.items()}
            for group in sorted(self.joined):
                self._emit_view(group)
            self._network.request_token(self)
        else:
            self._change_group(item)

    def report_quorum(self, ring: Ring) -> None:
        if self.ring is ring and self.running:
            nodes = tuple(node.node_id for node in ring.members)
            options = self._network.options
            self.waiting_for_all = quorum.still_waiting(self.votes, nodes, options, self.waiting_for_all)
            decided = quorum.decide(self.votes, nodes, options, self.waiting_for_all)
            self._emit(QuorumChanged(ring.id, nodes, decided))

    def _change_group(self, item: Joined | Left) -> None:
        members = self.groups.setdefault(item.group, set())
        if isinstance(item, Joined):
            members.add(item.member)
            if item.member == self.member and item.group in self._requested:
                self.joined.add(item.group)
        else:
            members.discard(item.member)
            if item.member == self.member:
                self.joined.discard(item.group)
        if item.group in self.joined:
            self._emit_view(item.group)

    def _emit_view(self, group: str) -> None:
        assert self.ring is not None
        self._emit(GroupChanged(group, self.ring.id, tuple(sorted(self.groups.get(group, ())))))

    def _emit(self, event: EngineEvent) -> None:
        if self._paused:
            self._backlog.append(event)
        elif self._on_event is not None:
            self._on_event(event)
