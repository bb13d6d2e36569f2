"""Container snapshots: copies of the volumes, which share blocks where the storage supports it.

A snapshot's section names its copies, so they are listed, migrated and deleted like any other volume.
"""

from __future__ import annotations

import time

from cluster.guests import snapshots
from cluster.guests.config import GuestConfig, Values
from cluster.guests.drives import owner_of
from cluster.node.containers.power import ContainerPower
from cluster.node.containers.volumes import ContainerVolumes, images_of, with_volumes
from cluster.node.guests.disks import Disks
from cluster.node.guests.files import GuestFiles
from cluster.node.guests.ownership import of_guest
from cluster.node.guests.tasks import Task, Tasks


class ContainerSnapshots:
    def __init__(
        self, files: GuestFiles, tasks: Tasks, power: ContainerPower, volumes: ContainerVolumes, disks: Disks
    ) -> None:
        self._files, self._tasks, self._power, self._volumes, self._disks = files, tasks, power, volumes, disks

    def take(self, guest_id: int, name: str, user: str, description: str = "") -> str:
        snapshots.prepare(self._files.here(guest_id).config, name, 0)  # validate before the task starts

        async def work(task: Task) -> None:
            found = self._files.here(guest_id)
            snapshots.prepare(found.config, name, int(time.time()), description)
            snapshots.commit(found.config, name)
            copies = await self._volumes.planned(guest_id, images_of(found.config.main).values())

            def finish(config: GuestConfig) -> None:
                config.snapshots[name], config.main["parent"] = with_volumes(found.config.snapshots[name], copies), name
                config.raw[name] = config.raw.get("", [])

            async with self._volumes.locked(task, guest_id, found.digest, "snapshot", copies.values()):
                await self._volumes.copy_moment(task, guest_id, copies)
                await self._files.change(guest_id, finish, user)

        return self._tasks.start("vzsnapshot", str(guest_id), user, self._disks.in_turn(guest_id, work))

    def delete(self, guest_id: int, name: str, user: str) -> str:
        self._files.here(guest_id)

        def finish(config: GuestConfig) -> None:
            snapshots.finish_deletion(config, name)
            config.main["lock"] = "snapshot-delete"

        async def work(task: Task) -> None:
            found = self._files.here(guest_id)
            copies = _own(snapshots.find(found.config, name), guest_id).values()
            async with self._volumes.locked(task, guest_id, found.digest, "snapshot-delete", copies):
                await self._files.change(guest_id, finish, user)

        return self._tasks.start("vzdelsnapshot", str(guest_id), user, self._disks.in_turn(guest_id, work))

    def roll_back(self, guest_id: int, name: str, user: str, start: bool = False) -> str:
        """Replaces the root volume. Other volumes are kept as unused ones, because a key may by now name a volume that
        is not in the snapshot."""
        self._files.here(guest_id)

        async def work(task: Task) -> None:
            found = self._files.here(guest_id)
            snapshots.begin_rollback(found.config, name)
            copies = await self._volumes.planned(guest_id, images_of(found.config.snapshots[name]).values())
            replaced = [volume for key, volume in _own(found.config.main, guest_id).items() if key == "rootfs"]
            for volume in replaced:
                self._disks.ownership.check("replace", guest_id, volume, ignoring=of_guest(guest_id))

            def finish(config: GuestConfig) -> None:
                config.main.pop("rootfs", None)
                for volume in images_of(config.pending).values():
                    config.main[snapshots.free_unused(config.main)] = volume
                snapshots.finish_rollback(config, name)
                config.main = with_volumes(config.main, copies) | {"lock": "rollback"}
                config.raw[""] = config.raw.get(name, [])

            async with self._volumes.locked(task, guest_id, found.digest, "rollback", [*replaced, *copies.values()]):
                await self._volumes.copy(task, copies)
                await self._power.power_off(guest_id)
                await self._files.change(guest_id, finish, user)
            if start:
                await self._power.power_on(task, guest_id)

        return self._tasks.start("vzrollback", str(guest_id), user, self._disks.in_turn(guest_id, work))


def _own(values: Values, guest_id: int) -> dict[str, str]:
    return {key: volume for key, volume in images_of(values).items() if owner_of(volume) == guest_id}
