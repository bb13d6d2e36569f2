"""The current view of the cluster, from the engine's events; the status group's events go to the board."""

from __future__ import annotations

from cluster.engine.base import Delivered, EngineEvent, EngineLost, GroupChanged, QuorumChanged
from cluster.node.status.board import Board
from cluster.node.status.messages import GROUP
from cluster.node.status.refresh import StateRefresh
from cluster.node.store.local_store import LocalStore
from cluster.replica.views import Membership, View


class ViewTracker:
    def __init__(self, store: LocalStore, board: Board, refresh: StateRefresh) -> None:
        self._board, self._refresh, self._membership = board, refresh, Membership()
        self._view: View | None = None
        store.engine_event.connect(self._on_event)

    def current(self) -> View | None:
        return self._view

    def _on_event(self, event: EngineEvent) -> None:
        if isinstance(event, QuorumChanged):
            self._view = self._membership.quorum_changed(event.ring, event.nodes, event.quorum)
        elif isinstance(event, EngineLost):
            self._view = self._membership.engine_lost()
            self._board.lost()
        elif event.group == GROUP:
            self._board.hear(event)
        elif isinstance(event, GroupChanged):
            self._view = self._membership.group_changed(event.ring, event.members)
        if not isinstance(event, Delivered):
            self._refresh.soon()
