"""The usage and the volumes of a storage on the simulated Ceph. All nodes see the same ones."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from dataclasses import dataclass

from cluster.errors import Unavailable
from cluster.node.ceph.simulated import placement
from cluster.node.ceph.simulated.files import NOT_RESPONDING, Files
from cluster.node.ceph.simulated.host import NETWORK
from cluster.node.ceph.simulated.state import Contents, State
from cluster.node.options import Options
from cluster.storage.definition import Storage
from cluster.storage.simulated import SimulatedVolumes
from cluster.storage.usage import Usage


@dataclass(frozen=True)
class SimulatedCephStorage:
    storage: Storage
    files: Files

    async def usage(self) -> Usage:
        with self.files.cluster() as state:
            pool = self._pool(state)
            return Usage(state.stored(pool) + state.available(pool), state.stored(pool), state.available(pool))

    @contextlib.contextmanager
    def volumes(self) -> Iterator[SimulatedVolumes]:
        with self.files.cluster() as state:
            contents = state.contents.setdefault(self._pool(state), Contents())
            yield SimulatedVolumes(self.storage, contents.kept, contents.snapshots, contents.texts)

    async def close(self) -> None:
        """It holds nothing open."""

    def _pool(self, state: State) -> str:
        name = self.storage.properties.get("pool", "rbd")
        if self.storage.kind == "cephfs":
            wanted = self.storage.properties.get("fs-name")
            name = next((data for each, (_, data) in state.file_systems.items() if wanted in (each, None)), "")
        if (
            not state.quorum()
            or not (pool := state.pools.get(name))
            or placement.copies(state, pool) < pool["min_size"]
        ):
            raise Unavailable(NOT_RESPONDING)
        return name


def find(options: Options, storage: Storage) -> SimulatedCephStorage | None:
    """None for a storage on a real Ceph cluster."""
    files, monitors = Files(options), storage.properties.get("monhost", "")
    is_own = not monitors or NETWORK in monitors or storage.properties.get("username", "").startswith("quire.")
    # A node that has just joined is not configured yet, and must not connect to the invented addresses.
    return SimulatedCephStorage(storage, files) if NETWORK in monitors or (is_own and files.host().fsid) else None
