"""Plans the guest that a backup restores to, creates its volumes, and fills them from the backup."""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any

from cluster.backup import contents
from cluster.backup.contents import Restored
from cluster.errors import InvalidInput
from cluster.guests import container
from cluster.guests.config import GuestConfig, Values, parse, render
from cluster.guests.drives import Wish
from cluster.guests.keys import Kind
from cluster.guests.source import Source
from cluster.guests.volume_ids import on_pool
from cluster.message import Message
from cluster.node.backup.archives import Archive
from cluster.node.guests.assembly import Guests
from cluster.node.guests.tasks import Task
from cluster.node.storage.watch import StorageWatch
from cluster.storage.names import is_vma


@dataclass(frozen=True, slots=True)
class Backup:
    """`sizes` are those of a VM's disks, by key."""

    storage: str
    name: str
    config: GuestConfig
    firewall: str
    sizes: dict[str, int]
    size: int


def backup_of(storage: str, name: str, stored: Mapping[str, Any]) -> Backup:
    """From the result of the operation `settings`."""
    config = parse(stored["config"].encode(), Kind(stored["type"]))
    return Backup(storage, name, config, stored["firewall"], stored["sizes"], stored["size"])


class RestoreVolumes:
    def __init__(self, guests: Guests, storages: StorageWatch) -> None:
        self._guests, self._storages = guests, storages

    def plan(self, backup: Backup, storage: str, given: Values, before: Values, *, unique: bool = False) -> Restored:
        storage_for = partial(self.storage_for, backup.config.kind, storage)
        prefix = self._guests.files.mac_prefix()
        plan = contents.restored(
            backup.config,
            backup.sizes,
            container.with_storage(given, storage or "local"),
            storage_for,
            before,
            os.urandom,
            unique=unique,
            mac_prefix=prefix,
            tag_style=self._guests.files.tag_style(),
        )
        for wish in plan.wishes:
            self.storage_for(backup.config.kind, wish.storage, "")
        plan.wishes = [self._guests.disks.inheriting(each) for each in plan.wishes]
        return plan

    def storage_for(self, kind: Kind, wanted: str, former: str) -> str:
        """The requested storage, else the disk's former one, else `local`. Raises InvalidInput, Unavailable."""
        content, storages = "images" if kind is Kind.MACHINE else "rootdir", self._storages
        fitting = {
            each.name
            for each in storages.all()
            if content in each.content and each.is_used and not each.disabled and each.is_for(self._guests.files.node)
        }
        name = wanted or (former if former in fitting else "local")
        if name not in fitting:
            reason = Message("Storage {name} does not allow this type of disk on this node.", name=name)
            raise InvalidInput(reason, fields={"storage": reason})
        return storages.here(name).name

    async def make(self, guest_id: int, plan: Restored, volumes: Mapping[str, str]) -> None:
        """Creates the empty volumes and adds them to the plan's config."""
        for wish in plan.wishes:
            if plan.config.kind is Kind.CONTAINER:
                value = await self._guests.containers.volumes.make(guest_id, plan.config, wish, volumes[wish.key])
            else:
                value = await self._guests.disks.make(guest_id, wish, volumes[wish.key])
            plan.config.main[wish.key] = value

    async def fill(
        self,
        task: Task,
        archive: Archive,
        backup: Backup,
        plan: Restored,
        volumes: Mapping[str, str],
        limit_kib_s: int | None = None,
        ignore_errors: bool = False,
    ) -> None:
        wishes = [each for each in plan.wishes if each.wish is Wish.NEW]
        is_container = plan.config.kind is Kind.CONTAINER
        sources = {each.key: await self._guests.disks.source(volumes[each.key], device=is_container) for each in wishes}
        paths = {key: source.path for key, source in sources.items()}
        limit = self._guests.disks.limit(task, "restore", (backup.storage, *volumes.values()), limit_kib_s)
        filled = {
            os.path.dirname(paths[each.key]): Message("{storage} is full.", storage=each.storage)
            for each in wishes
            if not on_pool(volumes[each.key])
        }
        copy = _Copy(task, archive, backup.name, filled, limit)
        if is_container:
            await copy.container(plan.config, paths if self._guests.hypervisor.opens_disks else {}, ignore_errors)
        elif is_vma(backup.name):
            await copy.vma(sources, volumes)
        else:
            await copy.disks(sources, volumes)
        await archive.do("put_away", name=backup.name)


@dataclass(frozen=True, slots=True)
class _Copy:
    """Writes the backup `name` to new volumes, with a method for each type of archive."""

    task: Task
    archive: Archive
    name: str
    filled: Mapping[str, str]
    limit_kib_s: int

    async def container(self, config: GuestConfig, paths: Mapping[str, str], ignore_errors: bool) -> None:
        self.task.step(Message("Extracting"), 0.2)
        await self._run("unpack", None, config=render(config).decode(), paths=paths, ignore_errors=ignore_errors)

    async def vma(self, targets: Mapping[str, Source], volumes: Mapping[str, str]) -> None:
        files = {key: (target.path, target.format) for key, target in targets.items()}
        await self._run("restore_vma", partial(self.task.step, Message("Copying disks")), targets=files)
        for key in targets:
            self.task.log(f"{key}: {volumes[key]}")

    async def disks(self, targets: Mapping[str, Source], volumes: Mapping[str, str]) -> None:
        def report(number: int, key: str, share: float) -> None:
            self.task.step(Message("Disk {key}", key=key), (number + share) / len(targets))

        for number, (key, target) in enumerate(targets.items()):
            progress = partial(report, number, key)
            await self._run("restore_disk", progress, key=key, target=target.path, format=target.format)
            self.task.log(f"{key}: {volumes[key]}")

    async def _run(self, operation: str, progress: Callable[[float], None] | None, **given: Any) -> None:
        await self.archive.do(operation, progress, self.filled, name=self.name, limit_kib_s=self.limit_kib_s, **given)
