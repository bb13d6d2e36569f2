"""A deterministic test cluster: real replicas, memory disks and one message order, advanced only by the test.

`Cluster.settle` runs until nothing is pending. A test can stall disks, partition the nodes and inject any event.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable

from cluster.model import Member, RingId
from cluster.replica.effects import (
    Effect,
    Fetch,
    LeaveGroup,
    Multicast,
    Outcome,
    Persist,
    ReadReady,
    ReadRefused,
    Reply,
    SaveApplied,
)
from cluster.replica.events import (
    Delivered,
    Event,
    FetchFailed,
    HistoryFetched,
    Persisted,
    PersistFailed,
    Proposed,
    ReadRequested,
    TimerFired,
    ViewChanged,
)
from cluster.replica.machine import CONFIGURATION
from cluster.replica.messages import AnyMessage, decode, encode
from cluster.replica.operations import Command, Write, encode_body
from cluster.replica.replica import Phase, Replica
from cluster.replica.snapshot import Snapshot
from cluster.replica.tree import AnyOperation, Entry
from cluster.replica.writes import BATCH_TIMER
from cluster.store.base import first_point
from cluster.store.memory import MemoryDisk

LINEAGE = "6f1c0c52-lineage"
ALPHA, BETA, GAMMA, DELTA, EPSILON = 1, 2, 3, 4, 5


def nodelist(text: bytes) -> dict[int, int]:
    """Parse this harness's corosync.conf: node IDs with one vote each, such as `1 2 3`."""
    return {int(word): 1 for word in text.split()}


class Node:
    """A replica with its disk and the effects that it has returned."""

    def __init__(self, node_id: int, disk: MemoryDisk) -> None:
        self.node_id, self.disk = node_id, disk
        self.pid = node_id * 100
        self.effects: list[Effect] = []
        self.outbox: deque[bytes] = deque()
        self.outcomes: dict[str, Outcome] = {}
        self.readers: dict[str, ReadReady | ReadRefused] = {}
        self.fetches: list[Fetch] = []
        self.disk_works = True
        self.restart()

    def restart(self) -> None:
        """Start a new process from the state on disk."""
        self.pid += 1
        self.disk.cut()
        self.replica = Replica(self.disk.load(), nodelist, contact=f"node {self.node_id}")
        self.outbox.clear()
        self.disk.start(None, lambda ticket: self._feed(Persisted(ticket)), self._persist_failed)

    def _persist_failed(self, reason: str, errno: int) -> None:
        self._feed(PersistFailed(reason, errno))

    @property
    def member(self) -> Member:
        return Member(self.node_id, self.pid)

    def step(self, event: Event) -> list[Effect]:
        """Step the replica, and perform and return its effects."""
        effects = self.replica.step(event)
        for effect in effects:
            if isinstance(effect, Multicast):
                self.outbox.append(effect.payload)
            elif isinstance(effect, Persist):
                self.disk.persist(effect.ticket, effect.record)
            elif isinstance(effect, SaveApplied):
                self.disk.save_applied(effect.committed)
            elif isinstance(effect, Reply):
                self.outcomes[effect.request_id] = effect.outcome
            elif isinstance(effect, ReadReady | ReadRefused):
                self.readers |= dict.fromkeys(effect.read_ids, effect)
            elif isinstance(effect, Fetch):
                self.fetches.append(effect)
        self.effects += effects
        return effects

    def _feed(self, event: Event) -> None:
        self.step(event)

    def unsent(self) -> list[AnyMessage]:
        """The messages in the outbox."""
        return [decode(payload) for payload in self.outbox]

    def effects_of(self, kind: type[Effect]) -> list[Effect]:
        return [effect for effect in self.effects if isinstance(effect, kind)]

    def read(self, path: str) -> bytes | None:
        return self.replica.machine.tree.read(path)

    @property
    def phase(self) -> Phase:
        return self.replica.phase


class Cluster:
    """`groups` are the current partitions. A message reaches all nodes in its sender's group."""

    def __init__(self, *node_ids: int, blank: Iterable[int] = (), lineage: str = LINEAGE) -> None:
        self.nodes: dict[int, Node] = {}
        self.sequence = 0
        self.groups: list[tuple[int, ...]] = []
        self.requests = 0
        votes = dict.fromkeys(node_ids, 1)
        text = " ".join(map(str, node_ids)).encode()
        tree = (Entry(2, 0, CONFIGURATION, 2, 0, 0, text, 2),)
        for node_id in node_ids:
            snapshot = Snapshot(first_point(lineage), 2, 0, tree, dict(votes))
            self.add(MemoryDisk(lineage, node_id, snapshot, blank=False, at_once=False))
        for node_id in blank:
            self.add(MemoryDisk.blank(lineage, node_id, at_once=False))

    def __getitem__(self, node_id: int) -> Node:
        return self.nodes[node_id]

    def add(self, disk: MemoryDisk) -> None:
        self.nodes[disk.node_id] = Node(disk.node_id, disk)

    # --- views ------------------------------------------------------------------------------------------------------

    def change_view(self, *groups: tuple[int, ...], new_ring: bool = True) -> None:
        """Deliver a new view to each group, without settling."""
        if new_ring:
            self.sequence += 4
        self.groups = list(groups)
        for group in groups:
            members = tuple(sorted(self.nodes[node_id].member for node_id in group))
            for node_id in group:
                self.nodes[node_id].step(ViewChanged(RingId(self.sequence, group[0]), members))

    def form(self, *node_ids: int) -> None:
        """Form one view of these nodes, by default all, and settle."""
        self.change_view(node_ids or tuple(sorted(self.nodes)))
        self.settle()

    # --- running ----------------------------------------------------------------------------------------------------

    def deliver_one(self, sender: int) -> None:
        """Deliver the sender's oldest message to its group."""
        payload = self.nodes[sender].outbox.popleft()
        group = next((group for group in self.groups if sender in group), ())
        for node_id in group:
            self.nodes[node_id].step(Delivered(sender, payload))

    def flush(self, node_id: int) -> None:
        self.nodes[node_id].disk.complete()

    def settle(self) -> None:
        """Deliver, flush and fetch until nothing is pending. Stalled disks are skipped."""
        for _ in range(10_000):
            busy = False
            for node_id, node in sorted(self.nodes.items()):
                if node.outbox:
                    self.deliver_one(node_id)
                    busy = True
                if node.disk_works and node.disk.waiting:
                    self.flush(node_id)
                    busy = True
                if node.fetches:
                    self.serve(node, node.fetches.pop(0))
                    busy = True
            if not busy:
                return
        raise AssertionError("the replicas do not come to rest")

    def serve(self, node: Node, wanted: Fetch) -> None:
        source = self.nodes[wanted.source]
        if not any(node.node_id in group and wanted.source in group for group in self.groups):
            node.step(FetchFailed(wanted.epoch, "no answer"))
            return
        found = source.disk.history(wanted.have, wanted.want) if wanted.have else None
        if found is not None:
            node.step(HistoryFetched(wanted.epoch, found[0], None, found[1]))
            return
        machine = source.replica.machine
        missing = tuple(entry for entry in machine.log.suffix if entry.point.index <= wanted.want.index)
        node.step(HistoryFetched(wanted.epoch, None, machine.snapshot(), missing))

    def fire_state_timer(self, *node_ids: int) -> None:
        for node_id in node_ids:
            node = self.nodes[node_id]
            node.step(TimerFired(f"state {node.replica.view.id.hex()}"))

    def fire_batch_timer(self, node_id: int) -> None:
        self.nodes[node_id].step(TimerFired(BATCH_TIMER))

    # --- requests -----------------------------------------------------------------------------------------------------

    def propose(self, node_id: int, *operations: AnyOperation, request_id: str = "") -> str:
        """Propose a change without settling, and return its request ID."""
        self.requests += 1
        request_id = request_id or f"request-{self.requests}"
        self.nodes[node_id].step(Proposed(request_id, body_of_request(request_id, node_id, *operations)))
        return request_id

    def write(self, node_id: int, path: str, data: bytes) -> Outcome | None:
        """Write a file and settle. Returns the outcome, or None if there is none yet."""
        request_id = self.propose(node_id, Write(path, data))
        self.settle()
        return self.nodes[node_id].outcomes.get(request_id)

    def request_read(self, node_id: int) -> str:
        """Request a linearizable read without settling, and return its ID."""
        self.requests += 1
        read_id = f"reader-{self.requests}"
        self.nodes[node_id].step(ReadRequested(read_id))
        return read_id

    def configure(self, node_id: int, *node_ids: int) -> Outcome | None:
        """Commit a configuration that names these nodes."""
        return self.write(node_id, CONFIGURATION, " ".join(map(str, node_ids)).encode())

    def inject(self, sender: int, message: AnyMessage) -> None:
        """Send a message that the sender's replica did not produce."""
        self.nodes[sender].outbox.append(encode(message))


def body_of_request(request_id: str, node_id: int, *operations: AnyOperation, time_ms: int = 1_000) -> bytes:
    return encode_body(Command(request_id, node_id, time_ms, "alice@pve", "api", operations))


def left_group(effects: list[Effect]) -> bool:
    return any(isinstance(effect, LeaveGroup) for effect in effects)
