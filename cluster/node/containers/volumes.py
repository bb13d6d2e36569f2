"""Create, copy, resize and move a container's volumes.

Every operation locks the config and records the volumes that may be left over. One change commits the new volumes, and
`settle` deletes those that the config does not name. So `settle` also recovers any interrupted operation.
"""

from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Iterable, Mapping

from cluster.errors import Changed, Conflict, InvalidInput, NotFound, QuireError, TaskFailed
from cluster.guests import container, snapshots, unfinished
from cluster.guests.config import GuestConfig, Values
from cluster.guests.drives import DriveWish, Wish, grown, is_base, owner_of
from cluster.guests.properties import parse_properties, size_text
from cluster.guests.volume_ids import format_of, on_pool, storage_of
from cluster.hypervisor.base import Run
from cluster.message import Message
from cluster.node.containers.power import ContainerPower
from cluster.node.guests.admission import disk_work
from cluster.node.guests.config.files import Found, GuestFiles
from cluster.node.guests.lifecycle.base_images import BaseImages
from cluster.node.guests.operations import Operations
from cluster.node.guests.tasks import Task
from cluster.node.guests.volumes.disks import Disks
from cluster.node.guests.volumes.foreign_data import check_move
from cluster.node.guests.volumes.ownership import only
from cluster.node.guests.volumes.removal import is_borrowed

TEMPORARY = "__copy__"  # the snapshot from which a running container is cloned or backed up


class ContainerVolumes:
    def __init__(self, files: GuestFiles, operations: Operations, power: ContainerPower, disks: Disks) -> None:
        self._files, self._operations, self._power, self._host, self._disks = (
            files,
            operations,
            power,
            power.host,
            disks,
        )
        self.bases = BaseImages(files, operations, disks)

    def resize(self, guest_id: int, disk: str, size: str, user: str, digest: str = "") -> str:
        self._admitted(user, current := self._files.here(guest_id), disk)
        if digest and digest != current.digest:
            raise Changed(Message("detected modified configuration - file changed by other user? Try again."))

        async def work(task: Task) -> None:
            volume = self._admitted(user, found := self._files.here(guest_id), disk)
            wanted = grown(await self._disks.size(volume), size)
            async with self._operations.mutex(guest_id), self.locked(task, guest_id, digest or found.digest, "disk"):
                await self._power.unprotect_bases(guest_id, [volume])
                await self._disks.act(volume, "resize", size=wanted)
                size_now = size_text(await self._disks.size(volume)) if on_pool(volume) else size_text(wanted)
                value = parse_properties(found.config.main[disk], "volume") | {"size": size_now}
                await self.commit(task, guest_id, {disk: container.mount_text(value)})
                try:
                    await self._host.grow(guest_id, (await self._disks.source(volume, device=True)).path)
                except TaskFailed as error:
                    task.warn(f"The file system will be resized at the next start. {error.message}")
                if is_base(volume) and found.config.main.get("template") == "1":
                    await self._disks.act(volume, "become_base")

        return self._operations.start("resize", guest_id, user, work)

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
        self._admitted(user, self._files.here(guest_id), disk, storage)

        async def work(task: Task) -> None:
            volume = self._admitted(user, found := self._files.here(guest_id), disk, storage)
            copies = await self.planned(guest_id, [volume], storage)
            is_released = delete or is_borrowed(self._disks.ownership, guest_id, volume)
            kept = {} if is_released else {snapshots.free_unused(found.config.main): volume}
            if delete and owner_of(volume) == guest_id:
                self._disks.ownership.check("delete", guest_id, volume, ignoring=only(guest_id, disk))
            await check_move(task, self._disks, found.config, volume, delete=delete and owner_of(volume) == guest_id)
            async with self.locked(task, guest_id, digest or found.digest, "disk", [volume, copies[volume]]):
                if await self._power.is_up(guest_id):
                    raise Conflict(Message("cannot move volumes of a running container"))
                limit = self._disks.limit(task, "move", (volume, storage), limit_kib_s)
                await self.copy_moment(task, guest_id, copies, limit)
                await self.commit(task, guest_id, with_volumes({disk: found.config.main[disk]}, copies) | kept)
            await self.bases.convert_new(task, guest_id, [disk])

        return self._operations.start("move_volume", guest_id, user, work)

    def _admitted(self, user: str, found: Found, disk: str, storage: str = "") -> str:
        """The volume that grows, or moves to `storage`."""
        volume = _volume(found, disk)
        self._operations.admission.admit(disk_work(user, found, [storage or storage_of(volume)], [volume]))
        return volume

    def locked(
        self,
        task: Task,
        guest_id: int,
        digest: str,
        lock: str,
        images: Iterable[str] = (),
        snapshot: str = "",
        record: Values | None = None,
    ) -> contextlib.AbstractAsyncContextManager[GuestConfig]:
        """Raises Changed unless the config has this digest."""
        return self._operations.locked(
            task, guest_id, lock, images, snapshot=snapshot, record=record, digest=digest, settle=self.settle
        )

    async def commit(self, task: Task, guest_id: int, values: Values) -> None:
        await self._files.change(guest_id, lambda config: config.main.update(values), task.user)

    async def settle(self, task: Task, guest_id: int) -> None:
        """Thaws first, which needs no quorum. Volumes are deleted only after a change that no earlier one can
        follow."""
        if unfinished.get(self._files.here(guest_id).config, unfinished.PAUSE):
            await self._thaw(guest_id)
        await self._settle_snapshot(task, guest_id)
        await self._operations.settle(task, guest_id)

    async def _settle_snapshot(self, task: Task, guest_id: int) -> None:
        """Pool volumes follow the config: they lose a snapshot that it lacks, and return to one that it has."""
        if not unfinished.get(self._files.here(guest_id).config, unfinished.SNAPSHOT):
            return
        await self._files.change(guest_id, unfinished.decide, task.user)
        config = self._files.here(guest_id).config
        name, noted = (unfinished.get(config, key) for key in (unfinished.SNAPSHOT, unfinished.IMAGES))
        if name not in config.snapshots:
            for volume in filter(on_pool, noted.split(",")):
                with contextlib.suppress(NotFound):
                    await self._disks.act(volume, "snapshot", act="delete", snapshot=name)
        elif unfinished.get(config, unfinished.ROLLBACK):
            for volume in filter(on_pool, images_of(config.snapshots[name]).values()):
                await self._disks.act(volume, "snapshot", act="apply", snapshot=name)
            await self._files.change(guest_id, unfinished.rolled_back, task.user)

    async def make(self, guest_id: int, config: GuestConfig, wish: DriveWish, volume: str) -> str:
        """Returns the config value."""
        value = await self._disks.make(guest_id, wish, volume)
        if wish.wish is Wish.NEW:
            await self._host.format(config, (await self._disks.source(volume, device=True)).path)
        return container.mount_text(parse_properties(value, "volume"))

    async def planned(
        self, guest_id: int, volumes: Iterable[str], storage: str = "", linked: Collection[str] = ()
    ) -> dict[str, str]:
        """The name of this guest's copy of each volume, which is a linked clone for those in `linked`."""
        wishes = []
        for volume in volumes:
            if volume in linked:
                wishes.append(DriveWish(volume, Wish.LINK, storage_of(volume), source=volume))
                continue
            target = storage or storage_of(volume)
            format_ = self._disks.storage(target).can.container_format
            if not on_pool(volume) and format_of(volume) != "raw":
                raise Conflict(Message("{folder} is not a raw image and cannot be copied.", folder=volume))
            if format_of(volume) == "subvol" != format_ and not await self._disks.size(volume):
                raise Conflict(Message("{volume} has no size limit. Resize it first.", volume=volume))
            wishes.append(DriveWish(volume, Wish.COPY, target, format=format_))
        return await self._disks.planned(guest_id, wishes)

    async def link(self, base: str, clone: str) -> None:
        wish = DriveWish("", Wish.LINK, storage_of(base), source=base)
        await self._disks.make(owner_of(clone) or 0, wish, clone)

    async def copy(self, task: Task, copies: Mapping[str, str], limit_kib_s: int = 0, snapshot: str = "") -> None:
        """`snapshot` applies to pool volumes. Any other volume of a snapshot is a copy already."""
        for number, (volume, copy) in enumerate(copies.items()):
            task.step(f"copying to {copy}", number / len(copies))
            if format_of(volume) == format_of(copy) == "raw":
                await self._disks.duplicate(volume, copy, limit_kib_s, snapshot)
                continue
            await self._disks.empty(owner_of(copy) or 0, copy, await self._disks.size(volume))
            async with self._disks.reading(volume, snapshot, device=True) as (source, _):
                target = await self._disks.source(copy, device=True)
                await self._host.copy_files(source.path, target.path, limit_kib_s)

    async def copy_moment(self, task: Task, guest_id: int, copies: Mapping[str, str], limit_kib_s: int = 0) -> None:
        """Copy a locked container's volumes consistently. It is frozen while volumes without snapshots are copied."""
        is_up = await self._power.is_up(guest_id)
        later = {volume: copy for volume, copy in copies.items() if is_up and on_pool(volume)}
        async with self.temporary_snapshot(later) as take_snapshot:
            async with self.frozen(task, guest_id):
                await take_snapshot()
                await self.copy(task, {each: copies[each] for each in copies if each not in later}, limit_kib_s)
            await self.copy(task, later, limit_kib_s, TEMPORARY)

    @contextlib.asynccontextmanager
    async def temporary_snapshot(self, volumes: Collection[str]) -> AsyncIterator[Callable[[], Awaitable[None]]]:
        """Yields a function that creates the snapshot `TEMPORARY` of these pool volumes."""

        async def drop() -> None:
            for volume in volumes:
                await self._disks.act(volume, "drop_snapshots", prefix=TEMPORARY)

        async def take() -> None:
            for volume in volumes:
                await self._disks.act(volume, "snapshot", act="create", snapshot=TEMPORARY)

        await drop()  # left by a crash
        try:
            yield take
        finally:
            with contextlib.suppress(QuireError):  # it is deleted the next time
                await drop()

    @contextlib.asynccontextmanager
    async def frozen(self, task: Task, guest_id: int) -> AsyncIterator[None]:
        """A locked container writes nothing meanwhile, and all that it has written is on its volumes."""

        paths = await self._disks.paths(images_of(self._files.here(guest_id).config.main))
        async with contextlib.AsyncExitStack() as afterwards:
            if await self._power.is_up(guest_id) and (await self._host.running()).get(guest_id) is not Run.PAUSED:
                await self._host.flush(guest_id, paths)  # most of it, while it still runs
                await self._files.change(guest_id, unfinished.note_pause, task.user)
                afterwards.push_async_callback(self._thaw, guest_id)
                await self._host.pause(guest_id)
            await self._host.flush(guest_id, paths)
            yield

    async def _thaw(self, guest_id: int) -> None:
        if guest_id in await self._host.running():
            await self._host.resume(guest_id)


def images_of(values: Values) -> dict[str, str]:
    """The volumes by key, without bind mounts."""
    return {key: volume for key, volume in container.mounted(values).items() if not volume.startswith("/")}


def linkable(guest_id: int, values: Values) -> list[str]:
    """The volumes that a linked clone can share. That of an image file would be qcow2, which cannot be mounted."""
    volumes = images_of(values).values() if values.get("template") == "1" else ()
    return [each for each in volumes if on_pool(each) and is_base(each) and owner_of(each) == guest_id]


def container_has_feature(guest_id: int, config: GuestConfig, feature: str, snapshot: str) -> bool:
    """Raises NotFound for a missing snapshot."""
    values = snapshots.find(config, snapshot) if snapshot else config.main
    if feature == "clone":
        return {*images_of(values).values()} <= {*linkable(guest_id, values)}
    return all(on_pool(each) or each.endswith(".raw") for each in images_of(values).values())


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
