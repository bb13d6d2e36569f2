"""Link statistics for the loopback engine. Latency is the round trip of the node's own messages through the wire."""

from __future__ import annotations

import time
from collections.abc import Collection, Mapping

from cluster.engine.base import LinkCount, LinkStats
from cluster.model import TotemState

MTU = 65_535  # in bytes; nominal, because the wire is a stream


class LinkMeter:
    def __init__(self) -> None:
        self._sent = self._delivered = 0
        self._timed: tuple[int, float] | None = None  # the number and send time of the message being timed
        self._sum_us = self._max_us = self._samples = 0
        self._ring: frozenset[int] = frozenset()
        self._flaps: dict[int, int] = {}

    def on_sent(self) -> None:
        self._sent += 1
        if self._timed is None:
            self._timed = (self._sent, time.monotonic())

    def on_delivered(self) -> None:
        self._delivered += 1
        if self._timed is not None and self._delivered >= self._timed[0]:
            latency_us = max(1, round((time.monotonic() - self._timed[1]) * 1e6))
            self._sum_us, self._samples = self._sum_us + latency_us, self._samples + 1
            self._max_us, self._timed = max(self._max_us, latency_us), None

    def on_ring(self, nodes: Collection[int]) -> None:
        for gone in self._ring - frozenset(nodes):
            self._flaps[gone] = self._flaps.get(gone, 0) + 1
        self._ring = frozenset(nodes)

    def stats(self, addresses: Mapping[tuple[int, int], str]) -> LinkStats:
        """`addresses` has the peer's address for each (peer ID, link)."""
        average_us = self._sum_us // self._samples if self._samples else None
        links = (
            LinkCount(
                peer_id, link, peer_id in self._ring, average_us, self._max_us if self._samples else None,
                self._samples, self._samples, self._samples, 0, self._flaps.get(peer_id, 0), MTU,
                address,
            )
            for (peer_id, link), address in addresses.items()
        )  # fmt: skip
        return LinkStats(tuple(links), TotemState(retransmits=0))
