"""Creates the copy. It gets its name only when it is complete, because clients take its existence for success."""

from __future__ import annotations

import asyncio
import contextlib
import secrets
import socket
from collections.abc import AsyncIterator
from dataclasses import dataclass
from functools import partial

from cluster.control.command_requests import VolumeImport
from cluster.errors import Conflict, NotFound, QuireError, TaskFailed
from cluster.guests.drives import owner_of
from cluster.guests.volume_ids import file_of, format_of, storage_of
from cluster.node.guests.volumes.disks import Disks
from cluster.node.migration.transfers import Transfers
from cluster.node.volume_copies.messages import ReceiveVolume
from cluster.shielding import shielded
from cluster.storage import names, streams
from cluster.storage.exports import HEADER, RAW

DISK_BYTES_MAX = 1 << 50
PLACEHOLDER_BYTES = 1 << 20  # of an image whose file the stream replaces


def owner(volume: str) -> int:
    guest_id = owner_of(volume)
    assert guest_id is not None  # the handler admits only disk images
    return guest_id


@dataclass(frozen=True)
class CopyTarget:
    disks: Disks
    transfers: Transfers

    async def check_free(self, volume: str) -> None:
        """Raises Conflict, InvalidInput, Unavailable."""
        with contextlib.suppress(NotFound):
            await self.disks.size(volume)
            raise Conflict(f"volume '{volume}' already exists")
        self.disks.ownership.check_not_in_trash(volume)

    @contextlib.asynccontextmanager
    async def temporary(self, beside: str) -> AsyncIterator[str]:
        """A free volume ID with the same storage, owner and format. The volume is deleted afterwards."""
        guest_id, storage = owner(beside), self.disks.storage(storage_of(beside))
        volume = names.volume_id(storage, guest_id, f"vm-{guest_id}-partial-{secrets.token_hex(4)}", format_of(beside))
        try:
            yield volume
        finally:
            with contextlib.suppress(QuireError):  # the storage then lists it as unreferenced
                await shielded(self.disks.free(guest_id, [volume], lambda line: None))

    @contextlib.asynccontextmanager
    async def creating(self, volume: str) -> AsyncIterator[str]:
        """Yields the ID of the volume to create and fill. The rename never replaces a volume."""
        await self.check_free(volume)
        async with self.temporary(volume) as incomplete:
            yield incomplete
            await self.disks.act(incomplete, "hand_over", guest=owner(volume), file=file_of(volume))

    async def receive(self, request: ReceiveVolume) -> None:
        async with self.creating(request.volume) as volume:
            await self.disks.empty(owner(volume), volume, request.size)
            write = partial(streams.write_content, await self.disks.source(volume))
            await self.transfers.receive(request.source, request.ticket, request.pickup, write)

    async def import_stream(self, request: VolumeImport, stream: socket.socket) -> str:
        """Returns the new volume's ID."""
        target = request.volume
        try:
            await self.check_free(target)
        except Conflict:
            if not request.allow_rename:
                raise
            target = await self.disks.free_name(owner(target), storage_of(target), format_of(target))
        size = await _read_size(stream)
        allocated = size + -size % 1024 if request.format == RAW else PLACEHOLDER_BYTES
        async with self.creating(target) as volume:
            await self.disks.empty(owner(volume), volume, allocated)
            await streams.import_volume(await self.disks.source(volume), stream, request.format, size)
            if request.delete_snapshot:
                await self.disks.act(volume, "snapshot", act="delete", snapshot=request.delete_snapshot)
        return target


async def _read_size(stream: socket.socket) -> int:
    """Waits as long as the command runs: its input may be an ssh that prompts for a password."""
    header, loop = b"", asyncio.get_running_loop()
    stream.setblocking(False)
    while len(header) < HEADER.size and (data := await loop.sock_recv(stream, HEADER.size - len(header))):
        header += data
    stream.setblocking(True)
    size: int = HEADER.unpack(header)[0] if len(header) == HEADER.size else 0
    if not 0 < size <= DISK_BYTES_MAX:
        raise TaskFailed("The stream does not start with a disk size. For a plain image, use qm disk import.")
    return size
