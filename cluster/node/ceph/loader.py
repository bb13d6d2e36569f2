"""Loads Ceph's services when a node first needs them."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import TYPE_CHECKING

from cluster.alerts.condition import Condition
from cluster.ceph import config, placement
from cluster.ceph.operations import record
from cluster.guests.config import GuestConfig
from cluster.node.ceph.operations.messages import CephCall
from cluster.node.lifecycle import NodeService
from cluster.node.options import Options
from cluster.node.store.local_store import LocalStore
from cluster.storage.definition import Storage

if TYPE_CHECKING:
    from cluster.node.ceph.subsystem import CephSubsystem


class CephLoader(NodeService):
    """`prepare` imports the code, possibly in a thread, and returns the function that constructs the services.

    They are constructed within the call that opens the store or commits Ceph's first record, so no other task can
    see Ceph without its guards. While `loaded` is None, the cluster has no Ceph that Quire has deployed."""

    def __init__(self, options: Options, store: LocalStore, prepare: Callable[[], Callable[[], CephSubsystem]]) -> None:
        self._options, self._store, self._prepare = options, store, prepare
        self._paths = (config.FOLDER, record.STATUS, placement.path_of(options.name))
        self.loaded: CephSubsystem | None = None
        self._is_loaded, self._is_exiting = asyncio.Event(), False
        store.opened.connect(lambda _disk, _replica: self._follow_store())
        store.committed.connect(lambda _changes, _whole: self._follow_store())
        store.phase_changed.connect(self._follow_store)

    async def load(self) -> CephSubsystem:
        return self.loaded or self._construct(await asyncio.to_thread(self._prepare))

    def load_now(self) -> CephSubsystem:
        """Blocks the event loop for any imports."""
        return self.loaded or self._construct(self._prepare())

    async def startup(self) -> None:
        """A host that has left its cluster may still have to clear /etc/ceph. Invalid demo disks fail the start."""
        if self._options.ceph_marker.exists() or self._options.ceph_devices:
            await self.load()

    async def watch(self) -> None:
        await self._is_loaded.wait()
        async with asyncio.TaskGroup() as group:
            for service in () if self._is_exiting else self._services():
                group.create_task(service.watch())

    async def drain(self) -> None:
        self._is_exiting = True
        for service in reversed(self._services()):
            await service.drain()

    async def close(self) -> None:
        for service in reversed(self._services()):
            await service.close()

    def conditions(self) -> list[Condition]:
        return [*self.loaded.ceph.conditions(), *self.loaded.operations.conditions()] if self.loaded else []

    def memory_values(self) -> dict[str, float]:
        return self.loaded.integration.memory.values() if self.loaded else {}

    async def respond(self, call: CephCall) -> object:
        return await (await self.load()).operations.respond(call)

    async def with_key(self, kind: str, name: str, settings: Mapping[str, str]) -> dict[str, str]:
        if not self.loaded:
            return dict(settings)
        await self.loaded.ceph.storages.check_location(kind, settings)
        return await self.loaded.ceph.storages.with_key(kind, name, settings)

    async def check_data_pool(self, storage: Storage, pool: str) -> None:
        if self.loaded:
            await self.loaded.ceph.storages.check_data_pool(storage, pool)

    async def follow_change(self, name: str) -> None:
        if self.loaded:
            await self.loaded.ceph.storages.follow_change(name)

    async def follow_removal(self, removed: Sequence[Storage]) -> None:
        if self.loaded:
            await self.loaded.ceph.storages.keys.sweep(removed)

    def stranded(
        self, guest_ids: Collection[int], failed: Collection[str], proposed: GuestConfig | None = None
    ) -> dict[int, str]:
        return self.loaded.integration.storage.stranded(guest_ids, failed, proposed) if self.loaded else {}

    def _follow_store(self) -> None:
        if self.loaded is None and any(self._store.tree.find(path) is not None for path in self._paths):
            self.load_now()

    def _construct(self, construct: Callable[[], CephSubsystem]) -> CephSubsystem:
        self.loaded = self.loaded or construct()  # another caller may have finished first
        self._is_loaded.set()
        return self.loaded

    def _services(self) -> list[NodeService]:
        return self.loaded.in_start_order() if self.loaded else []
