"""Turns the disks of a template into base images, which linked clones can share."""

from __future__ import annotations

from collections.abc import Iterable
from functools import partial

from cluster.guests import snapshots, unfinished
from cluster.guests.config import GuestConfig
from cluster.guests.config_volumes import rename_volumes
from cluster.guests.drives import is_base
from cluster.guests.volume_ids import renamed
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.operations import Operations
from cluster.node.guests.tasks import Task
from cluster.node.guests.volumes.disks import Disks
from cluster.node.guests.volumes.ownership import settings_of

LOCK = "template"


class BaseImages:
    def __init__(self, files: GuestFiles, operations: Operations, disks: Disks) -> None:
        self._files, self._operations, self._disks = files, operations, disks

    async def convert_new(self, task: Task, guest_id: int, keys: Iterable[str], despite: str = "") -> None:
        """For the disks that an operation has just created. Does nothing unless the guest is a template."""
        if not self._files.is_here(guest_id) or self._files.settings(guest_id).get("template") != "1":
            return
        with self._operations.tasks.expect(guest_id):
            async with self._operations.mutex(guest_id):
                for key in [each for each in keys if template_volumes(self._files.here(guest_id).config, each)]:
                    await self._operations.lock(task, guest_id, LOCK, record={unfinished.DISK: key}, despite=[despite])
                    await self.finish(task, guest_id)

    async def finish(self, task: Task, guest_id: int) -> None:
        """Also recovers a conversion that was interrupted between two disks."""
        config = self._files.here(guest_id).config
        for volume in template_volumes(config, unfinished.get(config, unfinished.DISK)):
            if is_base(volume):
                continue
            if reason := self._disks.ownership.obstacle(guest_id, volume, settings_of(guest_id)):
                task.warn(f"{volume} stays writable, so clones get a full copy of it: {reason}.")
                continue
            file = (await self._disks.act(volume, "become_base")).rpartition("/")[2]
            await self._files.change(
                guest_id, partial(rename_volumes, names={volume: renamed(volume, file)}), task.user
            )

        def end(config: GuestConfig) -> None:
            config.main["template"] = "1"
            unfinished.end(config)

        await self._files.change(guest_id, end, task.user)


def template_volumes(config: GuestConfig, disk: str) -> list[str]:
    """The volumes that become base images: that of `disk`, or all if it is empty."""
    kept = snapshots.kept_volumes(config, config.main)
    # A plain directory can be neither cloned nor made read-only.
    return list(dict.fromkeys(each for key, each in kept if disk in ("", key) and not each.endswith(".subvol")))
