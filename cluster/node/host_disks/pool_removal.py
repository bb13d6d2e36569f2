"""Destroys an empty ZFS or thin pool as a task, and optionally removes its storages and wipes its disks."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import PurePath

from cluster.access.pools import forget_storage
from cluster.control.disk_requests import DestroyPool
from cluster.errors import NotFound
from cluster.guests import ownership
from cluster.host_disks import teardown
from cluster.host_disks.inventory import Device, Facts
from cluster.model import Node
from cluster.node.access.directory import Directory, Draft
from cluster.node.guests.config.files import GuestFiles
from cluster.node.host_disks.guard import disk_lock
from cluster.node.host_disks.provisioning import DiskProvisioning
from cluster.node.tasks.task_runner import TaskContext, TaskRunner
from cluster.storage import definition, edits
from cluster.storage.definition import Storage
from cluster.storage.scanning import Scanner


@dataclass(frozen=True)
class PoolRemoval:
    disks: DiskProvisioning
    scanner: Scanner
    facts: Callable[[], Awaitable[Facts]]
    guests: GuestFiles
    nodes: Callable[[], Sequence[Node]]
    directory: Directory
    tasks: TaskRunner

    async def start(self, request: DestroyPool) -> str:
        await self._check_unused(request)
        await self._to_wipe(request)
        name, group = request.name, request.volume_group
        type_, subject = ("lvmthinremove", f"{group}-{name}") if group else ("zfsremove", name)
        return self.tasks.start(type_, subject, request.user, partial(self._destroy, request))

    async def _destroy(self, request: DestroyPool, task: TaskContext) -> None:
        name, group = request.name, request.volume_group
        async with disk_lock():
            devices = await self._to_wipe(request)
            await self._check_unused(request)
            await self.disks.run(
                task, ("lvremove", "--yes", f"{group}/{name}") if group else ("zpool", "destroy", name)
            )
            try:
                if group and request.cleanup_disks:
                    await self.disks.run(task, ("vgremove", group))  # without --yes, it refuses a group with volumes
                for device in devices:
                    await self.disks.wipe_released(task, device)
            finally:
                if request.cleanup_config:
                    await self.directory.change(partial(self._remove_storages, request), user=request.user)

    async def _to_wipe(self, request: DestroyPool) -> list[Device]:
        if not request.cleanup_disks:
            return []
        facts = await self.facts()
        return teardown.devices_to_wipe(teardown.members_of(request, facts), facts)

    async def _check_unused(self, request: DestroyPool) -> None:
        """Raises NotFound, Conflict."""
        name, run = request.name, self.scanner.run
        if request.volume_group:
            teardown.check_thin_pool(request, await self.scanner.lvm_report("lvs", teardown.LVM_FIELDS))
            return
        if name not in (await run("zpool", "list", "-H", "-o", "name")).splitlines():
            raise NotFound(f"ZFS pool '{name}' does not exist")
        datasets = await run("zfs", "list", "-Hr", "-t", "all", "-o", teardown.ZFS_FIELDS, name)
        path = teardown.only_mount_point(name, datasets)
        if user := self._user_of(path):
            raise teardown.in_use(name, f"{user} uses {path}. Remove it first")
        # Another mount at that path would hide the pool's files.
        if (await run("findmnt", "--noheadings", "--output", "SOURCE", "--mountpoint", path)).split() != [name]:
            raise teardown.in_use(name, f"another file system is mounted at {path}. Unmount it first")
        if file := await run("find", "-H", path, "!", "-type", "d", "-print", "-quit"):
            raise teardown.in_use(name, f"it contains {file.strip()}. Move or delete its files first")

    def _user_of(self, path: str) -> str:
        """A directory storage or a bind mount would fill the root file system once the pool is gone."""
        users = {each.path: f"the storage {each.name}" for each in self._storages(self.directory.draft())}
        for guest_id in self.guests.containing(path.lower()):
            users |= {
                each.volume: str(each) for each in ownership.references(self.guests.here(guest_id).config, guest_id)
            }
        return next((user for used, user in users.items() if PurePath(used).is_relative_to(path)), "")

    def _remove_storages(self, request: DestroyPool, draft: Draft) -> None:
        """Other nodes keep a storage for their own pool of that name."""
        data = draft.tree.read(definition.PATH) or b""
        for storage in self._storages(draft):
            if not teardown.is_on_pool(storage, request):
                continue
            if others := set(storage.nodes or (each.name for each in self.nodes())) - {self.guests.node}:
                data = edits.changed(data, storage.name, {"nodes": ",".join(sorted(others))}, ())
            else:
                data = edits.removed(data, storage.name)
                forget_storage(draft.users, storage.name)
            draft.put(definition.PATH, data)

    def _storages(self, draft: Draft) -> list[Storage]:
        defined = definition.storages(draft.tree.read(definition.PATH) or b"")
        return [each for each in defined if each.is_for(self.guests.node)]
