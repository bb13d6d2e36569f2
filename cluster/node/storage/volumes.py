"""Runs volume operations in worker processes, with limits on their time and number.

Short and long operations have separate limits, so that a long copy does not block listings. A storage that is known to
be unresponsive is not accessed.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from typing import Any

from cluster.guests.foreign_data import deletion_notice
from cluster.node.lifecycle import NodeService
from cluster.node.signals import AsyncSignal, Signal
from cluster.node.storage.watch import StorageWatch
from cluster.process.pool import ProcessPool
from cluster.storage import worker_calls
from cluster.storage.definition import Storage
from cluster.storage.simulated import SimulatedVolumes
from cluster.storage.volumes import act

LOOK_S, WORK_S = 25.0, 6 * 3600.0
LOOKS_AT_ONCE, WORKS_AT_ONCE = 2, 4
# Not `fill`: a guest that starts with lowered expected votes rewrites its own cloud-init drive and TPM state.
_CHANGES = frozenset({
    "allocate", "become_base", "copy", "describe", "drop_snapshots", "duplicate", "fence", "free", "hand_over", "link",
    "rename", "resize", "snapshot", "take",
})  # fmt: skip

log = logging.getLogger(__name__)


# Yields a storage's simulated volumes, or None if it is real. Other nodes see the changes afterwards.
Simulation = Callable[[Storage], AbstractContextManager[SimulatedVolumes | None]]


@dataclass
class _Lanes:
    look: ProcessPool = field(default_factory=lambda: ProcessPool(LOOKS_AT_ONCE))
    work: ProcessPool = field(default_factory=lambda: ProcessPool(WORKS_AT_ONCE))


class NodeVolumes(NodeService):
    def __init__(self, storages: StorageWatch, simulation: Simulation) -> None:
        self._storages, self.simulation = storages, simulation
        self._lanes: dict[str, _Lanes] = {}
        self.freeing: AsyncSignal[[str]] = AsyncSignal()  # a volume ID; NFS and SMB cannot delete files that are open
        self.snapshots_deleted: Signal[[str]] = Signal()  # a log line; many deletions have no task

    async def look(self, storage: str, name: str, /, **given: Any) -> Any:
        """Runs a short operation of `cluster/storage/volumes.py`. Raises its errors, NotFound and Unavailable."""
        await self._storages.settled(storage)
        return await self._storages.while_responding(storage, lambda: self._ask(storage, name, given, LOOK_S))

    async def work(self, storage: str, name: str, /, **given: Any) -> Any:
        """The same, for an operation that may take hours. Once begun, it is not canceled if the storage is slow."""
        if name == "free":  # a rollback must not give up on a storage that is only busy
            return await self._free(storage, given["name"])
        await self._storages.settled(storage)
        await self._storages.check_responding(storage)
        return await self._ask(storage, name, given, WORK_S)

    async def _free(self, storage: str, name: str) -> Any:
        await self.freeing.emit(volume := f"{storage}:{name}")
        if parts := await self._ask(storage, "free", {"name": name}, WORK_S):
            log.warning("%s", deletion_notice(volume, parts, limit=None))
            self.snapshots_deleted.emit(deletion_notice(volume, parts))
        return parts

    def is_simulated(self, storage: Storage) -> bool:
        with self.simulation(storage) as volumes:
            return volumes is not None

    async def close(self) -> None:
        lanes = [each for both in self._lanes.values() for each in (both.look, both.work)]
        await asyncio.gather(*(each.close() for each in lanes))

    async def _ask(self, storage: str, name: str, given: Mapping[str, Any], timeout_s: float) -> Any:
        if name in _CHANGES:
            await self._storages.check_changeable(storage)
        found = self._storages.with_secrets(self._storages.here(storage))
        with self.simulation(found) as simulated:
            if simulated:
                return act(simulated, name, given)
        lanes = self._lanes.setdefault(storage, _Lanes())
        return await worker_calls.ask(lanes.work if timeout_s == WORK_S else lanes.look, found, name, given, timeout_s)
