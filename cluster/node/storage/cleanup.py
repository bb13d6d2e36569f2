"""Releases what this node holds for storages and no longer needs: mounts, credentials and RBD devices."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable, Collection
from pathlib import Path

from cluster.errors import QuireError
from cluster.node.lifecycle import NodeService
from cluster.node.storage.volumes import NodeVolumes
from cluster.node.storage.watch import StorageWatch
from cluster.process.pool import ProcessPool
from cluster.storage.ceph.devices import links_of
from cluster.storage.runtime import remove_credentials
from cluster.storage.shares.mounting import unmount_others

EVERY_S = 5.0


class StorageCleanup(NodeService):
    """`busy` returns the guests that run here or have a task. `is_ready`: whether the store is up to date."""

    def __init__(
        self,
        runtime: Path,
        storages: StorageWatch,
        volumes: NodeVolumes,
        busy: Callable[[], Collection[int]],
        is_ready: Callable[[], bool],
    ) -> None:
        self._runtime, self._storages, self._volumes = runtime, storages, volumes
        self._busy, self._is_ready, self._processes = busy, is_ready, ProcessPool()

    async def watch(self) -> None:
        while True:
            await asyncio.sleep(EVERY_S)
            if self._is_ready() and self._runtime.exists():
                await self._clean_up()

    async def close(self) -> None:
        await self._processes.close()

    async def _clean_up(self) -> None:
        used = [each for each in self._storages.enabled() if each.is_used and not self._storages.locked_out(each.name)]
        await unmount_others(str(self._runtime), {each.name for each in used}, self._processes)
        remove_credentials(self._runtime, keep={each.name for each in self._storages.all()})
        for storage in (self._storages.with_secrets(each) for each in used if each.kind == "rbd"):
            busy = self._busy()
            if any(not _is_of(link.name, busy) for link in links_of(storage).glob("[!.]*")):
                with contextlib.suppress(QuireError):  # the storage's status reports the reason
                    await self._volumes.look(storage.name, "release_idle", busy=sorted(busy))


def _is_of(volume: str, guests: Collection[int]) -> bool:
    return volume.split("-")[1] in map(str, guests)
