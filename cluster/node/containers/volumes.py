"""Create, copy, resize and move a container's volumes.

Every operation locks the config and records the volumes that may be left over. One change commits the new volumes, and
`settle` deletes those that the config does not name. So `settle` also recovers any interrupted operation.
"""

from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator, Iterable, Mapping

from cluster.errors import Conflict, InvalidInput, TaskFailed
from cluster.guests import container, snapshots, unfinished
from cluster.guests.config import GuestConfig, Values
from cluster.guests.drives import DriveWish, Wish, grown, owner_of
from cluster.guests.migration import storage_of
from cluster.guests.properties import parse_properties, render_properties, size_text
from cluster.hypervisor.base import Run
from cluster.message import Message
from cluster.node.containers.power import ContainerPower
from cluster.node.guests.disks import Disks
from cluster.node.guests.files import Found, GuestFiles
from cluster.node.guests.ownership import only
from cluster.node.guests.tasks import Task, Tasks


class ContainerVolumes:
    def __init__(self, files: GuestFiles, tasks: Tasks, power: ContainerPower, disks: Disks) -> None:
        self._files, self._tasks, self._power, self._host, self._disks = files, tasks, power, power.host, disks

    def resize(self, guest_id: int, disk: str, size: str, user: str, digest: str = "") -> str:
        _volume(self._files.here(guest_id), disk)

        async def work(task: Task) -> None:
            volume = _volume(found := self._files.here(guest_id), disk)
            wanted = grown(await self._disks.size(volume), size)
            value = parse_properties(found.config.main[disk], "volume") | {"size": size_text(wanted)}
            async with self.locked(task, guest_id, digest or found.digest, "disk"):
                await self._disks.act(volume, "resize", size=wanted)
                await self.commit(task, guest_id, {disk: render_properties(value, "volume")})
                try:
                    await self._host.grow(guest_id, (await self._disks.source(volume)).path)
                except TaskFailed as error:
                    task.warn(f"The file system will be resized at the next start. {error.message}")

        return self._tasks.start("resize", str(guest_id), user, self._disks.in_turn(guest_id, work))

    def move(
        self,
        guest_id: int,
        disk: str,
        storage: str,
        user: str,
        delete: bool = False,
        digest: str = "",
        limit_kib_s: int | None = None,
    ) -> str:
        if storage_of(_volume(self._files.here(guest_id), disk)) == storage:
            raise Conflict(Message("you can't move to the same storage with same format"))

        async def work(task: Task) -> None:
            volume = _volume(found := self._files.here(guest_id), disk)
            copies = await self.planned(guest_id, [volume], storage)
            kept = {} if delete else {snapshots.free_unused(found.config.main): volume}
            if delete and owner_of(volume) == guest_id:
                self._disks.ownership.check("delete", guest_id, volume, ignoring=only(guest_id, disk))
            async with self.locked(task, guest_id, digest or found.digest, "disk", [volume, copies[volume]]):
                if await self._power.is_up(guest_id):
                    raise Conflict(Message("cannot move volumes of a running container"))
                limit = self._disks.limit(task, "move", (volume, storage), limit_kib_s)
                await self.copy_moment(task, guest_id, copies, limit)
                await self.commit(task, guest_id, with_volumes({disk: found.config.main[disk]}, copies) | kept)

        return self._tasks.start("move_volume", str(guest_id), user, self._disks.in_turn(guest_id, work))

    @contextlib.asynccontextmanager
    async def locked(
        self, task: Task, guest_id: int, digest: str, lock: str, images: Iterable[str] = ()
    ) -> AsyncIterator[None]:
        """Raises Changed unless the config has this digest."""

        def begin(config: GuestConfig) -> None:
            snapshots.check_unlocked(config)
            unfinished.begin(config, lock, images, task.upid)

        await self._files.change(guest_id, begin, task.user, digest)
        try:
            yield
        finally:
            await self.settle(task, guest_id)

    async def commit(self, task: Task, guest_id: int, values: Values) -> None:
        await self._files.change(guest_id, lambda config: config.main.update(values), task.user)

    async def settle(self, task: Task, guest_id: int) -> None:
        """Thaws first, which needs no quorum. Volumes are deleted only after a change that no earlier one can
        follow."""
        if unfinished.get(self._files.here(guest_id).config, unfinished.PAUSE):
            await self._thaw(guest_id)
        if images := await self._files.change(guest_id, unfinished.close, task.user):
            await self._disks.free(guest_id, images, task.log)
        await self._files.change(guest_id, unfinished.end, task.user)

    async def make(self, guest_id: int, config: GuestConfig, wish: DriveWish, volume: str) -> str:
        """Returns the config value."""
        value = await self._disks.make(guest_id, wish, [], volume)
        if wish.wish is Wish.NEW:
            await self._host.format(config, (await self._disks.source(volume)).path)
        return value

    async def planned(self, guest_id: int, volumes: Iterable[str], storage: str = "") -> dict[str, str]:
        """The name of this guest's copy of each volume."""
        wishes = [DriveWish(each, Wish.COPY, storage or storage_of(each), format="raw") for each in volumes]
        if folder := next((each.key for each in wishes if not each.key.endswith(".raw")), None):
            raise Conflict(Message("{folder} is not a raw image and cannot be copied.", folder=folder))
        return await self._disks.planned(guest_id, wishes)

    async def copy(self, task: Task, copies: Mapping[str, str], limit_kib_s: int = 0) -> None:
        for number, (volume, copy) in enumerate(copies.items()):
            task.step(f"copying to {copy}", number / len(copies))
            await self._disks.duplicate(volume, copy, limit_kib_s)

    async def copy_moment(self, task: Task, guest_id: int, copies: Mapping[str, str], limit_kib_s: int = 0) -> None:
        """Copy a locked container's volumes consistently, by freezing it."""

        def note(config: GuestConfig) -> None:
            config.special[unfinished.SECTION][unfinished.PAUSE] = "1"

        paths = await self._disks.paths(images_of(self._files.here(guest_id).config.main))
        async with contextlib.AsyncExitStack() as afterwards:
            if await self._power.is_up(guest_id) and (await self._host.running()).get(guest_id) is not Run.PAUSED:
                await self._host.flush(guest_id, paths)  # most of it, while it still runs
                await self._files.change(guest_id, note, task.user)
                afterwards.push_async_callback(self._thaw, guest_id)
                await self._host.pause(guest_id)
            await self._host.flush(guest_id, paths)
            await self.copy(task, copies, limit_kib_s)

    async def _thaw(self, guest_id: int) -> None:
        if guest_id in await self._host.running():
            await self._host.resume(guest_id)


def images_of(values: Values) -> dict[str, str]:
    """The volumes by key, without bind mounts."""
    return {key: volume for key, volume in container.mounted(values).items() if not volume.startswith("/")}


def with_volumes(values: Values, copies: Mapping[str, str]) -> Values:
    changed = {key: values[key].replace(old, copies[old], 1) for key, old in images_of(values).items() if old in copies}
    return values | changed


def _volume(found: Found, disk: str) -> str:
    if (volume := images_of(found.config.main).get(disk)) is None:
        raise InvalidInput(
            Message("The disk does not exist."),
            fields={"disk": Message("{disk} is not a disk of this guest", disk=disk)},
        )
    return volume
