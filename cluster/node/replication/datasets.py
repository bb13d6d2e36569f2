"""Sends a guest's ZFS volumes and snapshots to a job's target. `cluster/storage/pools/zfs_volumes.py` describes both
ends."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Coroutine, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

import msgspec

from cluster.errors import NotFound
from cluster.guests.config import GuestConfig
from cluster.guests.foreign_data import NAMED_MAX
from cluster.guests.volume_ids import file_of, on_pool, storage_of
from cluster.message import listed
from cluster.node.guests.volumes.disks import Disks
from cluster.node.migration.outbound import Outbound
from cluster.node.migration.pool_copies import Read, dataset_of
from cluster.node.replication.messages import (
    CopyCall,
    Destination,
    Inventory,
    PrepareDatasets,
    ReceiveDataset,
    ReceiveState,
    VerifyDataset,
)
from cluster.replication import snapshots
from cluster.replication.chains import Chain, chain
from cluster.replication.snapshots import SnapshotVolumes
from cluster.storage import streams
from cluster.storage.pools import zfs_properties
from cluster.storage.pools.zfs_names import SENDING, SNAPTIME, snapshot_of

# A snapshot is not worth filling the target's storage, so an optional transfer may take only half of its free space.
SPACE_FACTOR = 2


@dataclass(frozen=True, slots=True)
class Datasets:
    """`header` starts every request: the guest, this node, and the current generation.

    A sync that `is_for_migration` omits no snapshot, because the replica is about to become the guest's volumes."""

    disks: Disks
    outbound: Outbound
    call: Callable[[CopyCall], Coroutine[Any, Any, Any]]
    header: tuple[int, str, str]
    job: str
    generation: str
    log: Callable[[str], None]
    config: GuestConfig
    is_for_migration: bool

    async def send(
        self,
        attached: Sequence[str],
        others: SnapshotVolumes,
        frozen: contextlib.AbstractAsyncContextManager[None],
        *,
        verify: bool,
    ) -> SnapshotVolumes:
        """All disks are on one storage. `frozen` holds the guest still during their snapshot.

        Returns those of the `others` that the target has now."""
        storage, current = storage_of(attached[0]), self.header[2]
        detached = [each for each in others.detached if await self._size(each) is not None]
        job = {"job": self.job, "current": current}
        base, bookmark, guids = await self.disks.on_storage(
            storage, "replication_base", volumes=[*map(file_of, (*attached, *detached))], **job
        )
        origin, storages = "" if current else base, tuple(sorted({storage, *map(storage_of, others.states)}))
        answer = await self.call(PrepareDatasets(*self.header, storage, origin, guids, storages))
        if isinstance(answer, list):  # release 0.4.0
            there, detached, others = Inventory(answer, takes_snapshots=False), [], SnapshotVolumes()
            if self.config.snapshots:
                self.log("WARN: Update the target node to replicate the guest's snapshots.")
        else:
            there = msgspec.convert(answer, Inventory)
        chains = {}
        for volume in (*attached, *detached):
            chains[volume] = await self._chain(volume, base, f"#{bookmark}", there, verify=verify)
        async with frozen:
            await self.disks.on_storage(
                storage, "begin_replication", volumes=[*map(file_of, chains)], generation=self.generation, **job
            )
        async with contextlib.aclosing(self.outbound.tunnel):
            states = [each for each in others.states if each in there.states or await self._send_state(each, there)]
            for volume, planned in chains.items():
                await self._send(volume, planned, origin)
        return SnapshotVolumes(tuple(detached), tuple(states))

    async def _chain(self, volume: str, generation: str, bookmark: str, there: Inventory, *, verify: bool) -> Chain:
        name, times = file_of(volume), snapshots.times_in(self.config, volume)
        history, size = await self.disks.act(volume, "replication_history", times=times)
        if not there.takes_snapshots:
            history = {each: guid for each, guid in history.items() if each == bookmark}
        choose = partial(chain, history, bookmark if name in there.current else "", there.snapshots.get(name, {}))
        planned = choose(may_rebuild=False)
        if planned.omitted and self._reserve(volume, size, there):
            planned = choose(may_rebuild=True)
        if verify and planned.base and not await self._is_intact(volume, generation, planned):
            planned = chain(history, "", {})
        if planned.omitted:
            self.log(
                f"WARN: {volume}: the target lacks the free space to add older snapshots to the replica: "
                f"{listed(planned.omitted, NAMED_MAX)}"
            )
        return planned

    def _reserve(self, volume: str, size: int, there: Inventory) -> bool:
        if self.is_for_migration:
            return True
        if size * SPACE_FACTOR > there.room.get(storage_of(volume), -1):
            return False
        there.room[storage_of(volume)] -= size
        return True

    async def _size(self, volume: str) -> int | None:
        """None for a volume that was deleted although a snapshot refers to it."""
        try:
            return await self.disks.size(volume)
        except NotFound:
            return None

    async def _is_intact(self, volume: str, generation: str, planned: Chain) -> bool:
        self.log(f"{volume}: verifying the replica")
        request = VerifyDataset(*self.header, volume, generation, "" if planned.appends else planned.base[1:])
        if error := await self.call(request):
            self.log(f"WARN: {volume}: the replica cannot be read and is replaced. Check the target's pool: {error}")
        return not error

    async def _send(self, volume: str, planned: Chain, origin: str) -> None:
        start = "" if planned.appends or not planned.base else f" since snapshot {planned.base[1:]}"
        self.log(f"{volume}: {'incremental' if planned.base else 'full'} transfer (zfs send){start}")
        known = await self.disks.act(volume, "properties", with_snapshots=bool(planned.snapshots))
        times, since = snapshots.times(self.config), planned.base
        into: Destination = "replica" if planned.appends else "clone"
        for name in (*planned.snapshots, ""):
            suffix = f"@{name}" if name else ""
            (batch,), warnings = zfs_properties.batched(volume, {suffix: known.get(suffix, {})})
            for warning in warnings:
                self.log(f"WARN: {warning}")
            properties = batch[suffix]
            if name:
                self.log(f"{volume}: snapshot {name}")
                properties[SNAPTIME] = times[name]
            request = partial(
                ReceiveDataset,
                *self.header,
                volume,
                bool(since),
                properties=properties,
                origin=origin,
                snapshot=name,
                base=since[1:] if since.startswith("@") else "",
                into=into,
            )
            snapshot = f"{dataset_of(self.disks, volume)}@{name or snapshot_of(self.generation)}"
            lines = await self._stream(partial(streams.send_dataset, snapshot, since, alone=True), request)
            if lines is None and properties:
                self.log(
                    f"WARN: {volume}: update the target node to replicate the ZFS properties {', '.join(properties)}"
                )
            for line in lines or ():
                self.log(line)
            since, into = suffix, "replica" if planned.appends else "incoming"

    async def _send_state(self, volume: str, there: Inventory) -> bool:
        if (size := await self._size(volume)) is None:
            return False
        if not self._reserve(volume, size, there):
            self.log(f"WARN: {volume} is not replicated, because its storage is unavailable or too full on the target.")
            return False
        self.log(f"{volume}: full transfer")
        request = partial(ReceiveState, *self.header, volume, size)
        if not on_pool(volume):
            await self._stream(partial(streams.read, (await self.disks.source(volume)).path), request)
            return True
        await self.disks.act(volume, "drop_snapshots", prefix=SENDING)
        await self.disks.act(volume, "snapshot", act="create", snapshot=SENDING)
        await self._stream(partial(streams.send_dataset, f"{dataset_of(self.disks, volume)}@{SENDING}", ""), request)
        await self.disks.act(volume, "drop_snapshots", prefix=SENDING)
        return True

    async def _stream(self, read: Read, request: Callable[..., CopyCall]) -> Any:
        """`request` takes the stream's ticket and pickup."""
        tunnel = self.outbound.tunnel
        async with self.outbound.stream() as stream:
            sending = tunnel.start(read(stream.sink))
            answer = await tunnel.run(self.call(request(stream.ticket, stream.pickup)))
            await sending
        return answer
