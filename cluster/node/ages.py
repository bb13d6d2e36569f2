"""Measures the age of trash entries, backups and snapshots without trusting the wall clock.

Two counters follow the monotonic clock, and are saved across restarts. The running time stops while the daemon is down,
so an age by it is never too high. The steady time also includes downtime of a plausible length, so it differs from the
wall clock by a constant until that clock is set. Losing the file only makes entries last longer.
"""

from __future__ import annotations

import asyncio
import logging
import threading
import time
from collections.abc import Callable, Collection, Mapping
from pathlib import Path

import msgspec

from cluster import codec
from cluster.backup.retention import CLOCK_SKEW_S
from cluster.deadline import wait_for_event
from cluster.errors import QuireError
from cluster.node.engine.corosync_files import write_durably
from cluster.node.lifecycle import NodeService

SAVE_EVERY_S, SAVE_PAUSE_S = 600.0, 1.0
DOWNTIME_MAX_S = 4 * 86400  # a longer gap may be a clock that is ahead
STAMPS_MAX = 50_000

log = logging.getLogger(__name__)


class _Stamp(msgspec.Struct, frozen=True, array_like=True):
    """When an entry was first seen: the running time, and the steady time minus the wall clock."""

    running_s: float
    offset_s: float


class _Saved(msgspec.Struct):
    running_s: float = 0.0
    steady_s: float = 0.0
    wall_s: float = 0.0
    scopes: dict[str, dict[str, _Stamp]] = {}


class Ages(NodeService):
    """A scope is a set of entries that are listed together, such as one guest's backups on one storage."""

    def __init__(self, path: Path, monotonic_s: Callable[[], float] = time.monotonic) -> None:
        self._path, self._monotonic_s = path, monotonic_s
        self._changed, self._writing = asyncio.Event(), threading.Lock()
        try:
            saved = msgspec.json.decode(path.read_bytes(), type=_Saved)
        except (OSError, msgspec.DecodeError):
            saved = _Saved()
        self._scopes = saved.scopes
        self._running_base_s = saved.running_s - monotonic_s()
        self._downtime_s = saved.steady_s - saved.running_s
        if 0 < (gap_s := time.time() - saved.wall_s) <= DOWNTIME_MAX_S:
            self._downtime_s += gap_s

    def observe(self, scope: str, names: Collection[str]) -> None:
        """Starts to measure the new names, and forgets those of the scope that are gone."""
        known = self._scopes.pop(scope, {})
        now = _Stamp(self._running_s(), self._offset_s())
        stamps = {name: known.get(name, now) for name in names}
        if stamps:
            self._scopes[scope] = stamps
        if stamps.keys() != known.keys():
            self._changed.set()

    def observe_dated(self, scope: str, dates_s: Mapping[str, int]) -> None:
        """Skips a new entry that is dated in the future, because nothing is known about its age."""
        known, latest_s = self._scopes.get(scope, {}), time.time() + CLOCK_SKEW_S
        self.observe(scope, [name for name, date_s in dates_s.items() if name in known or date_s <= latest_s])

    def age_s(self, scope: str, name: str) -> float:
        """The running time since the entry was first observed."""
        stamp = self._scopes.get(scope, {}).get(name)
        return max(self._running_s() - stamp.running_s, 0.0) if stamp else 0.0

    def shifts_s(self, scope: str) -> dict[str, int]:
        """How far the clock was set since each entry was first observed. Empty while the clock is steady."""
        offset_s = self._offset_s()
        shifts_s = {name: round(stamp.offset_s - offset_s) for name, stamp in self._scopes.get(scope, {}).items()}
        return {name: shift_s for name, shift_s in shifts_s.items() if abs(shift_s) > CLOCK_SKEW_S}

    async def watch(self) -> None:
        while True:
            await wait_for_event(self._changed, SAVE_EVERY_S)
            self._changed.clear()
            await self._save()
            await asyncio.sleep(SAVE_PAUSE_S)

    async def close(self) -> None:
        await self._save()

    def _running_s(self) -> float:
        return self._running_base_s + self._monotonic_s()

    def _offset_s(self) -> float:
        return self._running_s() + self._downtime_s - time.time()

    async def _save(self) -> None:
        count = sum(map(len, self._scopes.values()))
        while count > STAMPS_MAX:  # the scopes of deleted guests come first, because they are no longer observed
            count -= len(self._scopes.pop(next(iter(self._scopes))))
        running_s = self._running_s()
        data = codec.to_json(_Saved(running_s, running_s + self._downtime_s, time.time(), self._scopes))
        await asyncio.to_thread(self._write, data)

    def _write(self, data: bytes) -> None:
        try:
            with self._writing:
                write_durably(self._path, data, 0o600)
        except (OSError, QuireError) as error:  # a full disk must not stop the daemon
            log.warning("%s cannot be written: %s", self._path, error)
