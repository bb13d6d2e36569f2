"""The membership as HA sees it: online nodes, majorities, the QDevice's vote and corosync's timeouts."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from typing import NamedTuple

from cluster.availability.timing import Timing
from cluster.corosync.conf import Document
from cluster.model import NodeState
from cluster.node.store.local_store import LocalStore
from cluster.replica.electorate import is_majority
from cluster.replica.views import View

TOKEN_MS, COEFFICIENT_MS, CONSENSUS = 3000, 650, 1.2  # corosync.conf(5)
MISSED_BEATS_MAX = 4


def timing_of(document: Document | None) -> Timing:
    def number(key: str, default: float) -> float:
        text = document.totem.get(key) if document is not None and document.totem is not None else ""
        return int(text) if text.isdecimal() else default

    extra_nodes = max(len(document.nodes()) - 2, 0) if document is not None else 0
    token_ms = number("token", TOKEN_MS) + extra_nodes * number("token_coefficient", COEFFICIENT_MS)
    return Timing((token_ms + number("consensus", CONSENSUS * token_ms)) / 1000)


class _Heartbeat(NamedTuple):
    sample_s: float | None  # the timestamp of a node's latest metrics
    beat: int  # this node's own heartbeat count when they arrived


class Membership:
    def __init__(self, name: str, local_store: LocalStore, view: Callable[[], View | None]) -> None:
        self._name, self._local_store, self._view = name, local_store, view
        self._beats = 0
        self._latest: dict[str, _Heartbeat] = {}

    def track_heartbeats(self, nodes: Iterable[NodeState]) -> None:
        """Detect hung daemons, which stay in the group but stop sending metrics.

        Time is counted in this node's own metrics, which take the same path, so a stalled ring marks no node as hung.
        """
        samples = {each.name: each.sample.time_s if each.sample else None for each in nodes}
        if samples.get(self._name) != self._latest.get(self._name, _Heartbeat(None, 0)).sample_s:
            self._beats += 1
        previous, self._latest = self._latest, {}
        for name in samples.keys() & {self._name, *self._names(self._local_store.replica.members)}:
            last = previous.get(name)
            is_unchanged = last is not None and last.sample_s == samples[name]
            self._latest[name] = previous[name] if is_unchanged else _Heartbeat(samples[name], self._beats)

    @property
    def timing(self) -> Timing:
        return timing_of(self._local_store.document())

    def online(self) -> frozenset[str]:
        hung = {name for name, (_, beat) in self._latest.items() if self._beats - beat >= MISSED_BEATS_MAX}
        return (self._names(self._local_store.replica.members) - hung) | {self._name}

    def in_ring(self) -> frozenset[str]:
        """corosync's members. While the view is unsettled all nodes count, so that none is powered off early."""
        view = self._view()
        if view is None or not view.settled:
            return frozenset(each.name for each in self._local_store.nodes())
        return self._names(view.nodes)

    def has_majority_without(self, names: Collection[str]) -> bool:
        return self._is_majority(self.online().difference(names))

    def is_quorum_critical(self) -> bool:
        return not self._is_majority({each.name for each in self._local_store.nodes()} - {self._name})

    def qdevice_quorate(self) -> bool | None:
        """Whether corosync is quorate, or None without a QDevice."""
        document, view = self._local_store.document(), self._view()
        quorum = document.root.only("quorum") if document is not None else None
        if quorum is None or quorum.only("device") is None:
            return None
        return view is not None and view.quorum is not None and view.quorum.quorate

    def _is_majority(self, names: Collection[str]) -> bool:
        nodes = self._local_store.nodes()
        present = [each.node_id for each in nodes if each.name in names]
        return bool(nodes) and is_majority({each.node_id: each.votes for each in nodes}, present)

    def _names(self, node_ids: Collection[int]) -> frozenset[str]:
        return frozenset(each.name for each in self._local_store.nodes() if each.node_id in node_ids)
