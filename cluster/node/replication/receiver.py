"""Handles the requests that a guest's node sends to the node with its replica."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import socket
from collections.abc import AsyncIterator
from typing import Any

from cluster.errors import Conflict, NotFound, QuireError
from cluster.guests.volume_ids import on_pool, storage_of
from cluster.message import Message
from cluster.node.migration.leftovers import Leftovers
from cluster.node.migration.transfers import Transfers
from cluster.node.polling import until
from cluster.node.replication import messages, states
from cluster.node.replication.dataset_receiver import DatasetReceiver
from cluster.node.replication.local import LocalReplicas
from cluster.node.replication.takeover import Takeover
from cluster.replication import records
from cluster.replication.records import Copy
from cluster.storage.replicas import process

BEHIND_S, POLL_S = 10.0, 0.05  # how far this node's tree may lag behind the source's
# These hold the guest's lock for a long time, so a failover cancels them.
_TRANSFERS = (
    messages.ReceiveCopy,
    messages.ReceiveDataset,
    messages.ReceiveState,
    messages.ReceiveWrites,
    messages.VerifyDataset,
)

log = logging.getLogger(__name__)


class Receiver:
    def __init__(self, local: LocalReplicas, takeover: Takeover, transfers: Transfers, leftovers: Leftovers) -> None:
        self._local, self._files, self._store, self._disks = local, local.files, local.store, local.disks
        self._takeover, self._transfers, self._leftovers = takeover, transfers, leftovers
        self._datasets = DatasetReceiver(local.disks, transfers)

    async def answer(self, request: messages.CopyCall) -> Any:
        if isinstance(request, messages.ActivateCopy):
            lines: list[str] = []
            await until(lambda: self._files.is_here(request.guest_id), BEHIND_S, "The guest has not arrived.")
            await self._takeover.take_over(request.guest_id, lines.append)
            return lines
        if (left := self._leftovers.of(request.guest_id)) and left.replicated:
            await self._leftovers.clear(request.guest_id)  # the volumes of a finished migration become the replica
        async with self._validated(request) as copy:
            if isinstance(request, messages.LendCopy):
                return await self._lend(request)
            if isinstance(request, messages.ReceiveWrites):
                return await self._receive_writes(request)
            guest_id, held = request.guest_id, self._held(request.guest_id, copy)
            if isinstance(request, messages.PrepareCopy):
                await self._local.retire(guest_id)
                disks = self._local.images(guest_id, request.sizes)
                for volume in request.sizes:
                    self._local.track(storage_of(volume), guest_id)
                bases = await process.ask(
                    "prepare", disks=disks, held=held, counting=request.counting, generation=request.generation
                )
                return dict(zip(request.sizes, bases, strict=True))
            if isinstance(request, messages.CopyDigests):
                disk = self._local.images(guest_id, {request.volume: 0}, {request.volume: request.base})[0]
                return await process.ask("digests", disk=disk, first=request.first, count=request.count)
            if isinstance(request, messages.ReceiveCopy):
                return await self._receive(request)
            if isinstance(request, messages.PrepareDatasets):
                return await self._prepare_datasets(request)
            if isinstance(request, messages.VerifyDataset):
                return await self._datasets.verify(request)
            if isinstance(request, messages.ReceiveDataset):
                return await self._datasets.receive(request)
            if isinstance(request, messages.ReceiveState):
                return await states.receive(self._local, self._transfers, request)
            warnings: list[str] = []
            for storage in {storage_of(volume) for volume in (copy.disks if copy else ()) if on_pool(volume)}:
                warnings += (await self._local.settle_datasets(storage, guest_id, request.counting))[1]
            await process.ask("settle", disks=held, generation=request.counting)
            return warnings

    async def _receive(self, request: messages.ReceiveCopy) -> None:
        disks = self._local.images(request.guest_id, request.sizes, request.bases)
        await self._consume(request, "receive", disks=disks, counting=request.counting, generation=request.generation)

    async def _consume(self, request: messages.ReceiveCopy | messages.ReceiveWrites, act: str, **given: Any) -> None:
        async def consume(stream: socket.socket) -> None:
            async with process.started(act, stream, **given) as worker:
                await worker.answer()

        await self._transfers.receive(request.source, request.ticket, request.pickup, consume)

    async def _lend(self, request: messages.LendCopy) -> list[str]:
        copy, lines = self._for_migration(request), list[str]()
        await self._takeover.activate(request.guest_id, copy, set(copy.disks), lines.append)
        if missing := set(copy.states) - await self._takeover.activate_states(request.guest_id, copy.states):
            raise Conflict(f"The replica of {min(missing)} cannot be used. The log of {self._files.node} has details.")
        return lines

    async def _receive_writes(self, request: messages.ReceiveWrites) -> None:
        copy = self._for_migration(request)
        sizes = {volume: copy.disks[volume].size for volume in request.volumes}
        disks = self._local.images(request.guest_id, sizes)
        devices = [(await self._disks.source(volume)).path for volume in sizes if on_pool(volume)]
        await self._consume(request, "receive_writes", disks=disks, devices=devices, generation=copy.generation)

    def _for_migration(self, request: messages.LendCopy | messages.ReceiveWrites) -> Copy:
        """Raises Conflict unless the migration is still running, and no guest on this node refers to the volumes."""
        copy = self._local.record(request.guest_id)
        if copy is None or not self._leftovers.coming(request.guest_id, request.task):
            raise Conflict("That migration has ended.")
        for volume in (*copy.disks, *copy.states):
            self._disks.ownership.check("replace", request.guest_id, volume)
        return copy

    async def _prepare_datasets(self, request: messages.PrepareDatasets) -> Any:
        storage, base = request.storage, request.counting or request.origin
        await self._local.retire(request.guest_id)
        self._local.track(storage, request.guest_id)
        kept, _ = await self._local.settle_datasets(storage, request.guest_id, base, keep_former=not request.counting)
        kept = [name for name in kept if not self._datasets.needs_full_stream(f"{storage}:{name}")]
        if request.guids is None:
            return kept
        guids = {name: guid for name, guid in request.guids.items() if name in kept}
        current = await self._disks.on_storage(storage, "matching_replicas", guids=guids, generation=base)
        return await self._inventory(request, current) if request.storages else current

    async def _inventory(self, request: messages.PrepareDatasets, current: list[str]) -> messages.Inventory:
        guest_id, storage = request.guest_id, request.storage
        histories = await self._disks.on_storage(storage, "replica_histories", guest=guest_id)
        usable = {
            name: each for name, each in histories.items() if not self._datasets.needs_full_stream(f"{storage}:{name}")
        }
        inventory = messages.Inventory(current, usable)
        for name in request.storages:
            try:
                inventory.states.extend(await states.prune(self._local, guest_id, name))
            except QuireError as error:  # the disks are replicated even if the storage for RAM is missing
                log.warning("Cannot list the snapshot states of guest %d on %s: %s", guest_id, name, error.message)
            else:
                inventory.room[name] = self._local.storages.room(name) or 0
        return inventory

    @contextlib.asynccontextmanager
    async def _validated(self, request: messages.OfCopy) -> AsyncIterator[Copy | None]:
        """Accepts requests only from the guest's node, and only about the generation that both nodes consider
        current."""

        def is_agreed() -> bool:
            tree, copy = self._store.tree, self._local.record(request.guest_id)
            guest = tree.guests.get(request.guest_id)
            is_wanted = any(job.target == self._files.node for job in records.jobs_of(tree, request.guest_id))
            is_theirs = guest is not None and guest.node == request.source != self._files.node
            return is_wanted and is_theirs and (copy.generation if copy else "") == request.counting

        for _ in range(int(BEHIND_S / POLL_S)):
            if is_agreed():
                self._local.cancel_transfer(request.guest_id)
                break
            await asyncio.sleep(POLL_S)
        async with self._local.lock(request.guest_id):
            if not is_agreed():
                raise Conflict(
                    Message(
                        "The replication job does not exist on {node}. Check that the node has quorum.",
                        node=self._files.node,
                    )
                )
            if isinstance(request, _TRANSFERS) and (task := asyncio.current_task()):
                self._local.transfers[request.guest_id] = task
            try:
                yield self._local.record(request.guest_id)
            finally:
                self._local.transfers.pop(request.guest_id, None)

    def _held(self, guest_id: int, copy: Copy | None) -> list[dict[str, Any]]:
        """Skips the disks on storages that no longer exist."""
        held = []
        for volume, disk in copy.disks.items() if copy else ():
            with contextlib.suppress(NotFound):
                held += self._local.images(guest_id, {volume: disk.size})
        return held
