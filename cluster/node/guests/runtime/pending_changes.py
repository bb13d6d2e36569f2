"""Applies the pending changes of a stopped VM, and deletes the volumes of forced deletions."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection
from dataclasses import dataclass
from functools import partial

from cluster.errors import QuireError
from cluster.guests import changes, snapshots
from cluster.guests.config import GuestConfig
from cluster.guests.keys import is_drive
from cluster.guests.pending import forced_deletions, pending_keys
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.operations import Operations
from cluster.node.guests.runtime.activity import PowerActivity
from cluster.node.guests.runtime.start_rule import Edit
from cluster.node.guests.tasks import Task
from cluster.node.guests.volumes import removal
from cluster.node.guests.volumes.disks import Disks
from cluster.node.guests.volumes.firmware import FirmwareState


@dataclass(frozen=True)
class PendingChanges:
    files: GuestFiles
    operations: Operations
    disks: Disks
    activity: PowerActivity
    firmware: FirmwareState
    has_quorum: Callable[[], bool]

    async def apply(self, task: Task, guest_id: int, store: Callable[[Edit], Awaitable[object]]) -> None:
        """`store` writes the config with the given edit. Save the firmware state first: its volumes may be replaced."""
        doomed: list[str] = []

        def edit(config: GuestConfig) -> None:
            if config.main.get("lock") == "backup" and any(map(is_drive, pending_keys(config.pending))):
                return  # a backup in stop mode restarts the VM, and needs the disks that it has chosen
            before, doomed[:] = config.copy(), self.files.forced.volumes(guest_id).values()
            changes.apply_pending(config)
            removal.release(self.disks.ownership, guest_id, before, config)

        async with self.operations.mutex(guest_id):
            before = self.files.here(guest_id).config
            await store(edit)
            await self._delete_forced(task, guest_id, before, doomed)

    async def apply_if_stopped(self, task: Task, guest_id: int) -> None:
        """After a stop or an edit, which has succeeded in any case. What stays pending is applied at the next start."""

        async def store(edit: Edit) -> None:
            def if_unlocked(config: GuestConfig) -> None:
                snapshots.check_unlocked(config)
                edit(config)

            await self.files.change(guest_id, if_unlocked, task.user)

        try:
            config = self.files.here(guest_id).config
            if not config.pending or "lock" in config.main or not self.has_quorum():
                return
            async with self.operations.mutex(guest_id):
                if not await self.activity.is_up(guest_id):
                    await self.firmware.save(guest_id, before_start=True)
                    await self.apply(task, guest_id, store)
        except QuireError as error:
            task.log(f"Pending changes are applied at the next start: {error.message}")

    async def _delete_forced(self, task: Task, guest_id: int, before: GuestConfig, doomed: Collection[str]) -> None:
        """A pending deletion has left these volumes as unused disks, which they remain after a failure."""
        forced, now = forced_deletions(before.pending), self.files.here(guest_id).config
        unused = removal.unused_volumes(now, now.main)
        detached = [each for key, each in snapshots.volumes(before, before.main) if key in forced and each in unused]
        for volume in (each for each in detached if each not in doomed):
            task.log(f"{volume} is kept as an unused disk: the deletion may have been requested for another volume.")
        if volumes := [each for each in detached if each in doomed]:
            try:
                changes.check_removable(now, volumes[0])
                await removal.check_storages(self.disks, guest_id, volumes)
                async with self.operations.locked(task, guest_id, images=volumes):
                    drop = partial(removal.drop_unused, self.disks.ownership, guest_id, volumes)
                    await self.files.change(guest_id, drop, task.user)
            except QuireError as error:
                task.warn(f"Cannot delete {', '.join(volumes)}: {error.message}")
