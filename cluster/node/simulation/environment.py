"""Chooses between this host and its simulated counterparts, for the demo and for tests."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, nullcontext
from typing import TYPE_CHECKING

from cluster.model import MachineState, Sample
from cluster.node.engine.backend import Backend
from cluster.node.lifecycle import NodeService
from cluster.node.metrics.archive import Archive
from cluster.node.options import Options
from cluster.node.simulation.hardware import SimulatedServer, SimulatedSize
from cluster.node.simulation.storages import SimulatedLook
from cluster.node.simulation.world import World
from cluster.node.storage.known_mounts import OnKnownMount
from cluster.node.storage.watch import Looks
from cluster.storage.definition import REPOSITORY, Storage
from cluster.storage.measuring import Measured
from cluster.storage.pools.measuring import MeasuredPool
from cluster.storage.restic_repository import MeasuredRepository
from cluster.storage.shares.mounting import Share
from cluster.storage.simulated import SimulatedVolumes

if TYPE_CHECKING:
    from cluster.node.ceph.simulated.storage import SimulatedCephStorage


class Environment(NodeService):
    """`world` simulates a whole cluster; `server` only the hardware of this node."""

    def __init__(self, options: Options, backend: Backend, archive: Archive) -> None:
        self._options, self._archive = options, archive
        self.world = backend if isinstance(backend, World) else None
        self.server = SimulatedServer(options.name, options.seed) if options.simulated_hardware else None
        host = self.world.host if self.world else self.server
        self.simulated_memory = host.memory if host else 0
        self._volumes: dict[str, SimulatedVolumes] = {}

    async def watch(self) -> None:
        if self.world:
            await self.world.fill(self._archive)

    async def close(self) -> None:
        if self.world:
            await self.world.end()

    def simulated_volumes(self, storage: Storage) -> AbstractContextManager[SimulatedVolumes | None]:
        """A node with simulated hardware has real directories, but no real pools."""
        if ceph := self._simulated_ceph(storage):
            return ceph.volumes()
        if self._options.engine == "simulated" or (self.server and storage.can.is_pool):
            return nullcontext(self._volumes.setdefault(storage.name, SimulatedVolumes(storage)))
        return nullcontext()

    def _simulated_ceph(self, storage: Storage) -> SimulatedCephStorage | None:
        if storage.kind not in ("rbd", "cephfs") or not self._options.simulates_ceph:
            return None
        from cluster.node.ceph.simulated.storage import find

        return find(self._options, storage)

    def storage_probe(self, storage: Storage) -> Looks:
        name, seed = self._options.name, self._options.seed
        if ceph := self._simulated_ceph(storage):
            return ceph
        if self.world:
            return SimulatedLook(storage, name, seed, time.time)
        if self.server:
            return SimulatedSize(storage, name, seed)
        if storage.can.is_pool:
            return MeasuredPool(storage)
        if storage.kind == "dir":
            # A missing repository must not take guest disks offline.
            needs_repository = REPOSITORY in storage.properties and storage.content == ("backup",)
            measured = MeasuredRepository(storage) if needs_repository else Measured(storage)
            return OnKnownMount(measured, self._options.state_dir / "storage-mounts")
        return Share(storage) if storage.can.is_mounted and self._options.engine == "corosync" else Measured(storage)

    def sampler(self, guest_states: Callable[[], Sequence[MachineState]]) -> Callable[[float], Sample] | None:
        """None if the host is real."""
        if self.world:
            return self.world.host.sample
        if (server := self.server) is None:
            return None
        return lambda now_s: server.sample_with_states(now_s, guest_states())
