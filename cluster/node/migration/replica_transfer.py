"""The source's side of a migration to a replica: sync it, give it the volumes' names, and mirror a running VM's writes.

The replica stays valid for a failover until the handover deletes its record.
"""

from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass
from typing import Any

from cluster.errors import Changed, PeerError
from cluster.guests.migration import Plan
from cluster.hypervisor.base import Hypervisor
from cluster.hypervisor.write_tracking import WriteTracker
from cluster.node.guests.config.files import Found, Store
from cluster.node.guests.tasks import Task
from cluster.node.migration import leftovers
from cluster.node.migration.calls import call
from cluster.node.migration.outbound import Outbound
from cluster.node.migration.tunnel import Tunnel
from cluster.node.migration.write_mirror import WriteMirror
from cluster.node.proposals import propose
from cluster.node.replication.messages import CopyCall, LendCopy, ReceiveWrites
from cluster.node.signals import AsyncSignal
from cluster.replication import records
from cluster.storage.replicas import chunks, process


@dataclass(frozen=True, slots=True)
class Sync:
    """A migration's request to run the job for its target. The first sync also verifies the replica.

    In the directory `digests`, that sync leaves the replica's new digests for the next one."""

    guest_id: int
    outbound: Outbound
    log: Callable[[str], None]
    is_first: bool
    digests: str = ""


class ReplicaTransfer:
    """Does nothing if the plan has no replicated volumes. `sent` is in bytes."""

    def __init__(
        self,
        task: Task,
        found: Found,
        plan: Plan,
        store: Store,
        hypervisor: Hypervisor,
        outbound: Outbound,
        syncing: AsyncSignal[[Sync]],
    ) -> None:
        self._task, self._found, self._plan = task, found, plan
        self._store, self._outbound, self._syncing = store, outbound, syncing
        self._tracker = WriteTracker(hypervisor.monitor, found.guest_id)
        self.mirrored = [
            each for each in plan.transfers if each.replicated and each.mirrored and hypervisor.opens_disks
        ]
        self._generation = ""
        self.sent = 0

    async def sync(self, digests: str = "") -> None:
        """The first call also verifies the replica, which is about to become the only current copy."""
        if not self._plan.replicated:
            return
        self._task.step("updating the replica", 0.0)
        if self.mirrored:  # before the sync's snapshot, so that every write is in one of the two
            await self._tracker.start([each.image.path for each in self.mirrored], chunks.BLOCK_BYTES)
        before = self._record()
        async with self._connection() as outbound:
            request = Sync(self._found.guest_id, outbound, self._log, is_first=not self._generation, digests=digests)
            await self._syncing.emit(request)
        after = self._record()
        if after is None or after == before or {*after.disks, *after.states} != set(self._plan.replicated):
            raise Changed("The replication job was changed. Try again.")
        self._generation = after.generation

    async def lend(self) -> None:
        """After the last sync: makes the replica accessible as the guest's volumes on the target."""
        if self._plan.replicated:
            for line in await self._call(LendCopy(*self._header, self._task.upid)):
                self._log(line)

    @contextlib.asynccontextmanager
    async def mirroring(self) -> AsyncIterator[WriteMirror | None]:
        """Around the live migration. Enters when the mirror has caught up; a later failure of it fails the tunnel."""
        if not self.mirrored:
            yield None
            return
        await self._note_writes(lacking=True)
        volumes = tuple(each.volume for each in self.mirrored)
        async with (
            self._connection() as outbound,
            outbound.stream() as stream,
            process.idle(stream.sink) as worker,
            contextlib.aclosing(outbound.tunnel) as tunnel,
        ):
            request = ReceiveWrites(*self._header, self._task.upid, volumes, stream.ticket, stream.pickup)
            mirror = WriteMirror(self._tracker, len(volumes), worker, tunnel.start(self._deliver(request)))
            await tunnel.run(stream.claimed.wait())
            await tunnel.run(mirror.catch_up())
            self._outbound.tunnel.depend_on(tunnel.start(tunnel.run(mirror.follow())))
            yield mirror

    async def _deliver(self, request: ReceiveWrites) -> None:
        await self._call(request)
        await self._note_writes(lacking=False)

    async def _note_writes(self, *, lacking: bool) -> None:
        """In the store, because the handover may be decided after a restart of either daemon."""
        migration = self._plan.target, self._found.guest_id, self._task.upid
        await propose(
            self._store, lambda: leftovers.noting_writes(self._store.tree, *migration, lacking=lacking), self._task.user
        )

    @contextlib.asynccontextmanager
    async def _connection(self) -> AsyncIterator[Outbound]:
        """A separate tunnel, because its keepalives would hide a stall of the migration's other streams."""
        transfers, plan = self._outbound.transfers, self._plan
        async with contextlib.aclosing(Tunnel(transfers.offers, self._outbound.tunnel.limit)) as tunnel:
            yield Outbound(transfers, tunnel, plan.target, plan.route, self._task.log)
        self.sent += tunnel.sent

    def _log(self, line: str) -> None:
        """Replication marks its warnings with a prefix, and the task's result must count them."""
        if line.startswith("WARN: "):
            self._task.warn(line.removeprefix("WARN: "))
        else:
            self._task.log(line)

    @property
    def _header(self) -> tuple[int, str, str]:
        return self._found.guest_id, self._found.node, self._generation

    def _record(self) -> records.Copy | None:
        return records.copy_on(self._store.tree, self._plan.target, self._found.guest_id)

    async def _call(self, request: CopyCall) -> Any:
        try:
            return await call(self._outbound.transfers.open_line, self._plan.target, request)
        except PeerError:
            if self._record() is None:  # the target has closed the connection to delete the replica
                raise Changed("The replication job was removed. Try again.") from None
            raise
