"""Copies a volume to another node when either end is a pool: each snapshot in turn, and then the current state.

Each stream holds only the changes since the previous one. ZFS computes them itself; otherwise digests are compared.
"""

from __future__ import annotations

import contextlib
import socket
import tempfile
from collections.abc import Awaitable, Callable, Coroutine
from functools import partial
from typing import Any

from cluster.errors import QuireError
from cluster.guests import cloud_init
from cluster.guests.drives import is_base
from cluster.guests.migration import Transfer
from cluster.guests.volume_ids import file_of, has_snapshots, storage_of
from cluster.node.guests.config.files import Found
from cluster.node.guests.volumes.disks import Disks
from cluster.node.migration.messages import Call, FetchState, FinishVolume
from cluster.node.migration.outbound import Outbound
from cluster.storage import streams
from cluster.storage.pools import zfs_properties

SNAPSHOTS = "__migration_"  # ZFS sends only snapshots, so the current state gets a temporary one

Read = Callable[[socket.socket], Coroutine[Any, Any, None]]


def dataset_of(disks: Disks, volume: str, prefix: str = "") -> str:
    return f"{disks.storage(storage_of(volume)).properties['pool']}/{prefix}{file_of(volume)}"


class PoolCopy:
    """The source's side, for one volume. `call` sends a request to the target."""

    def __init__(
        self,
        transfer: Transfer,
        found: Found,
        upid: str,
        disks: Disks,
        outbound: Outbound,
        call: Callable[[Call], Awaitable[Any]],
    ) -> None:
        self._transfer, self._found, self._upid = transfer, found, upid
        self._disks, self._outbound, self._call = disks, outbound, call
        self._digests = tempfile.NamedTemporaryFile(prefix="quire-migration-")  # noqa: SIM115 - closed by `close`
        self._sent: list[str] = []

    async def send(self) -> None:
        """The first call includes the snapshots, and any further one sends what has changed."""
        volume = self._transfer.volume
        if not self._sent:
            if self._transfer.by_zfs:
                await self._disks.act(volume, "drop_snapshots", prefix=SNAPSHOTS)
            names = await self._disks.act(volume, "snapshot_names") if has_snapshots(volume) else []
            own = [each for each in names if each in self._found.config.snapshots]
            for name in names[:1] if self._transfer.by_zfs else own:  # ZFS's next stream includes all later ones
                await self._send_state(name)
        current = f"{SNAPSHOTS}{len(self._sent)}__" if self._transfer.by_zfs else ""
        if current:
            await self._disks.act(volume, "snapshot", act="create", snapshot=current)
        await self._send_state(current)

    async def finish(self) -> list[str]:
        """Returns the target's warnings."""
        transfer, by_zfs = self._transfer, self._transfer.by_zfs
        properties = await self._disks.act(transfer.volume, "properties", with_snapshots=True) if by_zfs else {}
        batches, warnings = zfs_properties.batched(transfer.volume, properties)
        for batch in batches:
            request = FinishVolume(self._found.guest_id, self._upid, transfer.to, transfer.image.size, by_zfs, batch)
            warnings += await self._call(request) or []
        return [*dict.fromkeys(warnings)]

    async def close(self) -> None:
        self._digests.close()
        if self._transfer.by_zfs:
            with contextlib.suppress(QuireError):  # the next migration deletes them
                await self._disks.act(self._transfer.volume, "drop_snapshots", prefix=SNAPSHOTS)

    async def _send_state(self, snapshot: str) -> None:
        volume = self._transfer.volume
        if self._transfer.by_zfs:
            full, since = f"{dataset_of(self._disks, volume)}@{snapshot}", f"@{self._sent[-1]}" if self._sent else ""
            await self._stream(snapshot, partial(streams.send_dataset, full, since))
        else:
            async with self._disks.reading(volume, snapshot) as (source, inside):
                await self._stream(
                    snapshot, lambda sink: streams.read_content(source, sink, self._digests.name, inside)
                )
        self._sent.append(snapshot)

    async def _stream(self, snapshot: str, read: Read) -> None:
        transfer = self._transfer
        async with self._outbound.stream() as stream:
            reading = self._outbound.tunnel.start(read(stream.sink))
            await self._call(
                FetchState(
                    guest_id=self._found.guest_id,
                    task=self._upid,
                    ticket=stream.ticket,
                    volume=transfer.to,
                    size=transfer.image.size,
                    is_first=not self._sent,
                    snapshot=snapshot,
                    by_zfs=transfer.by_zfs,
                    pickup=stream.pickup,
                )
            )
            await reading


async def receive_state(disks: Disks, request: FetchState, receive: Callable[[Read], Awaitable[None]]) -> None:
    """The target's side. `receive` passes the stream to a consumer."""
    volume = request.volume
    if request.is_first and cloud_init.is_disc(volume):
        await disks.free(request.guest_id, [volume], lambda line: None)
    if request.by_zfs:
        await receive(partial(streams.receive_dataset, dataset_of(disks, volume), force=not request.is_first))
        return
    if request.is_first:
        await disks.empty(request.guest_id, volume, request.size)
    await receive(partial(streams.write_content, await disks.source(volume)))
    if request.snapshot:
        await disks.act(volume, "snapshot", act="create", snapshot=request.snapshot)


async def finish_volume(disks: Disks, request: FinishVolume) -> list[str]:
    warnings: list[str] = []
    if request.by_zfs:
        await disks.act(request.volume, "drop_snapshots", prefix=SNAPSHOTS)
        warnings = await disks.act(request.volume, "finish_receiving", size=request.size, properties=request.properties)
    if is_base(request.volume):
        await disks.act(request.volume, "become_base")
    return warnings
