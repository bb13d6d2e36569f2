"""The replicas on this node: their records, locks and locations, shared by the receiver, takeover and sweeper."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any
from weakref import WeakValueDictionary

from cluster.access.names import ROOT
from cluster.errors import Conflict, NotFound
from cluster.guests.volume_ids import file_of, on_pool, storage_of
from cluster.hypervisor.base import Run
from cluster.message import Message
from cluster.node.guests.config.files import GuestFiles, Store
from cluster.node.guests.volumes.disks import Disks
from cluster.node.replication.replicas import of_snapshots, present_disks
from cluster.node.storage.watch import StorageWatch
from cluster.replica.operations import Remove
from cluster.replication import records, snapshots
from cluster.replication.records import Copy
from cluster.storage import names
from cluster.storage.pools.zfs_names import Demotion
from cluster.storage.replicas import process

log = logging.getLogger(__name__)


@dataclass
class LocalReplicas:
    """With `is_simulated` the cluster is simulated, and a replica is only its record."""

    files: GuestFiles
    store: Store
    storages: StorageWatch
    disks: Disks
    run_of: Callable[[int], Awaitable[Run | None]]
    is_simulated: bool = False

    def __post_init__(self) -> None:
        self.known: dict[str, set[int]] = {}  # by storage, the guests that it may have replicas of
        self.transfers: dict[int, asyncio.Task[Any]] = {}
        self._locks: WeakValueDictionary[int, asyncio.Lock] = WeakValueDictionary()

    def track(self, storage: str, guest_id: int) -> None:
        """Tells the sweeper, which lists each storage only once, about a new replica."""
        self.known.get(storage, set()).add(guest_id)

    def lock(self, guest_id: int) -> asyncio.Lock:
        return self._locks.setdefault(guest_id, asyncio.Lock())

    def cancel_transfer(self, guest_id: int) -> None:
        """The connection from a failed node may stay open for a long time."""
        if (task := self.transfers.pop(guest_id, None)) is not None:
            task.cancel()

    def record(self, guest_id: int) -> Copy | None:
        return records.copy_on(self.store.tree, self.files.node, guest_id)

    def images(
        self, guest_id: int, sizes: Mapping[str, int], bases: Mapping[str, str] | None = None
    ) -> list[dict[str, Any]]:
        return [
            {
                "images": self.folder(storage_of(volume)),
                "guest": guest_id,
                "size": size,
                "file": names.place_of(volume.partition(":")[2]).file.rpartition("/")[2],
                "base": (bases or {}).get(volume, ""),
            }
            for volume, size in sizes.items()
            if not on_pool(volume)
        ]

    def folder(self, storage: str) -> str:
        return names.folder_of(self.storages.here(storage), "images")

    async def has_volume(self, volume: str) -> bool:
        try:
            await self.disks.size(volume)
        except NotFound:
            return False
        return True

    def snapshot_times(self, guest_id: int) -> snapshots.Times | None:
        """Of the guest's snapshots; None if its config is missing, or is empty while it is being written."""
        config = self.files.find(guest_id).config if guest_id in self.files.ids() else None
        return snapshots.times(config) if config and config.main else None

    async def settle_datasets(
        self, storage: str, guest_id: int, generation: str, *, keep_former: bool = False
    ) -> tuple[list[str], list[str]]:
        """Without a generation, the guest's replicas are deleted. `keep_former` spares its demoted volumes.

        Returns the volumes that have the generation, and the warnings that were logged."""
        times = self.snapshot_times(guest_id)
        kept, warnings = await self.disks.on_storage(
            storage, "settle_replicas", guest=guest_id, generation=generation, keep_former=keep_former, times=times
        )
        for warning in warnings:
            log.warning("%s", warning)
        return kept, warnings

    async def retire(self, guest_id: int) -> None:
        """Removes the disks that the guest left here when it failed over. The caller holds the guest's lock."""
        tree, node = self.store.tree, self.files.node
        if (stale := records.stale_on(tree, node).get(guest_id)) is None:
            return
        left = [volume for volume in stale.volumes if not self.disks.ownership.obstacle(guest_id, volume)]
        if left and not self.is_simulated:
            if await self.run_of(guest_id) is not None:
                raise Conflict(
                    Message("Guest {guest_id} still runs on {node}. Stop it there.", guest_id=guest_id, node=node)
                )
            # Disabling the job is how an administrator keeps the changes that were not replicated.
            will_sync = any(job.target == node and job.is_active for job in records.jobs_of(tree, guest_id))
            reuse = will_sync and self.record(guest_id) is None
            bases = {disk.volume for disk in present_disks(tree, guest_id) if reuse and disk.is_wanted}
            bases.update(of_snapshots(tree, guest_id).detached if reuse else ())
            states = [volume for volume in stale.states if not self.disks.ownership.obstacle(guest_id, volume)]
            if reused := [volume for volume in left if volume in bases]:
                await self.demote(guest_id, reused, "failover", expendable=stale.expendable)
                await self.demote_states(guest_id, states)
            if others := [volume for volume in (*left, *(() if reused else states)) if volume not in bases]:
                await self.demote(guest_id, others, "failover", reuse=False)
        await self.store.propose([Remove(records.stale_path(node, guest_id), missing_ok=True)], ROOT)

    async def demote(
        self,
        guest_id: int,
        unused: Sequence[str],
        after: Demotion,
        *,
        reuse: bool = True,
        generation: str = "",
        expendable: snapshots.Times | None = None,
    ) -> None:
        """With `reuse`, suitable volumes become the base of the next sync. The others are kept under a new name.

        `generation` is that of their record, if they have one. `expendable` is as in `records.Stale`."""
        images = self.images(guest_id, dict.fromkeys(unused, 0))
        kept = await process.ask("retire", disks=images, reuse=reuse, generation=generation)
        for volume in filter(on_pool, unused):
            if reuse:
                kept.append(await self.disks.act(volume, "demote", after=after, expendable=expendable))
            else:
                kept.append(await self.disks.act(volume, "set_aside"))
        for moved in filter(None, kept):
            log.info("A stale disk of guest %d is kept as %s.", guest_id, moved)
        for volume in unused:
            self.track(storage_of(volume), guest_id)

    async def demote_states(self, guest_id: int, unused: Sequence[str]) -> None:
        """Turns state volumes of the guest's snapshots into their replicas. Idempotent."""
        for storage in {storage_of(volume) for volume in unused}:
            own = [volume for volume in unused if storage_of(volume) == storage]
            if on_pool(own[0]):
                await self.disks.on_storage(storage, "demote_states", volumes=[*map(file_of, own)])
            else:
                await process.ask("retire_states", disks=self.images(guest_id, dict.fromkeys(own, 0)))
            self.track(storage, guest_id)
