"""Sends a guest's ZFS volumes to a job's target. `cluster/storage/pools/zfs_volumes.py` describes both ends."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Coroutine, Sequence
from dataclasses import dataclass
from typing import Any

from cluster.guests.volume_ids import file_of, storage_of
from cluster.node.guests.volumes.disks import Disks
from cluster.node.migration.outbound import Outbound
from cluster.node.migration.pool_copies import dataset_of
from cluster.node.replication.messages import CopyCall, PrepareDatasets, ReceiveDataset, VerifyDataset
from cluster.storage import streams
from cluster.storage.pools import zfs_properties
from cluster.storage.pools.zfs_names import snapshot_of


@dataclass(frozen=True, slots=True)
class Datasets:
    """`header` starts every request: the guest, this node, and the current generation."""

    disks: Disks
    outbound: Outbound
    call: Callable[[CopyCall], Coroutine[Any, Any, Any]]
    header: tuple[int, str, str]
    job: str
    generation: str
    log: Callable[[str], None]

    async def send(
        self, volumes: Sequence[str], frozen: contextlib.AbstractAsyncContextManager[None], *, verify: bool
    ) -> None:
        """All are on one storage. `frozen` holds the guest still during their snapshot."""
        storage, current = storage_of(volumes[0]), self.header[2]
        names = {"volumes": [*map(file_of, volumes)], "job": self.job, "current": current}
        base, bookmark, guids = await self.disks.on_storage(storage, "replication_base", **names)
        origin = "" if current else base
        there = await self.call(PrepareDatasets(*self.header, storage, origin, guids))
        incremental = [volume for volume in volumes if file_of(volume) in there and file_of(volume) in guids]
        if verify:
            incremental = [volume for volume in incremental if await self._is_intact(volume, base)]
        async with frozen:
            await self.disks.on_storage(storage, "begin_replication", generation=self.generation, **names)
        async with contextlib.aclosing(self.outbound.tunnel):
            for volume in volumes:
                is_incremental = volume in incremental
                self.log(f"{volume}: {'incremental' if is_incremental else 'full'} transfer (zfs send)")
                await self._send(volume, f"#{bookmark}" if is_incremental else "", origin)

    async def _is_intact(self, volume: str, generation: str) -> bool:
        self.log(f"{volume}: verifying the replica")
        if error := await self.call(VerifyDataset(*self.header, volume, generation)):
            self.log(f"WARN: {volume}: the replica cannot be read and is replaced. Check the target's pool: {error}")
        return not error

    async def _send(self, volume: str, since: str, origin: str) -> None:
        snapshot, tunnel = f"{dataset_of(self.disks, volume)}@{snapshot_of(self.generation)}", self.outbound.tunnel
        (batch,), warnings = zfs_properties.batched(volume, await self.disks.act(volume, "properties"))
        properties = batch.get("", {})
        for warning in warnings:
            self.log(f"WARN: {warning}")
        async with self.outbound.stream() as stream:
            sending = tunnel.start(streams.send_dataset(snapshot, since, stream.sink))
            request = ReceiveDataset(
                *self.header, volume, bool(since), stream.ticket, stream.pickup, properties, origin
            )
            lines = await tunnel.run(self.call(request))
            await sending
        if lines is None and properties:
            self.log(f"WARN: {volume}: update the target node to replicate the ZFS properties {', '.join(properties)}")
        for line in lines or ():
            self.log(line)
