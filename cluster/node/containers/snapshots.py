"""Container snapshots. A pool volume holds its own, and the snapshot's section names that same volume.

An image file is copied instead, sharing blocks where the storage supports it. The section then names the copy, which is
listed, migrated and deleted like any other volume.
"""

from __future__ import annotations

import time

from cluster.errors import Conflict
from cluster.guests import snapshots, unfinished
from cluster.guests.config import GuestConfig, Values
from cluster.guests.container import volume_of
from cluster.guests.drives import owner_of
from cluster.guests.volume_ids import on_pool
from cluster.node.containers.power import ContainerPower
from cluster.node.containers.volumes import ContainerVolumes, images_of, with_volumes
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.lifecycle.snapshots import Precondition, record_kept
from cluster.node.guests.operations import Operations
from cluster.node.guests.tasks import Task
from cluster.node.guests.volumes.disks import Disks
from cluster.node.guests.volumes.ownership import of_guest
from cluster.node.guests.volumes.snapshot_checks import SnapshotChecks


class ContainerSnapshots:
    def __init__(
        self, files: GuestFiles, operations: Operations, power: ContainerPower, volumes: ContainerVolumes, disks: Disks
    ) -> None:
        self._files, self._operations, self._power, self._volumes, self._disks = (
            files,
            operations,
            power,
            volumes,
            disks,
        )
        self._checks = SnapshotChecks(disks)

    def take(self, guest_id: int, name: str, user: str, description: str = "", *, schedule: str = "") -> str:
        snapshots.prepare(self._operations.find(guest_id).config, name, 0)  # validate before the task starts

        async def work(task: Task) -> None:
            found = self._files.here(guest_id)
            if found.config.main.get("template") == "1":
                raise Conflict("you can't take a snapshot if it's a template")
            snapshots.prepare(found.config, name, int(time.time()), description, schedule=schedule)
            snapshots.commit(found.config, name)
            in_pools, files = _by_type(found.config.main)
            self._checks.check_owner(guest_id, in_pools, f"Cannot create snapshot '{name}'", "Detach the volume first.")
            await self._checks.check_unused(name, in_pools)
            copies = await self._volumes.planned(guest_id, files)
            noted = [*copies.values(), *(volume for _, volume in in_pools)]

            def finish(config: GuestConfig) -> None:
                config.snapshots[name], config.main["parent"] = with_volumes(found.config.snapshots[name], copies), name
                config.raw[name] = config.raw.get("", [])

            async with self._volumes.locked(task, guest_id, found.digest, "snapshot", noted, name if in_pools else ""):
                async with self._volumes.frozen(task, guest_id):
                    for _, volume in in_pools:
                        await self._disks.act(volume, "snapshot", act="create", snapshot=name)
                    await self._volumes.copy(task, copies)
                await self._files.change(guest_id, finish, user)

        return self._operations.start("vzsnapshot", guest_id, user, work)

    def delete(self, guest_id: int, name: str, user: str, *, precondition: Precondition | None = None) -> str:
        self._files.here(guest_id)

        def finish(config: GuestConfig) -> None:
            snapshots.finish_deletion(config, name)
            config.main["lock"] = "snapshot-delete"

        async def work(task: Task) -> None:
            found = self._files.here(guest_id)
            if precondition:
                precondition(found.config)
            snapshot, ownership = snapshots.find(found.config, name), self._disks.ownership
            inherited = [each for _, each in _by_type(snapshot)[0] if ownership.is_inherited(guest_id, each)]
            self._checks.warn_of_skipped(guest_id, name, _by_type(snapshot)[0], task.warn)
            copies = [*_own(snapshot, guest_id).values(), *inherited]
            in_pools = name if any(map(on_pool, copies)) else ""
            async with self._volumes.locked(task, guest_id, found.digest, "snapshot-delete", copies, in_pools):
                await self._files.change(guest_id, finish, user)

        return self._operations.start("vzdelsnapshot", guest_id, user, work)

    def roll_back(self, guest_id: int, name: str, user: str, start: bool = False) -> str:
        """Replaces a root image file. Other volumes are kept as unused ones, because a key may by now name a volume
        that is not in the snapshot."""
        self._operations.admission.admit_rollback(user, self._files.here(guest_id), name, start=start)

        async def work(task: Task) -> None:
            found = self._files.here(guest_id)
            kept = self._operations.admission.admit_rollback(user, found, name, start=start)  # it may have waited
            snapshots.begin_rollback(found.config, name)
            in_pools, files = _by_type(found.config.snapshots[name])
            self._checks.check_unshared(guest_id, in_pools)
            await self._checks.check_reachable(name, in_pools)
            copies = await self._volumes.planned(guest_id, files)
            replaced = [volume for key, volume in _own(found.config.main, guest_id).items() if key == "rootfs"]
            replaced = [volume for volume in replaced if not on_pool(volume)]  # it may hold other snapshots
            for volume in replaced:
                self._disks.ownership.check("replace", guest_id, volume, ignoring=of_guest(guest_id))

            def finish(config: GuestConfig) -> None:
                if not on_pool(volume_of(config.main.get("rootfs", ""))):
                    config.main.pop("rootfs", None)
                snapshots.finish_rollback(config, name)
                config.main = with_volumes(config.main, copies) | {"lock": "rollback"}
                config.raw[""] = config.raw.get(name, [])
                if in_pools:  # `settle` rolls them back
                    config.special[unfinished.SECTION][unfinished.ROLLBACK] = "1"

            noted = [*replaced, *copies.values()]
            async with self._volumes.locked(
                task, guest_id, found.digest, "rollback", noted, name if in_pools else "", record_kept(task, kept)
            ):
                await self._volumes.copy(task, copies)
                await self._power.power_off(guest_id)
                await self._files.change(guest_id, finish, user)
            if start:
                await self._power.power_on(task, guest_id)

        return self._operations.start("vzrollback", guest_id, user, work)


def _own(values: Values, guest_id: int) -> dict[str, str]:
    return {key: volume for key, volume in images_of(values).items() if owner_of(volume) == guest_id}


def _by_type(values: Values) -> tuple[list[tuple[str, str]], list[str]]:
    """The pool volumes with their keys, and the other volumes."""
    volumes = images_of(values).items()
    return [each for each in volumes if on_pool(each[1])], [volume for _, volume in volumes if not on_pool(volume)]
