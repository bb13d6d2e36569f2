"""Create, copy and delete a guest's volumes on this node's storages."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping
from dataclasses import replace
from typing import Any, Protocol
from weakref import WeakValueDictionary

from cluster.errors import InvalidInput, NotFound, QuireError
from cluster.guests.drives import DriveWish, Wish, owner_of
from cluster.guests.source import Source
from cluster.message import Message
from cluster.node.guests.ownership import Ignored, Ownership, nothing
from cluster.node.guests.tasks import Task
from cluster.storage import names
from cluster.storage.bandwidth import NO_LIMITS, BandwidthLimits, Operation
from cluster.storage.definition import Storage

Work = Callable[[Task], Awaitable[None]]
Undo = Callable[[], Awaitable[Any]]


class Volumes(Protocol):
    """Implemented by `NodeVolumes`."""

    async def look(self, storage: str, name: str, /, **given: Any) -> Any: ...

    async def work(self, storage: str, name: str, /, **given: Any) -> Any: ...


class Disks:
    """`storage` returns a storage's definition."""

    def __init__(
        self,
        volumes: Volumes,
        storage: Callable[[str], Storage],
        ownership: Ownership,
        limits: BandwidthLimits = NO_LIMITS,
    ) -> None:
        self._volumes, self._storage, self.ownership, self.limits = volumes, storage, ownership, limits
        self._turns: WeakValueDictionary[int, asyncio.Lock] = WeakValueDictionary()

    def format_of(self, storage: str) -> str:
        return self._storage(storage).format

    def limit(self, task: Task, operation: Operation, volumes: Iterable[str], requested: int | None = None) -> int:
        """The bandwidth limit in KiB/s for copying between these volumes or storages, which is logged; 0 for none."""
        if limit_kib_s := self.limits.kib_s(operation, _storages_of(volumes), requested, task.user):
            task.log(f"Bandwidth limit: {limit_kib_s} KiB/s.")
        return limit_kib_s

    def _check_holds_disks(self, storage: str, field: str) -> None:
        """Any other storage does not list its images, so a name that is taken would look free."""
        if not {"images", "rootdir"} & set(self._storage(storage).content):
            reason = Message("storage '{storage}' does not support disk images", storage=storage)
            raise InvalidInput(f"{reason}: add that content type, or choose another storage.", fields={field: reason})

    def in_turn(self, guest_id: int, work: Work) -> Work:
        """Serialize disk operations on one guest: each assumes that no other changes the disks."""

        async def queued(task: Task) -> None:
            turn = self._turns.setdefault(guest_id, asyncio.Lock())
            if turn.locked():
                task.log(f"Waiting for another disk operation on guest {guest_id}.")
            async with turn:
                await work(task)

        return queued

    async def planned(self, guest_id: int, wishes: Iterable[DriveWish]) -> dict[str, str]:
        """The unique volume names that `make` will use, by config key, so that they can be recorded beforehand."""
        taken: dict[str, set[str]] = {}
        found = {}
        for wish in wishes:
            if wish.wish is Wish.THERE:
                continue
            if wish.storage not in taken:
                taken[wish.storage] = await self._files_of(guest_id, wish.storage)
            file = self._file(guest_id, wish) or names.free_name(guest_id, self._format(wish), taken[wish.storage])
            taken[wish.storage].add(file)
            base = f"{wish.storage}:"
            if wish.wish is Wish.LINK:
                base += f"{names.place_of(wish.source.partition(':')[2]).file}/"
            found[wish.key] = f"{base}{guest_id}/{file}"
        return found

    async def make(
        self, guest_id: int, wish: DriveWish, undo: list[Undo], volume: str = "", limit_kib_s: int | None = None
    ) -> str:
        """Returns the config value. Appends the rollback to `undo`. `volume` is the name from `planned`."""
        if wish.wish is Wish.THERE:
            if wish.source in ("none", "cdrom") or wish.source.startswith("/"):
                return wish.value(wish.source)
            found = await self._volumes.look(wish.storage, "look", name=wish.source.partition(":")[2])
            return wish.value(wish.source, found["size"])
        self._check_holds_disks(wish.storage, wish.key)
        format_, file = self._format(wish), volume.rpartition("/")[2] or self._file(guest_id, wish)
        if wish.wish is Wish.COPY:
            name = await self._copy(guest_id, replace(wish, format=format_), file, limit_kib_s)
        elif wish.wish is Wish.LINK:
            base = wish.source.partition(":")[2]
            name = await self._volumes.work(wish.storage, "link", guest=guest_id, name=file, base=base)
        elif wish.wish is Wish.CLOUD_INIT and file in await self._files_of(guest_id, wish.storage):
            return wish.value(f"{wish.storage}:{guest_id}/{file}", wish.size)  # of a deleted guest with this id
        else:
            name = await self._volumes.work(
                wish.storage, "allocate", guest=guest_id, size=wish.size, format=format_, name=file
            )
        undo.append(lambda: self.free(guest_id, [f"{wish.storage}:{name}"], lambda line: None))
        size = (await self._volumes.look(wish.storage, "look", name=name))["size"]
        return wish.value(f"{wish.storage}:{name}", size)

    def _format(self, wish: DriveWish) -> str:
        return "qcow2" if wish.wish is Wish.LINK else wish.format or self.format_of(wish.storage)

    def _file(self, guest_id: int, wish: DriveWish) -> str:
        """Only the cloud-init drive has a fixed name."""
        return f"vm-{guest_id}-cloudinit.{self._format(wish)}" if wish.wish is Wish.CLOUD_INIT else ""

    async def source(self, volume: str) -> Source:
        """A volume's path and format. Raises NotFound, Unavailable."""
        if volume.startswith("/"):
            return Source(volume, is_block=volume.startswith("/dev/"))
        storage, is_volume, name = volume.partition(":")
        if not is_volume:
            raise InvalidInput(f"{volume} is not a volume ID.", fields={"volume": "must be like local:iso/debian.iso"})
        found = await self._volumes.look(storage, "look", name=name)
        has_format = found["content"] in ("images", "import")
        return Source(found["path"], found["format"] if has_format else "raw")

    async def paths(self, volumes: Mapping[str, str]) -> dict[str, str]:
        return {key: (await self.source(volume)).path for key, volume in volumes.items()}

    async def duplicate(self, volume: str, copy: str, limit_kib_s: int = 0) -> None:
        """Copy a raw image to the new volume `copy`."""
        source = (await self.source(volume)).path
        name = copy.rpartition("/")[2]
        await self.act(copy, "duplicate", guest=owner_of(copy), source=source, name=name, limit_kib_s=limit_kib_s)

    async def free(
        self, guest_id: int, volumes: Iterable[str], report: Callable[[str], None], ignoring: Ignored = nothing
    ) -> None:
        """Delete the volumes that the guest owns and nothing refers to, apart from the references in `ignoring`.

        The others are kept, and one that is already gone is no error.
        """
        for volume in volumes:
            if reason := self.ownership.obstacle(guest_id, volume, ignoring):
                report(f"{volume} is not deleted: {reason}")
                continue
            storage, _, name = volume.partition(":")
            try:
                await self._volumes.work(storage, "free", name=name)
                report(f"{volume} is deleted")
            except NotFound:
                report(f"{volume} does not exist")

    async def act(self, volume: str, name: str, /, **given: Any) -> Any:
        """Run an operation of `cluster/storage/volumes.py` on one volume."""
        storage, _, file = volume.partition(":")
        return await self._volumes.work(storage, name, **{"name": file, **given})

    async def free_name(self, guest_id: int, storage: str, format: str) -> str:
        """The name of the guest's next volume on a storage."""
        file = names.free_name(guest_id, format, await self._files_of(guest_id, storage))
        return f"{storage}:{guest_id}/{file}"

    async def _files_of(self, guest_id: int, storage: str) -> set[str]:
        self._check_holds_disks(storage, "storage")
        there = await self._volumes.look(storage, "list", content="images", guest=guest_id)
        return {each["name"].rpartition("/")[2] for each in there}

    async def copy(
        self, guest_id: int, volume: str, copy: str, source_format: str = "", limit_kib_s: int | None = None
    ) -> None:
        """Copy to the new volume `copy`. `source_format` is as in `DriveWish`."""
        storage, _, name = copy.partition(":")
        format_ = names.place_of(name).format
        wish = DriveWish("", Wish.COPY, storage, source=volume, format=format_, source_format=source_format)
        await self._copy(guest_id, wish, name.rpartition("/")[2], limit_kib_s)

    async def _copy(self, guest_id: int, wish: DriveWish, file: str, limit_kib_s: int | None) -> str:
        """Returns the new volume's name on its storage. With an empty `file`, the storage chooses it."""
        if limit_kib_s is None:  # an import
            limit_kib_s = self.limits.kib_s("clone", _storages_of((wish.source, wish.storage)))
        source = await self.source(wish.source)
        # A guest controls the content of its disks, so they are never probed. Any other file is untrusted.
        source_format = source.format if owner_of(wish.source) is not None else wish.source_format
        made: str = await self._volumes.work(
            wish.storage,
            "copy",
            guest=guest_id,
            source=source.path,
            source_format=source_format,
            format=wish.format,
            size=wish.size,
            name=file,
            snapshot=wish.snapshot,
            limit_kib_s=limit_kib_s,
        )
        return made

    async def empty(self, guest_id: int, volume: str, size: int) -> None:
        storage, _, name = volume.partition(":")
        format_, file = names.place_of(name).format, name.rpartition("/")[2]
        await self._volumes.work(storage, "allocate", guest=guest_id, size=size, format=format_, name=file)

    async def used(self, volume: str) -> int:
        """Bytes in use on the storage; 0 if the volume is missing or unavailable."""
        storage, _, name = volume.partition(":")
        try:
            return int((await self._volumes.look(storage, "look", name=name))["used"])
        except QuireError:
            return 0

    async def size(self, volume: str) -> int:
        storage, _, name = volume.partition(":")
        return int((await self._volumes.look(storage, "look", name=name))["size"])


def _storages_of(volumes: Iterable[str]) -> list[str]:
    return [each.partition(":")[0] for each in volumes if not each.startswith("/")]
