"""Reads a volume as it was at one moment: from a pool's snapshot, or through the QEMU that has the file open."""

from __future__ import annotations

import contextlib
import socket
import tempfile
from collections.abc import AsyncIterator
from dataclasses import dataclass

from cluster.control.command_requests import VolumeExport
from cluster.errors import Conflict, NotFound
from cluster.formats.transport import read_transports
from cluster.guests.drives import DriveWish, Wish, is_base, volume_in
from cluster.guests.source import Source
from cluster.guests.volume_ids import format_of, on_pool, storage_of
from cluster.hypervisor.base import Hypervisor
from cluster.message import joined
from cluster.node.guests.config.files import OPTIONS, GuestFiles
from cluster.node.guests.tasks import Task
from cluster.node.guests.volumes.disks import Disks
from cluster.node.guests.volumes.live_copies import LiveCopies
from cluster.node.migration.calls import call
from cluster.node.migration.outbound import Outbound
from cluster.node.migration.transfers import Transfers
from cluster.node.migration.tunnel import Tunnel
from cluster.node.volume_copies.messages import ReceiveVolume
from cluster.node.volume_copies.target import CopyTarget, owner
from cluster.shielding import shielded
from cluster.storage import streams

SNAPSHOT = "__copy__"


@dataclass(frozen=True)
class CopySource:
    """The caller locks the guests that use the volume."""

    files: GuestFiles
    disks: Disks
    hypervisor: Hypervisor
    live: LiveCopies
    transfers: Transfers
    target: CopyTarget

    async def copy(self, task: Task, volume: str, target: str) -> None:
        limit_kib_s = self.disks.limit(task, "clone", (volume, target))
        async with self.target.creating(target) as copy, self._snapshot(volume) as snapshot:
            if drive := await self._open_drive(volume):
                await self._mirror(*drive, volume, copy, limit_kib_s)
            else:
                wish = DriveWish(
                    "", Wish.COPY, storage_of(copy), source=volume, format=format_of(copy), snapshot=snapshot
                )
                await self.disks.make(owner(copy), wish, copy, limit_kib_s)

    async def send(self, task: Task, volume: str, target: str, node: str) -> None:
        transfers, transport = self.transfers, read_transports(self.files.read(OPTIONS) or b"").migration
        routed = await transfers.routing(transport, node)
        if routed.hindrances:
            raise Conflict(joined(map(str, routed.hindrances)))
        limit_kib_s = self.disks.limit(task, "migration", (volume, target))
        async with contextlib.AsyncExitStack() as stack:
            source = await stack.enter_async_context(self._consistent(volume, limit_kib_s))
            digests = stack.enter_context(tempfile.NamedTemporaryFile(prefix="quire-copy-"))  # noqa: SIM115
            tunnel = await stack.enter_async_context(contextlib.aclosing(Tunnel(transfers.offers, limit_kib_s << 10)))
            stream = await stack.enter_async_context(Outbound(transfers, tunnel, node, routed.route, task.log).stream())
            request = ReceiveVolume(target, await self.disks.size(volume), transfers.node, stream.ticket, stream.pickup)
            reading = tunnel.start(streams.read_content(source, stream.sink, digests.name))
            await tunnel.run(call(transfers.open_line, node, request))
            await reading

    async def export(self, request: VolumeExport, sink: socket.socket) -> None:
        volume, snapshot = request.volume, request.snapshot
        if not (snapshot or request.with_snapshots):
            async with self._consistent(volume, 0) as source:
                await streams.export_volume(source, sink, request.format, "")
            return
        if await self._open_drive(volume):
            raise Conflict(f"volume '{volume}' is in use. Stop the VM, or export its current state as raw+size.")
        if snapshot and snapshot not in await self.disks.act(volume, "snapshot_names"):
            raise NotFound(f"volume '{volume}' has no snapshot '{snapshot}'")
        async with self.disks.reading(volume, snapshot) as (source, internal):
            await streams.export_volume(source, sink, request.format, internal)

    @contextlib.asynccontextmanager
    async def _consistent(self, volume: str, limit_kib_s: int) -> AsyncIterator[Source]:
        """The volume's current content, in a place where it does not change."""
        async with contextlib.AsyncExitStack() as stack:
            if drive := await self._open_drive(volume):
                mirrored = await stack.enter_async_context(self.target.temporary(volume))
                await self._mirror(*drive, volume, mirrored, limit_kib_s)
                volume = mirrored
            snapshot = await stack.enter_async_context(self._snapshot(volume))
            source, _ = await stack.enter_async_context(self.disks.reading(volume, snapshot))
            yield source

    async def _open_drive(self, volume: str) -> tuple[int, str] | None:
        """The VM that has this file open, and its libvirt device. Raises Conflict for a running container."""
        for each in () if on_pool(volume) else self.disks.ownership.references(volume):
            guest_id = each.guest_id
            if not (each.is_current(guest_id) and self.files.is_here(guest_id)):
                continue
            if self.files.is_container(guest_id):
                await self.live.check_importable([DriveWish("", Wish.COPY, source=each.volume)], [guest_id])
            elif each.volume == volume_in(each.key, self.files.settings(guest_id).get(each.key, "")):  # not pending
                self.files.check_native(guest_id)
                if device := (await self.live.in_use(guest_id)).get(each.key):
                    return guest_id, device
        return None

    async def _mirror(self, guest_id: int, device: str, volume: str, copy: str, limit_kib_s: int) -> None:
        await self.disks.empty(owner(copy), copy, await self.disks.size(volume))
        try:
            await self.live.start_mirror(guest_id, device, copy, limit_kib_s)
            await self.hypervisor.end_mirror(guest_id, device, switch=False)
        except BaseException:
            await shielded(self.live.end_all(guest_id, switch=False))
            raise

    @contextlib.asynccontextmanager
    async def _snapshot(self, volume: str) -> AsyncIterator[str]:
        """Empty for a file, which QEMU's tools lock, and for a template's volume, which never changes."""
        if not on_pool(volume) or is_base(volume):
            yield ""
            return
        await self._delete_snapshot(volume)  # of an interrupted copy
        try:
            await shielded(self.disks.act(volume, "snapshot", act="create", snapshot=SNAPSHOT))
            yield SNAPSHOT
        finally:
            await shielded(self._delete_snapshot(volume))

    async def _delete_snapshot(self, volume: str) -> None:
        with contextlib.suppress(NotFound):
            await self.disks.act(volume, "snapshot", act="delete", snapshot=SNAPSHOT)
