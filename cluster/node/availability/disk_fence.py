"""Blocklists a failed node's Ceph clients before its guest starts here, so that they can never write again.

RBD's exclusive lock does not do that: it passes back and forth between two writers.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable

from cluster.errors import NotFound, QuireError
from cluster.guests import snapshots
from cluster.guests.drives import owner_of
from cluster.guests.volume_ids import storage_of
from cluster.node.guests.assembly import Guests
from cluster.node.guests.tasks import Task

RECORD_INTERVAL_S = 1.0


class DiskFence:
    def __init__(self, guests: Guests, is_managed: Callable[[int], bool]) -> None:
        self._guests, self._is_managed = guests, is_managed
        self._recorded: set[tuple[str, float]] = set()  # volumes, each with the time at which its guest started

    async def fence(self, task: Task, guest_id: int) -> None:
        """For a guest that does not run here. Raises if a client could not be blocklisted."""
        for volume in self._volumes(guest_id):
            with contextlib.suppress(NotFound):  # the start reports a missing disk
                for client in await self._guests.disks.act(volume, "fence"):
                    task.log(f"Blocklisted the Ceph client {client} of {volume}.")

    async def watch(self) -> None:
        """Records the clients of the protected guests that run here."""
        while True:
            await asyncio.sleep(RECORD_INTERVAL_S)
            if not any(each.kind == "rbd" for each in self._guests.disks.ownership.storages()):
                continue
            running = [each for each in self._guests.watcher.states() if self._is_managed(each.guest_id)]
            in_use = {(volume, each.since_s) for each in running for volume in self._volumes(each.guest_id)}
            self._recorded &= in_use
            for volume, since_s in in_use - self._recorded:
                with contextlib.suppress(QuireError):  # it is retried
                    if await self._guests.disks.act(volume, "note_clients"):
                        self._recorded.add((volume, since_s))

    def _volumes(self, guest_id: int) -> list[str]:
        """The guest's own RBD volumes."""
        if not self._guests.files.is_here(guest_id):
            return []
        config = self._guests.files.here(guest_id).config
        on_ceph = {each.name for each in self._guests.disks.ownership.storages() if each.kind == "rbd"}
        volumes = (volume for _, volume in snapshots.data_disks(config, config.main))
        return [each for each in volumes if storage_of(each) in on_ceph and owner_of(each) == guest_id]
