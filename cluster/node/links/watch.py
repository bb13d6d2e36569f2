"""Measures this node's links and publishes their states to the status group.

A link that goes up or down is published at once, and the figures on every beat. During a link change it measures more
often, because each step waits for all nodes' reports."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable

from cluster.corosync.conf import Document
from cluster.membership.links import trial as link_trial
from cluster.model import LinkState, TotemState
from cluster.node.host.interfaces import local_addresses
from cluster.node.lifecycle import NodeService
from cluster.node.links.readings import LinkReadings
from cluster.node.status.messages import Linked
from cluster.node.status.schedule import BEAT_S, until_beat_s
from cluster.node.store.local_store import LocalStore

MEASURE_EVERY_S, ON_TRIAL_S = (0.5, 1.0, 2.0), 0.2
LINKS_PER_S = 32  # each costs seven queries, and corosync pings less often in larger clusters
FEW = 16  # links
NOTABLE_US = 2000  # with few links, a latency change of this size is published at once


class LinkWatch(NodeService):
    def __init__(
        self, name: str, local_store: LocalStore, document: Callable[[], Document | None], say: Callable[[Linked], None]
    ):
        self._name, self._local_store, self._document, self._say = name, local_store, document, say
        self._readings = LinkReadings()
        self._states: tuple[LinkState, ...] = ()
        self._totem: TotemState | None = None
        self._published: tuple[tuple[object, ...], ...] = ()
        self._is_current = False

    def connected_peers(self) -> set[int]:
        """Empty while corosync does not report its links."""
        return {state.peer_id for state in self._states if state.connected and self._is_current}

    async def watch(self) -> None:
        """Measures on its own schedule, so that several nodes on one host do not all query corosync at once."""
        await asyncio.gather(self._measure_loop(), self._publish_loop())

    async def _measure_loop(self) -> None:
        while True:
            self._states, self._totem = await self.measure()
            if self._states and self._seen() != self._published:
                self._publish()
            await asyncio.sleep(self._pause_s())

    async def _publish_loop(self) -> None:
        while True:
            await asyncio.sleep(until_beat_s(BEAT_S, time.time()))
            if self._states:
                self._publish()

    def _publish(self) -> None:
        self._published = self._seen()
        self._say(Linked(self._states, self._totem, tuple(sorted(local_addresses()))))

    def _seen(self) -> tuple[tuple[object, ...], ...]:
        return tuple(_at_a_glance(state, few=len(self._states) <= FEW) for state in self._states)

    async def measure(self) -> tuple[tuple[LinkState, ...], TotemState | None]:
        """Returns the previous values while corosync is busy, and nothing on a standalone node."""
        wanted = self._wanted()
        if not wanted or not self._local_store.is_open or not self._local_store.connection.connected:
            return (), None
        measured = await self._local_store.connection.engine.measure(wanted)
        self._is_current = measured is not None
        if measured is None:
            return self._states, self._totem
        return self._readings.next(time.monotonic(), measured.links), measured.totem

    def _pause_s(self) -> float:
        return ON_TRIAL_S if self._on_trial() else pause_s(len(self._wanted()))

    def _on_trial(self) -> bool:
        return self._local_store.is_open and self._local_store.tree.find(link_trial.PATH) is not None

    def _wanted(self) -> tuple[tuple[int, int], ...]:
        document = self._document() if self._local_store.is_open else None
        nodes = document.nodes() if document is not None else ()
        return tuple((node.node_id, link.number) for node in nodes if node.name != self._name for link in node.links)


def pause_s(links: int) -> float:
    """The interval between measurements. A failed link must be shown within a second of the token timeout, which grows
    with the number of nodes."""
    return next((pause for pause in MEASURE_EVERY_S if links <= pause * LINKS_PER_S), MEASURE_EVERY_S[-1])


def _at_a_glance(state: LinkState, *, few: bool) -> tuple[object, ...]:
    """The values whose change is published at once."""
    slow = (state.latency_us or 0) // NOTABLE_US if few else 0
    return *state.standing, slow
