"""Checks on all of a VM's disks, made before a snapshot operation changes any of them."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from cluster.errors import Conflict, InvalidInput, NotFound, QuireError
from cluster.guests import snapshots, trash_names
from cluster.guests.config import GuestConfig
from cluster.guests.drives import base_of, owner_of
from cluster.guests.volume_ids import has_snapshots
from cluster.message import Message, listed
from cluster.node.guests.volumes.disks import Disks
from cluster.node.guests.volumes.ownership import of_guest

DiskList = Sequence[tuple[str, str]]  # config key and volume


class SnapshotChecks:
    def __init__(self, disks: Disks) -> None:
        self._disks = disks

    def is_own(self, guest_id: int, volume: str) -> bool:
        return owner_of(volume) in (guest_id, None) or self._disks.ownership.is_inherited(guest_id, volume)

    def check_owner(self, guest_id: int, disks: DiskList, refusal: str, fix: str) -> None:
        for key, volume in disks:
            if not self.is_own(guest_id, volume):
                raise Conflict(f"{refusal}: {key} ({volume}) belongs to guest {owner_of(volume)}. {fix}")

    def check_unshared(self, guest_id: int, disks: DiskList) -> None:
        """A rollback must not change another guest's data."""
        for _, volume in disks:
            if not self._disks.ownership.is_inherited(guest_id, volume):
                self._disks.ownership.check("roll back", guest_id, volume, ignoring=of_guest(guest_id))

    def warn_of_skipped(self, guest_id: int, name: str, disks: DiskList, warn: Callable[[str], None]) -> None:
        """A snapshot that stays in a disk uses space, and on ZFS blocks a rollback to an older one."""
        for key, volume in disks:
            if not self.is_own(guest_id, volume):
                warn(f"Snapshot '{name}' is not deleted from {key} ({volume}), which another guest owns or uses.")

    async def before_create(self, guest_id: int, config: GuestConfig, name: str) -> None:
        if config.main.get("template") == "1":
            raise Conflict("you can't take a snapshot if it's a template")
        disks, refusal = snapshots.data_disks(config, config.main), f"Cannot create snapshot '{name}'"
        self.check_owner(guest_id, snapshots.kept_volumes(config, config.main), refusal, "Detach the disk first.")
        if wrong := [key for key, volume in disks if not has_snapshots(volume)]:
            raise InvalidInput(f"snapshot feature is not available: {', '.join(wrong)} is not in the format qcow2")
        await self._check_exist(snapshots.kept_volumes(config, config.main), refusal, "Detach the disk first.")
        await self.check_unused(name, disks)

    async def check_unused(self, name: str, disks: DiskList) -> None:
        refusal = f"Cannot create snapshot '{name}'"
        for key, volume in disks:
            if name in await self._disks.act(volume, "snapshot_names"):
                raise Conflict(f"{refusal}: {key} ({volume}) already contains a snapshot '{name}'. Use another name.")

    async def before_rollback(self, guest_id: int, config: GuestConfig, name: str) -> None:
        snapshot, refusal = config.snapshots[name], f"Cannot roll back to snapshot '{name}'"
        volumes = snapshots.kept_volumes(config, snapshot)
        volumes += [(key, snapshot[key]) for key in snapshots.STATE_KEYS if key in snapshot]
        fix = "Choose another snapshot, or restore a backup."
        self.check_owner(guest_id, volumes, refusal, fix)
        self.check_unshared(guest_id, volumes)
        # Saved RAM includes the paths of the disks and their base images, which may now lead to other volumes.
        for key, volume in snapshots.kept_volumes(config, snapshot) if "vmstate" in snapshot else ():
            if trash_names.is_marked(volume) or trash_names.is_marked(base_of(volume)):
                raise Conflict(
                    f"{refusal}: it includes RAM, and {key} ({volume}) was renamed in the trash. "
                    "Clone the snapshot instead."
                )
        await self._check_exist(volumes, refusal, fix)
        await self.check_reachable(name, snapshots.internal_disks(config, snapshot))

    async def check_reachable(self, name: str, disks: DiskList) -> None:
        """These disks contain the snapshot, and lose no other snapshot by a rollback."""
        refusal = f"Cannot roll back to snapshot '{name}'"
        await self._check_contain(name, disks, refusal, "Choose another snapshot, or restore a backup.")
        for key, volume in disks:
            if not self._disks.storage(volume.partition(":")[0]).can.rolls_back_to_any:
                known = await self._disks.act(volume, "snapshot_names")
                if newer := known[known.index(name) + 1 :]:
                    raise Conflict(
                        Message(
                            "Cannot roll back to snapshot '{name}': {key} is on ZFS, which returns only to the newest "
                            "snapshot. Delete {newer} first, or clone the snapshot.",
                            name=name,
                            key=key,
                            newer=listed(newer, 5),
                        )
                    )

    async def before_delete(self, name: str, disks: DiskList) -> None:
        refusal, fix = f"Cannot delete snapshot '{name}'", "Delete it with force=1 to skip this disk."
        await self._check_exist(disks, refusal, fix)
        await self._check_contain(name, disks, refusal, fix)

    async def is_missing(self, volume: str) -> bool:
        """False also if the storage is unavailable, because the volume may still exist."""
        try:
            await self._disks.size(volume)
        except QuireError as error:
            return isinstance(error, NotFound)
        return False

    async def _check_exist(self, disks: DiskList, refusal: str, fix: str) -> None:
        for key, volume in disks:
            try:
                await self._disks.size(volume)
            except NotFound:
                raise Conflict(f"{refusal}: {key} ({volume}) does not exist. {fix}") from None

    async def _check_contain(self, name: str, disks: DiskList, refusal: str, fix: str) -> None:
        for key, volume in disks:
            if name not in await self._disks.act(volume, "snapshot_names"):
                raise Conflict(f"{refusal}: {key} ({volume}) does not contain the snapshot. {fix}")
