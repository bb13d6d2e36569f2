"""Measures a pool through a worker process, which stays between measurements."""

from __future__ import annotations

import time

from cluster.errors import QuireError, Unavailable
from cluster.process.pool import ProcessPool
from cluster.storage import worker_calls
from cluster.storage.definition import Storage
from cluster.storage.usage import Usage

CEPH_S, LOCAL_S = 12.0, 30.0  # LVM waits for the lock of any command that is changing the volume group
LOCAL_EVERY_S = 7.0  # lvs scans all devices


class MeasuredPool:
    """`storage` has its secrets."""

    def __init__(self, storage: Storage) -> None:
        self._storage, self._processes = storage, ProcessPool()
        self._last: tuple[float, Usage | Unavailable] | None = None

    async def usage(self) -> Usage:
        """Raises Unavailable with the reason."""
        if self._last is None or self._storage.shared or time.monotonic() > self._last[0] + LOCAL_EVERY_S:
            self._last = time.monotonic(), await self._measure()
        if isinstance(result := self._last[1], Unavailable):
            raise Unavailable(result.message)
        return result

    async def close(self) -> None:
        await self._processes.close()

    async def _measure(self) -> Usage | Unavailable:
        timeout_s = CEPH_S if self._storage.shared else LOCAL_S
        try:
            return Usage(**await worker_calls.ask(self._processes, self._storage, "usage", {}, timeout_s))
        except QuireError as error:
            return Unavailable(error.message)
