"""Chooses the node that sends a partition's notifications: the one with the lowest ID. Pure."""

from __future__ import annotations

from cluster.model import ClusterState

SETTLE_S = 15.0  # a node that boots or joins has no quorum for a moment


def has_quorum(state: ClusterState) -> bool:
    """Lowered expected votes do not end an outage."""
    if state.lowered and not (state.store and state.store.writable):
        return False
    return not state.in_cluster or (state.quorum is not None and state.quorum.quorate)


class Sender:
    def __init__(self) -> None:
        self._lost_s: float | None = None

    def is_local(self, state: ClusterState, now_s: float) -> bool:
        if has_quorum(state):
            self._lost_s = None
        else:
            self._lost_s = now_s if self._lost_s is None else self._lost_s
            if now_s - self._lost_s < SETTLE_S:
                return False
        own = state.node(state.local_node)
        return own is not None and all(own.node_id <= node.node_id for node in state.nodes if node.online)
