"""Polls one Ceph cluster, and keeps its latest state and its recent rates."""

from __future__ import annotations

import asyncio
import time
from collections import deque
from collections.abc import Callable
from datetime import date

from cluster.ceph import health, summary
from cluster.ceph.maps import Maps
from cluster.ceph.recovery import RecoveryTracker
from cluster.ceph.summary_types import Rates, Recovery, Summary
from cluster.errors import QuireError
from cluster.message import Message
from cluster.node.ceph.command_cache import CommandCache
from cluster.node.ceph.reading import Command, read_maps

STALE_S = 7.0  # a little longer than the wait for a dead manager
ANNOUNCE_EVERY_S = 5.0  # moves the charts along while nothing changes; they show a gap after ten seconds
HISTORY_S, HISTORY_MAX = 300, 300
SILENT = Message("The monitors are not responding.")


class Observer:
    """`maps` is None while Ceph does not respond, and `problem` is the reason. `complete` adds what Ceph lacks."""

    def __init__(
        self, command: Command, changed: Callable[[], None], complete: Callable[[Maps], Maps] | None = None
    ) -> None:
        self.maps: Maps | None = None
        self.problem: str = SILENT
        self.has_result = asyncio.Event()
        self.cache = CommandCache(command, time.monotonic)
        self._changed, self._complete, self._announced_s = changed, complete, 0.0
        self._history: deque[Rates] = deque(maxlen=HISTORY_MAX)
        self._tracker = RecoveryTracker()
        self._recovery: Recovery | None = None
        self._summary: Summary | None = None

    async def poll(self) -> None:
        overdue = asyncio.get_running_loop().call_later(STALE_S, self._show, None, SILENT)
        try:
            maps = await read_maps(self.cache.command)
        except QuireError as error:
            self.cache.clear()
            self._show(None, error.message)
        except Exception:
            self._show(None, SILENT)
            raise
        else:
            self._record(maps)
            self._show(self._complete(maps) if self._complete else maps, "")
        finally:
            overdue.cancel()

    def summary(self, full_in_days: int | None, *, is_external: bool = False) -> Summary:
        history = [each for each in self._history if each["time"] > time.time() - HISTORY_S]
        if self.maps is None:
            return {**summary.without_maps(health.unreachable(self.problem)), "history": history}
        self._summary = self._summary or summary.summarize(self.maps, date.today(), is_external=is_external)
        capacity = self._summary["capacity"]
        return {
            **self._summary,
            "capacity": {**capacity, "full_in_days": full_in_days} if capacity else None,
            "rates": history[-1] if history and self.maps.has_manager else None,
            "history": history,
            "recovery": self._recovery,
        }

    def _record(self, maps: Maps) -> None:
        self._recovery = self._tracker.update(maps, time.monotonic())
        if maps.has_manager:
            rates = summary.rates(maps, time.time())
            while self._history and self._history[-1]["time"] >= rates["time"]:
                self._history.pop()
            self._history.append(rates)

    def _show(self, maps: Maps | None, problem: str) -> None:
        self.has_result.set()
        if (maps, problem) != (self.maps, self.problem) or time.monotonic() - self._announced_s >= ANNOUNCE_EVERY_S:
            self.maps, self.problem, self._summary, self._announced_s = maps, problem, None, time.monotonic()
            self._changed()
