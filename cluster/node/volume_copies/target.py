"""Creates the copy. It gets its name only when it is complete, because clients take its existence for success."""

from __future__ import annotations

import contextlib
import secrets
from collections.abc import AsyncIterator
from dataclasses import dataclass
from functools import partial

from cluster.errors import Conflict, NotFound, QuireError
from cluster.guests.drives import owner_of
from cluster.guests.volume_ids import file_of, format_of, storage_of
from cluster.node.guests.disks import Disks
from cluster.node.migration.transfers import Transfers
from cluster.node.volume_copies.messages import ReceiveVolume
from cluster.shielding import shielded
from cluster.storage import names, streams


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
