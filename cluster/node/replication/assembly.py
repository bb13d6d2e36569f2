"""The replication service: wires up its parts and runs the jobs.

A guest's node sends replicas (`runs.py`, `run.py`, `snapshots.py`). A job's target stores them (`receiver.py`),
activates them (`takeover.py`) and deletes unused ones (`sweeper.py`).
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable

from cluster.alerts.condition import Condition
from cluster.control.line import Line
from cluster.deadline import wait_for_event
from cluster.errors import Conflict, QuireError
from cluster.guests.keys import Kind
from cluster.hypervisor.base import Run
from cluster.model import ClusterState
from cluster.node.guests.assembly import Guests
from cluster.node.lifecycle import NodeService
from cluster.node.migration.calls import Answer
from cluster.node.options import Options
from cluster.node.replication import status
from cluster.node.replication.edits import Edits
from cluster.node.replication.local import LocalReplicas
from cluster.node.replication.messages import CopyCall
from cluster.node.replication.receiver import Receiver
from cluster.node.replication.run import Source
from cluster.node.replication.runs import Runs
from cluster.node.replication.snapshots import Snapshots
from cluster.node.replication.sweeper import Sweeper
from cluster.node.replication.takeover import Takeover
from cluster.node.storage.watch import StorageWatch
from cluster.node.store.api_store import ApiStore
from cluster.node.store.local_store import LocalStore
from cluster.replication import jobs
from cluster.replication.jobs import Job

LOOK_EVERY_S = 5.0

log = logging.getLogger(__name__)


class Replication(NodeService):
    def __init__(
        self,
        options: Options,
        store: LocalStore,
        state: Callable[[], ClusterState | None],
        storages: StorageWatch,
        guests: Guests,
    ) -> None:
        self._store, self._state, self._guests = store, state, guests
        files, disks, api = guests.files, guests.disks, ApiStore(store)
        folder, is_simulated = options.state_dir / "replication", options.engine == "simulated"
        self._wake, self._conditions = asyncio.Event(), tuple[Condition, ...]()
        transfers, leftovers = guests.migration.transfers, guests.migration.leftovers
        local = LocalReplicas(files, api, storages, disks, self._run_of, is_simulated)
        self._takeover, self._sweeper = Takeover(local, leftovers), Sweeper(local)
        self._receiver = Receiver(local, self._takeover, transfers, leftovers)
        self.forget_lost = self._sweeper.forget_lost
        self._snapshots = Snapshots(api, guests.hypervisor, guests.containers.host, disks, folder)
        source = Source(files, api, disks, self._snapshots, transfers, is_simulated=is_simulated)
        self.runs = Runs(source, guests.operations, folder, guests.tasks.holders, self.look_soon)
        guests.migration.departure.syncing.connect(self.runs.sync)
        leftovers.releasing.connect(self._takeover.release)
        self.edits = Edits(files, api, lambda: self._nodes(online=False))

    async def take_over(self, guest_id: int, log: Callable[[str], None]) -> None:
        """Turns this node's replica into the disks of a guest that has failed over. Does nothing if there is no replica
        or the guest has its disks. Raises QuireError if the replica is unusable."""
        await self._takeover.take_over(guest_id, log)

    def line_for(self, asked: CopyCall) -> Line:
        """For an authenticated member."""
        return Answer(self._receiver.answer(asked))

    def own_job(self, name: str) -> Job:
        """Raises NotFound, and Conflict for one that another node runs."""
        job = self.edits.find(name)
        if (node := self._guests.files.find(job.guest_id).node) != self._guests.files.node:
            raise Conflict(f"Job {job.name} runs on {node}, the guest's node. Send the request there.")
        return job

    def conditions(self) -> tuple[Condition, ...]:
        return self._conditions

    def look_soon(self) -> None:
        self._wake.set()

    async def watch(self) -> None:
        """Without `replication.cfg`, each round costs one lookup in the tree."""
        store, sweeping = self._store, None
        self._snapshots.find_left()
        try:
            async with asyncio.TaskGroup() as group:
                while True:
                    self._wake.clear()
                    await self._snapshots.release_left(self.runs.is_busy)
                    if store.is_open and store.replica.writable and store.tree.find(jobs.PATH) is not None:
                        await self._look()
                        if sweeping is None or sweeping.done():  # a storage that hangs holds up no job
                            sweeping = group.create_task(self._sweeper.sweep(self.runs.is_busy))
                    await wait_for_event(self._wake, LOOK_EVERY_S)
        finally:
            await self.runs.close()

    async def _look(self) -> None:
        try:
            await self.runs.look(self._nodes(online=True))
        except QuireError as error:
            log.warning("Cannot start replication jobs: %s", error.message)
        self._conditions = tuple(status.conditions(self._store.tree, self._guests.files.node))

    def _nodes(self, *, online: bool) -> set[str]:
        state = self._state()
        return {each.name for each in state.nodes if each.online or not online} if state else set()

    async def _run_of(self, guest_id: int) -> Run | None:
        guests = self._guests
        host = guests.containers.host if guests.files.kind(guest_id) is Kind.CONTAINER else guests.hypervisor
        return None if (await host.abilities()).problem else (await host.running()).get(guest_id)
