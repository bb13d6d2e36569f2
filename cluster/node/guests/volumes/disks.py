"""Create, copy and delete a guest's volumes on this node's storages."""

from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping
from dataclasses import replace
from typing import Any, Protocol

import msgspec

from cluster.errors import InvalidInput, NotFound, QuireError, wrong_field
from cluster.guests.config import GuestConfig
from cluster.guests.drives import DriveWish, Wish, owner_of
from cluster.guests.foreign_data import ForeignData, deletion_notice
from cluster.guests.keys import is_drive, is_mount
from cluster.guests.source import RbdImage, Source
from cluster.guests.volume_ids import file_of, format_of, on_pool
from cluster.message import Message
from cluster.node.guests.tasks import Task
from cluster.node.guests.volumes.ownership import Ignored, Ownership, nothing
from cluster.storage import names
from cluster.storage.bandwidth import BandwidthLimits, Operation
from cluster.storage.definition import Storage


class Volumes(Protocol):
    """Implemented by `NodeVolumes`."""

    async def look(self, storage: str, name: str, /, **given: Any) -> Any: ...

    async def work(self, storage: str, name: str, /, **given: Any) -> Any: ...


class Disks:
    """`storage` returns a storage's definition. `define_secret` gives the hypervisor an image's key."""

    def __init__(
        self,
        volumes: Volumes,
        storage: Callable[[str], Storage],
        ownership: Ownership,
        limits: BandwidthLimits,
        define_secret: Callable[[RbdImage], Awaitable[None]],
    ) -> None:
        self._volumes, self.storage, self.ownership, self.limits = volumes, storage, ownership, limits
        self._define_secret = define_secret

    def format_on(self, storage: str, requested: str, field: str = "format") -> str:
        """The format of a new disk. Raises InvalidInput for one that the storage cannot hold."""
        found = self.storage(storage)
        if requested and requested not in found.can.formats:
            raise names.unsupported_format(found, requested, field)
        return requested or found.format

    def kept_format(self, storage: str, volume: str) -> str:
        """The format of `volume` if its copy on `storage` can have it too, otherwise empty."""
        return format_of(volume) if format_of(volume) in self.storage(storage).can.formats else ""

    def inheriting(self, wish: DriveWish) -> DriveWish:
        """For a wish whose format is only that of its source: a pool uses its own instead."""
        with contextlib.suppress(NotFound):  # reported when the disk is created
            if wish.wish is not Wish.THERE and self.storage(wish.storage).can.is_pool:
                return replace(wish, format="")
        return wish

    def check_formats(self, wishes: Iterable[DriveWish]) -> None:
        for wish in (each for each in wishes if each.wish is not Wish.THERE):
            with contextlib.suppress(NotFound):  # reported when the disk is created
                self._format(wish)

    def state_volume(self, storage: str, guest_id: int, name: str) -> str:
        """The ID of a volume for saved RAM, or for a snapshot's copy of the EFI disk or TPM state."""
        return names.volume_id(self.storage(storage), guest_id, f"vm-{guest_id}-state-{name}", "raw")

    def named(self, guest_id: int, wish: DriveWish, stem: str) -> str:
        """The ID of the wish's new volume, if it is called `stem`."""
        base = wish.source if wish.wish is Wish.LINK else ""
        return names.volume_id(self.storage(wish.storage), guest_id, stem, self._format(wish), base)

    def limit(self, task: Task, operation: Operation, volumes: Iterable[str], requested: int | None = None) -> int:
        """The bandwidth limit in KiB/s for copying between these volumes or storages, which is logged; 0 for none."""
        if limit_kib_s := self.limits.kib_s(operation, _storages_of(volumes), requested, task.user):
            task.log(f"Bandwidth limit: {limit_kib_s} KiB/s.")
        return limit_kib_s

    def check_holds_disks(self, storage: str, field: str) -> None:
        """Any other storage does not list its images, so a name that is taken would look free."""
        if not {"images", "rootdir"} & set(self.storage(storage).content):
            reason = Message("storage '{storage}' does not support disk images", storage=storage)
            raise InvalidInput(f"{reason}: add that content type, or choose another storage.", fields={field: reason})

    async def planned(self, guest_id: int, wishes: Iterable[DriveWish]) -> dict[str, str]:
        """The unique volume names that `make` will use, by config key, so that they can be recorded beforehand.

        A VM's disks are numbered in the alphabetical order of their keys, because scripts compute the names."""
        taken: dict[str, set[str]] = {}
        found = {}
        for wish in sorted(wishes, key=lambda each: each.key if is_drive(each.key) else ""):
            if wish.wish is Wish.THERE:
                continue
            if wish.storage not in taken:
                taken[wish.storage] = await self._files_of(guest_id, wish.storage)
            is_disc = wish.wish is Wish.CLOUD_INIT  # only it has a fixed name
            stem = (
                f"vm-{guest_id}-cloudinit"
                if is_disc
                else names.free_stem(guest_id, self._format(wish), taken[wish.storage])
            )
            taken[wish.storage].add(stem)
            found[wish.key] = self.named(guest_id, wish, stem)
        return found

    async def make(self, guest_id: int, wish: DriveWish, volume: str, limit_kib_s: int | None = None) -> str:
        """Returns the config value. `volume` is the name from `planned`."""
        if wish.wish is Wish.THERE:
            if wish.source in ("none", "cdrom") or wish.source.startswith("/"):
                return wish.value(wish.source)
            if names.without_member(wish.source) != wish.source:
                raise wrong_field(wish.key, "is a disk in an OVA: write STORAGE:0,import-from=VOLUME")
            found = await self._volumes.look(wish.storage, "look", name=wish.source.partition(":")[2])
            return wish.value(wish.source, found["size"])
        self.check_holds_disks(wish.storage, wish.key)
        format_, file = self._format(wish), file_of(volume)
        if wish.wish is Wish.COPY:
            name = await self._copy(guest_id, replace(wish, format=format_), file, limit_kib_s)
        elif wish.wish is Wish.LINK:
            base = wish.source.partition(":")[2]
            name = await self._volumes.work(wish.storage, "link", guest=guest_id, name=file, base=base)
        elif wish.wish is Wish.CLOUD_INIT and file in await self._files_of(guest_id, wish.storage):
            return wish.value(volume, wish.size)  # of a deleted guest with this id
        else:
            name = await self._volumes.work(
                wish.storage, "allocate", guest=guest_id, size=wish.size, format=format_, name=file
            )
        size = (await self._volumes.look(wish.storage, "look", name=name))["size"]
        return wish.value(f"{wish.storage}:{name}", size)

    def _format(self, wish: DriveWish) -> str:
        can = self.storage(wish.storage).can
        if wish.wish is Wish.LINK:
            return format_of(wish.source) if can.is_pool else "qcow2"
        if wish.wish is Wish.CLOUD_INIT and can.is_pool:
            return "raw"
        return can.container_format if is_mount(wish.key) else self.format_on(wish.storage, wish.format, wish.key)

    async def source(self, volume: str, *, device: bool = False, snapshot: str = "") -> Source:
        """Attach a volume to this node, as in `cluster/storage/volumes.py`. Raises NotFound, Unavailable."""
        if volume.startswith("/"):
            return Source(volume, is_block=volume.startswith("/dev/"))
        storage, is_volume, name = volume.partition(":")
        if not is_volume:
            raise InvalidInput(f"{volume} is not a volume ID.", fields={"volume": "must be like local:iso/debian.iso"})
        found = await self._volumes.look(storage, "attach", name=name, snapshot=snapshot, device=device)
        return msgspec.convert(found, Source)

    async def for_vm(self, volume: str) -> Source:
        """For a volume that QEMU is about to open. libvirt forgets keys when it restarts."""
        source = await self.source(volume)
        if source.rbd is not None and source.rbd.secret:
            await self._define_secret(source.rbd)
        return source

    @contextlib.asynccontextmanager
    async def reading(
        self, volume: str, snapshot: str = "", *, device: bool = False
    ) -> AsyncIterator[tuple[Source, str]]:
        """Yields where the volume or its snapshot is, and the snapshot to select inside a qcow2 image, if any."""
        if not snapshot or not on_pool(volume):
            yield await self.source(volume, device=device), snapshot
            return
        try:
            yield await self.source(volume, device=device, snapshot=snapshot), ""
        finally:
            with contextlib.suppress(QuireError):  # otherwise it is deleted with the snapshot
                await self.act(volume, "detach", snapshot=snapshot)

    async def paths(self, volumes: Mapping[str, str]) -> dict[str, str]:
        """Files, directories and block devices, as containers need them."""
        return {key: (await self.source(volume, device=True)).path for key, volume in volumes.items()}

    async def duplicate(self, volume: str, copy: str, limit_kib_s: int = 0, snapshot: str = "") -> None:
        """Copy a raw volume, or a snapshot of a pool volume, to the new volume `copy`."""
        async with self.reading(volume, snapshot) as (source, _):
            given = {"guest": owner_of(copy), "source": source.path, "limit_kib_s": limit_kib_s}
            await self.act(copy, "duplicate", name=file_of(copy), **given)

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
                parts = await self._volumes.work(storage, "free", name=name)
                report(deletion_notice(volume, parts) if parts else f"{volume} is deleted")
            except NotFound:
                report(f"{volume} does not exist")

    async def act(self, volume: str, name: str, /, **given: Any) -> Any:
        """Run an operation of `cluster/storage/volumes.py` on one volume."""
        storage, _, file = volume.partition(":")
        return await self.on_storage(storage, name, **{"name": file, **given})

    async def is_among(self, volume: str, paths: list[str]) -> bool:
        storage, _, name = volume.partition(":")
        return bool(await self._volumes.look(storage, "is_among", name=name, paths=paths))

    async def on_storage(self, storage: str, name: str, /, **given: Any) -> Any:
        return await self._volumes.work(storage, name, **given)

    async def free_name(self, guest_id: int, storage: str, format: str) -> str:
        """The name of the guest's next volume on a storage."""
        stem = names.free_stem(guest_id, format, await self._files_of(guest_id, storage))
        return names.volume_id(self.storage(storage), guest_id, stem, format)

    async def owned_on(self, storage: str) -> list[tuple[int, str, int]]:
        """The guest ID, file name and creation time (0 if unknown) of each volume and backup on the storage."""
        listed = await self._volumes.look(storage, "list")
        return [
            (each["guest"], each["name"].rpartition("/")[2], each["made_s"] or 0) for each in listed if each["guest"]
        ]

    async def _files_of(self, guest_id: int, storage: str) -> set[str]:
        self.check_holds_disks(storage, "storage")
        there = await self._volumes.look(storage, "list", content="images", guest=guest_id)
        return {each["name"].rpartition("/")[2] for each in there} | self.ownership.reserved(guest_id, storage)

    async def copy(
        self, guest_id: int, volume: str, copy: str, source_format: str = "", limit_kib_s: int | None = None
    ) -> None:
        """Copy to the new volume `copy`. `source_format` is as in `DriveWish`."""
        storage, format_ = copy.partition(":")[0], format_of(copy)
        wish = DriveWish("", Wish.COPY, storage, source=volume, format=format_, source_format=source_format)
        await self._copy(guest_id, wish, file_of(copy), limit_kib_s)

    async def _copy(self, guest_id: int, wish: DriveWish, file: str, limit_kib_s: int | None) -> str:
        """Returns the new volume's name on its storage. With an empty `file`, the storage chooses it."""
        if limit_kib_s is None:  # an import
            limit_kib_s = self.limits.kib_s("clone", _storages_of((wish.source, wish.storage)))
        async with self.reading(wish.source, wish.snapshot) as (source, snapshot):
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
                snapshot=snapshot,
                limit_kib_s=limit_kib_s,
            )
        return made

    async def empty(self, guest_id: int, volume: str, size: int) -> None:
        await self.act(volume, "allocate", guest=guest_id, size=size, format=format_of(volume), name=file_of(volume))

    async def foreign_data(self, volume: str, config: GuestConfig) -> ForeignData:
        return await foreign_data(self._volumes, volume, config)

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


async def foreign_data(volumes: Volumes, volume: str, config: GuestConfig) -> ForeignData:
    if not on_pool(volume):
        return ForeignData()
    storage, _, name = volume.partition(":")
    found = await volumes.look(storage, "foreign_data", name=name, known=[*config.snapshots])
    return msgspec.convert(found, ForeignData)


def _storages_of(volumes: Iterable[str]) -> list[str]:
    return [each.partition(":")[0] for each in volumes if not each.startswith("/")]
