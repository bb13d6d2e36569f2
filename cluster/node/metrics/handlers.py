"""Handlers for the metrics of nodes."""

from __future__ import annotations

from dataclasses import dataclass

from cluster.control.node_requests import Counters, NodeCounts, NodeHistory, StoreCounters
from cluster.errors import InvalidInput
from cluster.node.access import require
from cluster.node.dispatch import handles
from cluster.node.forwarding import Forwarding
from cluster.node.metrics.archive import FRAMES, Archive
from cluster.node.store.local_store import LocalStore
from cluster.node.store.scrubbing import Scrubber
from cluster.node.tasks.counts import TaskCounts
from cluster.replica.tree import TREE_SIZE_MAX


@dataclass(frozen=True)
class MetricsHandlers:
    archive: Archive
    forwarding: Forwarding
    store: LocalStore
    scrubbing: Scrubber
    task_counts: TaskCounts

    @handles(NodeHistory, require.no_user)
    async def history(self, request: NodeHistory) -> list[dict[str, float]]:
        if request.frame not in FRAMES:
            raise InvalidInput(f"There is no timeframe {request.frame[:20]!r}.")
        return self.archive.history(self.forwarding.locate(request.node).name, request.frame, maximum=request.maximum)

    @handles(NodeCounts, require.no_user)
    async def counters(self, request: NodeCounts) -> Counters:
        store: StoreCounters = {
            "phase": self.store.replica.phase.value,
            "bytes": self.store.tree.size,
            "bytes_max": TREE_SIZE_MAX,
            "entries": self.store.replica.machine.log.commit.index,
            "scrub": self.scrubbing.last,
        }
        return {"store": store, "tasks": dict(self.task_counts.ended)}
