"""Requests about nodes as machines: where one is, its figures, and calls carried to it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cluster.control.conversation import Handler
from cluster.control.node_requests import ForwardCall, LocateNode, NodeCounts, NodeHistory
from cluster.control.request import Request, as_plain
from cluster.errors import InvalidInput
from cluster.node.metrics.archive import FRAMES
from cluster.replica.tree import TREE_SIZE_MAX

if TYPE_CHECKING:
    from cluster.node.parts import Parts


def handlers(node: Parts) -> dict[type[Request], Handler]:
    forwarding = node.forwarding

    async def locate(request: LocateNode) -> Any:
        found = forwarding.locate(request.node)
        return {"name": found.name, "local": found.local}

    async def forward(request: ForwardCall) -> Any:
        return await forwarding.carry(request)

    async def history(request: NodeHistory) -> Any:
        if request.frame not in FRAMES:
            raise InvalidInput(f"There is no timeframe {request.frame[:20]!r}.")
        return node.archive.history(forwarding.locate(request.node).name, request.frame, maximum=request.maximum)

    async def counts(request: NodeCounts) -> Any:
        replica, scrub = node.local_store.replica, node.health.scrubbing.last
        store = {
            "phase": replica.phase.value,
            "bytes": replica.machine.tree.size,
            "bytes_max": TREE_SIZE_MAX,
            "entries": replica.machine.log.commit.index,
            "scrub": as_plain(scrub) if scrub is not None else None,
        }
        return {"store": store, "tasks": as_plain(node.task_counts.ended)}

    return {LocateNode: locate, ForwardCall: forward, NodeHistory: history, NodeCounts: counts}
