"""The replicas on this node: receives them, activates them for a failover or migration, and deletes unused ones."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import socket
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from typing import Any
from weakref import WeakValueDictionary

from cluster.access.names import ROOT
from cluster.errors import Changed, Conflict, NotFound, QuireError, TaskFailed
from cluster.guests.volume_ids import on_pool, storage_of, without_base
from cluster.hypervisor.base import Run
from cluster.message import Message
from cluster.node.guests.config.files import GuestFiles, Store, written
from cluster.node.guests.volumes.disks import Disks
from cluster.node.migration.leftovers import Leftovers
from cluster.node.migration.transfers import Transfers
from cluster.node.polling import until
from cluster.node.proposals import propose
from cluster.node.replication import messages
from cluster.node.replication.dataset_receiver import DatasetReceiver
from cluster.node.replication.replicas import present_disks, shared
from cluster.node.storage.volumes import LOOK_S
from cluster.node.storage.watch import StorageWatch
from cluster.replica.operations import AnyOperation, Remove
from cluster.replication import moves, records, volumes
from cluster.replication.records import Copy
from cluster.storage import names
from cluster.storage.pools.zfs_names import Demotion
from cluster.storage.replicas import process

BEHIND_S, POLL_S = 10.0, 0.05  # how far this node's tree may lag behind the source's
_STREAMS = (messages.ReceiveCopy, messages.ReceiveDataset, messages.ReceiveWrites)

log = logging.getLogger(__name__)


class Receiver:
    """With `is_simulated` the cluster is simulated, and a replica is only its record."""

    def __init__(
        self,
        files: GuestFiles,
        store: Store,
        storages: StorageWatch,
        disks: Disks,
        transfers: Transfers,
        leftovers: Leftovers,
        run_of: Callable[[int], Awaitable[Run | None]],
        *,
        is_simulated: bool = False,
    ) -> None:
        self._files, self._store, self._storages, self._disks = files, store, storages, disks
        self._transfers, self._run_of, self._is_simulated = transfers, run_of, is_simulated
        self._leftovers = leftovers
        self._locks: WeakValueDictionary[int, asyncio.Lock] = WeakValueDictionary()
        self._datasets = DatasetReceiver(disks, transfers)
        self._receiving: dict[int, asyncio.Task[Any]] = {}
        self._swept: dict[str, set[int]] = {}  # by storage, the guests that it may have copies of
        self._pruned: dict[str, set[int]] = {}  # by pool, the guests that have no replication snapshots

    async def answer(self, request: messages.CopyCall) -> Any:
        if isinstance(request, messages.ActivateCopy):
            lines: list[str] = []
            await until(lambda: self._files.is_here(request.guest_id), BEHIND_S, "The guest has not arrived.")
            await self.take_over(request.guest_id, lines.append)
            return lines
        if (left := self._leftovers.of(request.guest_id)) and left.replicated:
            await self._leftovers.clear(request.guest_id)  # the volumes of a finished migration are the next base
        async with self._validated(request) as copy:
            if isinstance(request, messages.LendCopy):
                return await self._lend(request)
            if isinstance(request, messages.ReceiveWrites):
                return await self._receive_writes(request)
            guest_id, held = request.guest_id, self._held(request.guest_id, copy)
            if isinstance(request, messages.PrepareCopy):
                await self._retire(guest_id)
                disks = self._disks_of(guest_id, request.sizes)
                for volume in request.sizes:
                    self._swept.get(storage_of(volume), set()).add(guest_id)
                bases = await process.ask(
                    "prepare", disks=disks, held=held, counting=request.counting, generation=request.generation
                )
                return dict(zip(request.sizes, bases, strict=True))
            if isinstance(request, messages.CopyDigests):
                disk = self._disks_of(guest_id, {request.volume: 0}, {request.volume: request.base})[0]
                return await process.ask("digests", disk=disk, first=request.first, count=request.count)
            if isinstance(request, messages.ReceiveCopy):
                return await self._receive(request)
            if isinstance(request, messages.PrepareDatasets):
                return await self._prepare_datasets(request)
            if isinstance(request, messages.ReceiveDataset):
                return await self._datasets.receive(request)
            for storage in {storage_of(volume) for volume in (copy.disks if copy else ()) if on_pool(volume)}:
                await self._settle_datasets(storage, guest_id, request.counting)
            return await process.ask("settle", disks=held, generation=request.counting)

    async def _receive(self, request: messages.ReceiveCopy) -> None:
        disks = self._disks_of(request.guest_id, request.sizes, request.bases)
        await self._consume(request, "receive", disks=disks, counting=request.counting, generation=request.generation)

    async def _consume(self, request: messages.ReceiveCopy | messages.ReceiveWrites, act: str, **given: Any) -> None:
        async def consume(stream: socket.socket) -> None:
            async with process.started(act, stream, **given) as worker:
                await worker.answer()

        await self._transfers.receive(request.source, request.ticket, request.pickup, consume)

    async def _lend(self, request: messages.LendCopy) -> list[str]:
        copy, lines = self._for_migration(request), list[str]()
        await self._activate(request.guest_id, copy, set(copy.disks), lines.append)
        return lines

    async def _receive_writes(self, request: messages.ReceiveWrites) -> None:
        copy = self._for_migration(request)
        sizes = {volume: copy.disks[volume].size for volume in request.volumes}
        disks = self._disks_of(request.guest_id, sizes)
        devices = [(await self._disks.source(volume)).path for volume in sizes if on_pool(volume)]
        await self._consume(request, "receive_writes", disks=disks, devices=devices, generation=copy.generation)

    def _for_migration(self, request: messages.LendCopy | messages.ReceiveWrites) -> Copy:
        """Raises Conflict unless the migration is still running, and no guest on this node refers to the volumes."""
        copy = self._copy(request.guest_id)
        if copy is None or not self._leftovers.coming(request.guest_id, request.task):
            raise Conflict("That migration has ended.")
        for volume in copy.disks:
            self._disks.ownership.check("replace", request.guest_id, volume)
        return copy

    async def release(self, guest_id: int, replicated: Sequence[str]) -> None:
        """Cleans up after a migration over a replica. On the source, the volumes become the base of the reversed job.
        On the target of a failed migration, they become its replica again."""
        if self._files.is_here(guest_id):  # it has failed over, and must not see the migration's partial writes
            await self.take_over(guest_id, log.info)
            return
        self._cancel_transfer(guest_id)
        async with self._lock(guest_id):
            unused = [each for each in replicated if not self._disks.ownership.obstacle(guest_id, each)]
            is_lent = self._copy(guest_id) is not None
            if self._is_simulated or not (is_lent or self._is_target(guest_id)):
                await self._disks.free(guest_id, unused, log.info)
            elif is_lent and not any(map(on_pool, unused)):  # the files are hard links to the replica
                await self._disks.free(guest_id, unused, log.debug)
            else:
                await self._demote(guest_id, unused, reuse=True, after="lending" if is_lent else "migration")

    async def _prepare_datasets(self, request: messages.PrepareDatasets) -> Any:
        storage, base = request.storage, request.counting or request.origin
        await self._retire(request.guest_id)
        self._swept.get(storage, set()).add(request.guest_id)
        kept = await self._settle_datasets(storage, request.guest_id, base)
        kept = [name for name in kept if not self._datasets.needs_full_stream(f"{storage}:{name}")]
        if request.guids is None:
            return kept
        guids = {name: guid for name, guid in request.guids.items() if name in kept}
        return await self._disks.on_storage(storage, "matching_replicas", guids=guids, generation=base)

    async def _settle_datasets(self, storage: str, guest_id: int, generation: str) -> Any:
        """Without a generation, the guest's replicas are deleted."""
        kept, warnings = await self._disks.on_storage(storage, "settle_replicas", guest=guest_id, generation=generation)
        for warning in warnings:
            log.warning("%s", warning)
        return kept

    @contextlib.asynccontextmanager
    async def _validated(self, request: messages.OfCopy) -> AsyncIterator[Copy | None]:
        """Accepts requests only from the guest's node, and only about the generation that both nodes consider
        current."""

        def is_agreed() -> bool:
            tree, copy = self._store.tree, self._copy(request.guest_id)
            guest = tree.guests.get(request.guest_id)
            is_wanted = any(job.target == self._files.node for job in records.jobs_of(tree, request.guest_id))
            is_theirs = guest is not None and guest.node == request.source != self._files.node
            return is_wanted and is_theirs and (copy.generation if copy else "") == request.counting

        for _ in range(int(BEHIND_S / POLL_S)):
            if is_agreed():
                self._cancel_transfer(request.guest_id)
                break
            await asyncio.sleep(POLL_S)
        async with self._lock(request.guest_id):
            if not is_agreed():
                raise Conflict(
                    Message(
                        "The replication job does not exist on {node}. Check that the node has quorum.",
                        node=self._files.node,
                    )
                )
            if isinstance(request, _STREAMS) and (task := asyncio.current_task()):
                self._receiving[request.guest_id] = task
            try:
                yield self._copy(request.guest_id)
            finally:
                self._receiving.pop(request.guest_id, None)

    def _cancel_transfer(self, guest_id: int) -> None:
        """The connection from a failed node may stay open for a long time."""
        if (task := self._receiving.pop(guest_id, None)) is not None:
            task.cancel()

    async def take_over(self, guest_id: int, log_line: Callable[[str], None]) -> None:
        """The replica's record is removed by the change that completes this, or by a migration to this node. While it
        exists, the guest has not used disks here."""
        if self._files.find(guest_id).node != self._files.node or self._copy(guest_id) is None:
            return
        self._cancel_transfer(guest_id)
        async with self._lock(guest_id):
            if (copy := self._copy(guest_id)) is None:
                return
            needed = {disk.volume for disk in present_disks(self._store.tree, guest_id)}
            if (run := await self._run_of(guest_id)) is Run.PAUSED:  # possibly by an interrupted migration
                raise Conflict(
                    Message(
                        "Guest {guest_id} is paused on {node}. Stop it first.", guest_id=guest_id, node=self._files.node
                    )
                )
            if not needed or run is not None:
                await propose(self._store, lambda: moves.moved(self._store.tree, guest_id, "", self._files.node))
                return
            if lacking := sorted(needed - copy.disks.keys()):
                raise Conflict(
                    Message(
                        "The replica on {node} does not include {names}.",
                        node=self._files.node,
                        names=", ".join(lacking),
                    )
                )
            await self._activate(guest_id, copy, needed, log_line)
            losses: list[str] = []
            await propose(self._store, lambda: self._recovering(guest_id, copy, losses))
            log_line(f"The guest now uses the replica from {copy.source}. Changes since the last replication are lost.")
            for line in losses:
                log_line(line)
            for storage in {storage_of(volume) for volume in copy.disks}:
                self._swept.get(storage, set()).add(guest_id)

    async def _activate(self, guest_id: int, copy: Copy, needed: set[str], log_line: Callable[[str], None]) -> None:
        for moved in await self._place(guest_id, copy, needed, log_line):
            log_line(f"An older image of the same name was renamed to {moved}.")

    async def _place(self, guest_id: int, copy: Copy, needed: set[str], log_line: Callable[[str], None]) -> list[str]:
        sizes = {volume: copy.disks[volume].size for volume in sorted(needed)}
        if self._is_simulated:
            for volume, size in sizes.items():
                with contextlib.suppress(Conflict):  # it exists
                    await self._disks.empty(guest_id, without_base(volume), size)
            return []
        try:
            if any(map(on_pool, sizes)):
                return await self._datasets.activate(sizes, copy.generation, log_line)
            moved: list[str] = await process.ask(
                "place", disks=self._disks_of(guest_id, sizes), generation=copy.generation
            )
        except QuireError as error:
            raise TaskFailed(
                Message("The replica on {node} cannot be used. {message}", node=self._files.node, message=error.message)
            ) from None
        return moved

    def _recovering(self, guest_id: int, copy: Copy, losses: list[str]) -> list[AnyOperation]:
        tree, node, found = self._store.tree, self._files.node, self._files.here(guest_id)
        if self._copy(guest_id) != copy:
            raise Changed("The guest's replica was changed in the meantime. Try again.")
        stale = records.Stale(tuple(disk.volume for disk in present_disks(tree, guest_id)))
        sources = (job.source for job in records.jobs_of(tree, guest_id) if job.source not in ("", node))
        source = next(sources, copy.source)
        losses[:] = volumes.recover(found.config, shared(tree))
        noted = records.writing(records.stale_path(source, guest_id), stale) if tree.find(f"nodes/{source}") else []
        forgotten = Remove(records.stale_path(node, guest_id), missing_ok=True)
        return [*written(found, node), *moves.moved(tree, guest_id, source, node), *noted, forgotten]

    async def sweep(self, busy: Callable[[int], bool]) -> None:
        """Needs an up-to-date tree. Accesses no storage unless something has changed."""
        for guest_id in records.stale_on(self._store.tree, self._files.node):
            try:
                if not self._lock(guest_id).locked():
                    async with self._lock(guest_id):
                        await self._retire(guest_id)
            except QuireError as error:
                log.info("Cannot remove the stale disks of guest %d yet: %s", guest_id, error.message)
        for storage in self._storages.all():
            holds_replicas = storage.can.replicates and not storage.shared and not self._is_simulated
            if holds_replicas and self._storages.room(storage.name) is not None:
                try:
                    await self._sweep(storage.name, busy)
                except QuireError as error:
                    log.warning("Cannot remove unused replicas on %s yet: %s", storage.name, error.message)

    async def _sweep(self, storage: str, busy: Callable[[int], bool]) -> None:
        is_pool = self._storages.one(storage).can.is_pool
        if storage not in self._swept:
            self._swept[storage] = await self._guests_on(storage)
        for guest_id in sorted(self._swept[storage]):
            if not self._is_wanted(guest_id, storage) and not busy(guest_id):
                self._cancel_transfer(guest_id)
                async with self._lock(guest_id):
                    if not await self._lacks_disks(guest_id, storage) and not self._is_wanted(guest_id, storage):
                        if is_pool:
                            await self._settle_datasets(storage, guest_id, "")
                        else:
                            await process.ask("remove", images_folder=self._folder(storage), guest=guest_id)
                        self._swept[storage].remove(guest_id)
        if is_pool:
            await self._prune(storage)

    async def _lacks_disks(self, guest_id: int, storage: str) -> bool:
        """A guest that was moved here without a complete replica may have no other data than its remains."""
        disks = present_disks(self._store.tree, guest_id) if self._files.is_here(guest_id) else ()
        try:
            for volume in (each.volume for each in disks if storage_of(each.volume) == storage):
                await self._disks.size(volume)
        except NotFound:
            return True
        return False

    async def _prune(self, storage: str) -> None:
        """Deletes the replication snapshots of this node's guests whose last job was removed."""
        replicated = {job.guest_id for job in records.all_jobs(self._store.tree)}
        guests = {each for each in self._files.own_ids() if each not in replicated and self._copy(each) is None}
        if new := guests - self._pruned.get(storage, set()):
            await self._disks.on_storage(storage, "prune_generations", guests=sorted(new), keep=[])
        self._pruned[storage] = guests

    async def _guests_on(self, storage: str) -> set[int]:
        if self._storages.one(storage).can.is_pool:
            return set(await self._disks.on_storage(storage, "replica_guests"))
        return set(await process.ask("guests", timeout_s=LOOK_S, images_folder=self._folder(storage)))

    async def forget_lost(self, warn: Callable[[str], None]) -> None:
        """After a replacement: deletes the records of replicas that are gone, which makes their jobs run at once."""
        present: dict[str, set[int]] = {}
        for job in (each for each in records.all_jobs(self._store.tree) if each.target == self._files.node):
            path = records.copy_path(job.target, job.guest_id)
            copy, unchanged = self._copy(job.guest_id), records.unchanged(self._store.tree, path)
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

    def _is_wanted(self, guest_id: int, storage: str) -> bool:
        copy, tree = self._copy(guest_id), self._store.tree
        coming = [disk.volume for disk in present_disks(tree, guest_id)] if self._is_target(guest_id) else []
        return any(storage_of(volume) == storage for volume in (*(copy.disks if copy else ()), *coming))

    async def _retire(self, guest_id: int) -> None:
        """Removes the disks that the guest left here when it failed over. The caller holds the guest's lock."""
        tree, node = self._store.tree, self._files.node
        if (stale := records.stale_on(tree, node).get(guest_id)) is None:
            return
        left = [volume for volume in stale.volumes if not self._disks.ownership.obstacle(guest_id, volume)]
        if left and not self._is_simulated:
            if await self._run_of(guest_id) is not None:
                raise Conflict(
                    Message("Guest {guest_id} still runs on {node}. Stop it there.", guest_id=guest_id, node=node)
                )
            # Disabling the job is how an administrator keeps the changes that were not replicated.
            will_sync = any(job.target == node and job.is_active for job in records.jobs_of(tree, guest_id))
            reuse = will_sync and self._copy(guest_id) is None
            await self._demote(guest_id, left, reuse=reuse, after="failover")
        await self._store.propose([Remove(records.stale_path(node, guest_id), missing_ok=True)], ROOT)

    async def _demote(self, guest_id: int, unused: Sequence[str], *, reuse: bool, after: Demotion) -> None:
        """With `reuse`, suitable volumes become the base of the next sync. The others are kept under a new name."""
        kept = await process.ask("retire", disks=self._disks_of(guest_id, dict.fromkeys(unused, 0)), reuse=reuse)
        for volume in filter(on_pool, unused):
            if reuse:
                kept.append(await self._disks.act(volume, "demote", after=after))
            else:
                kept.append(await self._disks.act(volume, "set_aside"))
        for moved in filter(None, kept):
            log.info("A stale disk of guest %d is kept as %s.", guest_id, moved)
        for volume in unused:
            self._swept.get(storage_of(volume), set()).add(guest_id)

    def _lock(self, guest_id: int) -> asyncio.Lock:
        return self._locks.setdefault(guest_id, asyncio.Lock())

    def _copy(self, guest_id: int) -> Copy | None:
        return records.copy_on(self._store.tree, self._files.node, guest_id)

    def _is_target(self, guest_id: int) -> bool:
        return any(job.target == self._files.node for job in records.jobs_of(self._store.tree, guest_id))

    def _held(self, guest_id: int, copy: Copy | None) -> list[dict[str, Any]]:
        """Skips the disks on storages that no longer exist."""
        held = []
        for volume, disk in copy.disks.items() if copy else ():
            with contextlib.suppress(NotFound):
                held += self._disks_of(guest_id, {volume: disk.size})
        return held

    def _disks_of(
        self, guest_id: int, sizes: Mapping[str, int], bases: Mapping[str, str] | None = None
    ) -> list[dict[str, Any]]:
        return [
            {
                "images": self._folder(storage_of(volume)),
                "guest": guest_id,
                "size": size,
                "file": names.place_of(volume.partition(":")[2]).file.rpartition("/")[2],
                "base": (bases or {}).get(volume, ""),
            }
            for volume, size in sizes.items()
            if not on_pool(volume)
        ]

    def _folder(self, storage: str) -> str:
        return names.folder_of(self._storages.here(storage), "images")
