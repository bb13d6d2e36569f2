"""Simulated hardware for a real daemon (`runnode --simulated-hardware`): a server whose load is that of its guests.

Volumes and backups are real files. Only the sizes and usage of storages are simulated.
"""

from __future__ import annotations

import time
from collections.abc import Sequence

from cluster.model import MachineState, Sample
from cluster.node.simulation.figures import GIB, Host
from cluster.node.simulation.storages import usage
from cluster.storage.definition import Storage
from cluster.storage.measuring import Measured
from cluster.storage.usage import Usage

CORES, MEMORY = 16, 64 * GIB
IDLE_CORES, IDLE_MEMORY = 0.3, 3 * GIB


class SimulatedServer(Host):
    def __init__(self, name: str, seed: int) -> None:
        super().__init__(name, seed)
        self.cores, self.memory = CORES, MEMORY

    def sample_with_states(self, now_s: float, guests: Sequence[MachineState]) -> Sample:
        cores, memory = sum(each.cpu_cores for each in guests), sum(each.memory_host for each in guests)
        return self.sample_with_guests(now_s, cores, memory)

    def sample_with_guests(self, now_s: float, guest_cores: float, guest_memory: int) -> Sample:
        cpu = min(1.0, (IDLE_CORES + guest_cores) / self.cores)
        return self.sample_at(now_s, cpu, (IDLE_MEMORY + guest_memory) / self.memory)


class SimulatedSize:
    """A real directory that reports a simulated size."""

    def __init__(self, storage: Storage, node: str, seed: int) -> None:
        self._storage, self._node, self._seed = storage, node, seed
        self._real, self._is_ready = Measured(storage), storage.can.is_pool

    async def usage(self) -> Usage:
        if not self._is_ready:
            await self._real.usage()  # creates the storage's directories, or raises Unavailable
            self._is_ready = True
        return usage(self._storage, self._node, self._seed, time.time())

    async def close(self) -> None:
        await self._real.close()
