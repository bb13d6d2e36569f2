"""What high availability takes from the cluster's make-up: who is there, who can be done without, corosync's times."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable

from cluster.availability.timing import Timing
from cluster.corosync.conf import Document
from cluster.model import NodeState
from cluster.node.store.local_store import LocalStore
from cluster.replica.electorate import is_majority
from cluster.replica.views import View

TOKEN_MS, COEFFICIENT_MS, CONSENSUS = 3000, 650, 1.2  # corosync.conf(5)
SILENT_BEATS = 4


def timing_of(document: Document | None) -> Timing:
    def number(key: str, default: float) -> float:
        text = document.totem.get(key) if document is not None and document.totem is not None else ""
        return int(text) if text.isdecimal() else default

    more = max(len(document.nodes()) - 2, 0) if document is not None else 0
    token_ms = number("token", TOKEN_MS) + more * number("token_coefficient", COEFFICIENT_MS)
    return Timing((token_ms + number("consensus", CONSENSUS * token_ms)) / 1000)


class Membership:
    def __init__(self, name: str, local_store: LocalStore, view: Callable[[], View | None]) -> None:
        self._name, self._local_store, self._view = name, local_store, view
        self._beats = 0
        self._heard: dict[str, tuple[float | None, int]] = {}  # by node: its last figures, and at which own beat

    def hear(self, nodes: Iterable[NodeState]) -> None:
        """A daemon that hangs stays in the group, and only its figures cease. They are counted against this node's
        own, which come by the same way: a ring that stands still makes nobody silent."""
        said = {each.name: each.sample.time_s if each.sample else None for each in nodes}
        if said.get(self._name) != self._heard.get(self._name, (None,))[0]:
            self._beats += 1
        there, before = self._named(self._local_store.replica.members) | {self._name}, self._heard
        self._heard = {
            name: before[name] if name in before and before[name][0] == at_s else (at_s, self._beats)
            for name, at_s in said.items()
            if name in there
        }

    @property
    def timing(self) -> Timing:
        return timing_of(self._local_store.document())

    def online(self) -> frozenset[str]:
        hanging = {name for name, (_, beat) in self._heard.items() if self._beats - beat >= SILENT_BEATS}
        return (self._named(self._local_store.replica.members) - hanging) | {self._name}

    def in_ring(self) -> frozenset[str]:
        """All of them while corosync has not said the same as the store's group."""
        view = self._view()
        if view is None or not view.settled:
            return frozenset(each.name for each in self._local_store.nodes())
        return self._named(view.nodes)

    def has_majority_without(self, names: Collection[str]) -> bool:
        """Of those that are there now."""
        return self._are_enough(self.online().difference(names))

    def is_indispensable(self) -> bool:
        return not self._are_enough({each.name for each in self._local_store.nodes()} - {self._name})

    def witnessed(self) -> bool | None:
        """None without a witness."""
        document, view = self._local_store.document(), self._view()
        quorum = document.root.only("quorum") if document is not None else None
        if quorum is None or quorum.only("device") is None:
            return None
        return view is not None and view.quorum is not None and view.quorum.quorate

    def _are_enough(self, names: Collection[str]) -> bool:
        nodes = self._local_store.nodes()
        there = [each.node_id for each in nodes if each.name in names]
        return bool(nodes) and is_majority({each.node_id: each.votes for each in nodes}, there)

    def _named(self, node_ids: Collection[int]) -> frozenset[str]:
        return frozenset(each.name for each in self._local_store.nodes() if each.node_id in node_ids)
