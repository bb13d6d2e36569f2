"""Creates each restic repository once, and records which repository a storage uses."""

from __future__ import annotations

import asyncio
import contextlib
import errno
import time
from collections.abc import AsyncIterator, Sequence

from cluster.control.storage_requests import AcceptRepository
from cluster.errors import Busy, Conflict, StoreRefusal, Unavailable
from cluster.message import Message
from cluster.node.backup.records import Records
from cluster.node.guests.config.files import Store
from cluster.node.proposals import propose
from cluster.node.storage.volumes import NodeVolumes
from cluster.node.storage.watch import StorageWatch
from cluster.node.store.lock_ages import LIFETIME_S, LockWatch
from cluster.process.pool import ProcessPool
from cluster.replica.operations import AnyOperation, Expect, Expire, Mkdir, Write, digest_of
from cluster.storage import restic, restic_records, restic_repository
from cluster.storage.definition import REPOSITORY, Storage

LOCK = "priv/lock/restic-init"
POLL_S = 0.5


class Repositories:
    def __init__(self, node: str, store: Store, storages: StorageWatch, volumes: NodeVolumes) -> None:
        self._node, self._store, self._storages, self._volumes = node, store, storages, volumes

    async def prepare(self, name: str, user: str) -> None:
        """Before a backup: adopt or create the repository if this node has not used it yet. Raises Unavailable."""
        storage = self._storages.with_secrets(self._storages.here(name))
        if self._has_repository(storage) and not restic.accepted_ids(storage):
            found = await self._open(storage, user, may_create=not await self._was_used(storage))
            await self._record(storage, [self._node], [found], user)

    async def accept(self, request: AcceptRepository) -> str:
        storage = self._storages.with_secrets(self._storages.one(request.storage))
        if not self._has_repository(storage) or not storage.is_for(self._node):
            raise Conflict(Message("Storage {name} has no restic repository on this node.", name=storage.name))
        found = await self._open(storage, request.user, may_create=True)
        kept = restic.accepted_ids(storage) if request.keep else []
        nodes = [self._node] if restic.is_local(storage) else self._nodes()
        await self._record(storage, nodes, [*kept, found], request.user)
        return found

    def _has_repository(self, storage: Storage) -> bool:
        return REPOSITORY in storage.properties and not self._volumes.is_simulated(storage)

    def _nodes(self) -> list[str]:
        return sorted({self._node, *(each.name for each in self._store.tree.listing("nodes") or () if each.is_dir)})

    async def _was_used(self, storage: Storage) -> bool:
        """Quire 0.3.0 recorded no IDs, but left restic's cache and the records of the guests' last backups."""
        tree, location = self._store.tree, storage.properties[REPOSITORY]
        nodes = [self._node] if restic.is_local(storage) and not storage.shared else self._nodes()
        recorded = [restic_records.ids_in(tree.read(restic_records.path_of(each)), location) for each in nodes]
        if any(each is not None for each in recorded):
            return any(recorded)
        if await restic_repository.has_cache(storage):
            return True
        backups = (Records(self._store).of(each).good for each in tree.guests)
        return any(each and each.node in nodes and each.volid.startswith(f"{storage.name}:") for each in backups)

    async def _open(self, storage: Storage, user: str, *, may_create: bool) -> str:
        async with contextlib.AsyncExitStack() as afterwards:
            processes = ProcessPool()
            afterwards.push_async_callback(processes.close)
            await restic_repository.check_disk(storage, processes)
            if not (found := await restic_repository.identify(storage, processes)) and may_create:
                async with self._locked(user):
                    if not (found := await restic_repository.identify(storage, processes)):
                        await restic_repository.create(storage, processes)
                found = found or await restic_repository.identify(storage, processes)
        if not found:
            raise Unavailable(restic.missing(storage))
        return found

    @contextlib.asynccontextmanager
    async def _locked(self, user: str) -> AsyncIterator[None]:
        """`restic init` has no lock of its own. Two at once leave keys that do not match the repository."""
        ages = LockWatch(time.monotonic)
        for _ in range(int(3 * LIFETIME_S / POLL_S)):
            held = self._store.tree.find(LOCK)
            if held is None or ages.has_expired(held):
                first = Expire(LOCK, held.version) if held else Mkdir("priv/lock", parents=True)
                if await self._try([first, Mkdir(LOCK)], user):
                    break
            await asyncio.sleep(POLL_S)
        else:
            raise Busy(Message("Another node is creating a restic repository. Try again later."))
        own = self._store.tree.find(LOCK)
        try:
            yield
        finally:
            if own is not None:
                await self._try([Expire(LOCK, own.version)], user)

    async def _try(self, operations: Sequence[AnyOperation], user: str) -> bool:
        try:
            await self._store.propose(operations, user)
        except StoreRefusal as error:
            if error.errno not in (errno.EEXIST, errno.ESTALE, errno.ENOENT):
                raise
            return False
        return True

    async def _record(self, storage: Storage, nodes: Sequence[str], ids: Sequence[str], user: str) -> None:
        def recording(node: str) -> list[AnyOperation]:
            path = restic_records.path_of(node)
            data = self._store.tree.read(path)
            return [
                Expect(path, "" if data is None else digest_of(data)),
                Mkdir(path.rpartition("/")[0], parents=True),
                Write(path, restic_records.updated(data, storage.properties[REPOSITORY], ids)),
            ]

        await propose(self._store, lambda: [each for node in nodes for each in recording(node)], user)
