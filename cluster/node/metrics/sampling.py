"""Reads this host every two seconds, on the beat (`status/schedule.py`), and says so to the status group.

What is read is `samplers.py`; how counters become rates is `rates.py`.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable

from cluster.model import Sample
from cluster.node.lifecycle import NodeService
from cluster.node.metrics.rates import Readings
from cluster.node.status.messages import Sampled
from cluster.node.status.schedule import BEAT_S, until_beat_s


class Sampling(NodeService):
    """`recorded` is the number of this node's newest event; `read` is what is asked instead of this host, where the
    host is simulated. `extra` returns figures that other services keep."""

    def __init__(
        self,
        say: Callable[[Sampled], None],
        recorded: Callable[[], int],
        read: Callable[[float], Sample] | None = None,
        extra: Callable[[], dict[str, float]] = dict,
    ) -> None:
        self._extra = extra
        self._say, self._recorded, self._read = say, recorded, read or Readings().next

    async def watch(self) -> None:
        while True:
            reading = await asyncio.to_thread(self._read, time.time())
            self._say(Sampled(reading.time_s, reading.values | self._extra(), self._recorded()))
            await asyncio.sleep(until_beat_s(BEAT_S, time.time()))
