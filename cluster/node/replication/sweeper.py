"""Deletes the replicas, snapshots and records on this node that no job needs."""

from __future__ import annotations

import logging
from collections.abc import Callable
from typing import Any

from cluster.access.names import ROOT
from cluster.errors import QuireError
from cluster.guests.config_volumes import volumes_of
from cluster.guests.volume_ids import is_image, storage_of
from cluster.node.replication import states
from cluster.node.replication.local import LocalReplicas
from cluster.node.replication.replicas import of_snapshots, present_disks
from cluster.node.storage.volumes import LOOK_S
from cluster.replica.operations import Remove
from cluster.replication import records
from cluster.storage.replicas import process

log = logging.getLogger(__name__)


class Sweeper:
    def __init__(self, local: LocalReplicas) -> None:
        self._local, self._files, self._store = local, local.files, local.store
        self._storages, self._disks = local.storages, local.disks
        self._pruned: dict[str, set[int]] = {}  # by pool, the guests that have no replication snapshots

    async def sweep(self, busy: Callable[[int], bool]) -> None:
        """Needs an up-to-date tree. Accesses no storage unless something has changed."""
        for guest_id in records.stale_on(self._store.tree, self._files.node):
            try:
                if not self._local.lock(guest_id).locked():
                    async with self._local.lock(guest_id):
                        await self._local.retire(guest_id)
            except QuireError as error:
                log.info("Cannot remove the stale disks of guest %d yet: %s", guest_id, error.message)
        for storage in self._storages.all():
            holds_replicas = storage.can.replicates and not storage.shared and not self._local.is_simulated
            if holds_replicas and self._storages.room(storage.name) is not None:
                try:
                    await self._sweep(storage.name, busy)
                except QuireError as error:
                    log.warning("Cannot remove unused replicas on %s yet: %s", storage.name, error.message)

    async def _sweep(self, storage: str, busy: Callable[[int], bool]) -> None:
        if storage not in self._local.known:
            self._local.known[storage] = await self._guests_on(storage)
        for guest_id in sorted(self._local.known[storage]):
            if not self._is_wanted(guest_id, storage) and not busy(guest_id):
                self._local.cancel_transfer(guest_id)
                async with self._local.lock(guest_id):
                    if not self._is_wanted(guest_id, storage):
                        await self._remove(storage, guest_id)
                        self._local.known[storage].remove(guest_id)
        if self._storages.one(storage).can.is_pool:
            await self._prune(storage)

    async def _remove(self, storage: str, guest_id: int) -> None:
        """A guest that was moved back before the first sync after its failover gets its former disks again."""
        restore = await self._lacks_volumes(storage, guest_id)
        if restore:
            named = of_snapshots(self._store.tree, guest_id).states
            absent = [each for each in named if storage_of(each) == storage and not await self._local.has_volume(each)]
            await states.activate(self._local, guest_id, absent)
        if self._storages.one(storage).can.is_pool:
            times = self._local.snapshot_times(guest_id)
            report = (
                await self._disks.on_storage(storage, "restore_former", guest=guest_id, times=times) if restore else []
            )
            await self._local.settle_datasets(storage, guest_id, "")
            report += (await self._disks.on_storage(storage, "prune_states", guest=guest_id, keep=[]))[1]
        else:
            where: dict[str, Any] = {"images_folder": self._local.folder(storage), "guest": guest_id}
            report = await process.ask("restore", **where) if restore else []
            await process.ask("remove", **where)
        for line in report:
            log.warning("%s", line)

    async def _lacks_volumes(self, storage: str, guest_id: int) -> bool:
        named = volumes_of(self._files.here(guest_id).config) if self._files.is_here(guest_id) else ()
        for volume in filter(is_image, named):
            if storage_of(volume) == storage and not await self._local.has_volume(volume):
                return True
        return False

    def _is_wanted(self, guest_id: int, storage: str) -> bool:
        copy, tree = self._local.record(guest_id), self._store.tree
        if self._files.is_here(guest_id) and not self._files.settings(guest_id):  # `cp` creates an empty config first
            return True
        is_target = any(job.target == self._files.node for job in records.jobs_of(tree, guest_id))
        if copy == records.UNSYNCED or (is_target and guest_id not in tree.guests):  # it may yet be recovered
            return not self._files.is_here(guest_id)
        wanted = [*copy.disks, *copy.states] if copy else []
        if is_target:
            wanted += [*(disk.volume for disk in present_disks(tree, guest_id)), *of_snapshots(tree, guest_id).states]
        return storage in map(storage_of, wanted)

    async def _prune(self, storage: str) -> None:
        """Deletes the replication snapshots of this node's guests whose last job was removed."""
        replicated = {job.guest_id for job in records.all_jobs(self._store.tree)}
        guests = {each for each in self._files.own_ids() if each not in replicated and self._local.record(each) is None}
        if new := guests - self._pruned.get(storage, set()):
            await self._disks.on_storage(storage, "prune_generations", guests=sorted(new), keep=[])
        self._pruned[storage] = guests

    async def _guests_on(self, storage: str) -> set[int]:
        if self._storages.one(storage).can.is_pool:
            return set(await self._disks.on_storage(storage, "replica_guests"))
        return set(await process.ask("guests", timeout_s=LOOK_S, images_folder=self._local.folder(storage)))

    async def forget_lost(self, warn: Callable[[str], None]) -> None:
        """After a replacement: deletes the records of replicas that are gone, which makes their jobs run at once."""
        present: dict[str, set[int]] = {}
        for job in (each for each in records.all_jobs(self._store.tree) if each.target == self._files.node):
            path = records.copy_path(job.target, job.guest_id)
            copy, unchanged = self._local.record(job.guest_id), records.unchanged(self._store.tree, path)
            storages = set(map(storage_of, copy.disks if copy else ()))
            try:
                present |= {each: await self._guests_on(each) for each in storages - present.keys()}
                if any(job.guest_id not in present[each] for each in storages):
                    await self._store.propose(
                        [unchanged, Remove(path), Remove(records.outcome_path(job), missing_ok=True)], ROOT
                    )
                    warn(f"The replica of guest {job.guest_id} is lost. Job {job.name} will send it again.")
            except QuireError as error:
                warn(f"Cannot verify the replica of guest {job.guest_id}. Run job {job.name}. {error.message}")
