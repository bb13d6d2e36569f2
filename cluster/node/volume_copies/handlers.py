"""Checks a request to copy a volume, and runs it while the guests that use the volume are locked."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection
from functools import partial
from weakref import WeakValueDictionary

from cluster.control.responses import TaskStarted
from cluster.control.storage_requests import VolumeCopy
from cluster.errors import Conflict, wrong_field
from cluster.guests import cloud_init
from cluster.guests.drives import base_of, is_base
from cluster.guests.ownership import is_disk_image
from cluster.guests.volume_ids import format_of, storage_of, without_base
from cluster.node.access import require
from cluster.node.dispatch import handles
from cluster.node.guests.assembly import Guests
from cluster.node.guests.live_copies import LiveCopies
from cluster.node.guests.tasks import Task
from cluster.node.volume_copies.source import CopySource
from cluster.node.volume_copies.target import CopyTarget, owner


class VolumeCopyHandlers:
    """`others` returns the other nodes that are online."""

    def __init__(self, guests: Guests, others: Callable[[], Collection[str]]) -> None:
        files, disks, transfers = guests.files, guests.disks, guests.migration.transfers
        self._files, self._disks, self._operations, self._others = files, disks, guests.operations, others
        live = LiveCopies(files, guests.hypervisor, disks, guests.containers.host)
        self._target = CopyTarget(disks, transfers)
        self._source = CopySource(files, disks, guests.hypervisor, live, transfers, self._target)
        self._turns: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    @handles(VolumeCopy, require.root)
    async def copy(self, request: VolumeCopy) -> TaskStarted:
        volume, target = request.volume, request.target
        self._check_names(volume, target)
        node = self._receiver(request)
        await self._disks.size(volume)
        if not node:
            await self._target.check_free(target)
        for guest_id in self._users(volume):
            self._operations.find(guest_id)
        work = partial(self._run, volume, target, node)
        return {"upid": self._operations.tasks.start("imgcopy", "", request.user, work)}

    async def _run(self, volume: str, target: str, node: str, task: Task) -> None:
        async with self._turns.setdefault(without_base(volume), asyncio.Lock()):  # copies share one snapshot name
            users, operations = self._users(volume), self._operations
            async with operations.turn(task, reads=users), operations.reading(task, owner(target), users):
                if self._users(volume) - users:
                    raise Conflict(f"volume '{volume}' was attached to another guest meanwhile. Try again.")
                await (
                    self._source.send(task, volume, target, node) if node else self._source.copy(task, volume, target)
                )
        task.log(f"Copied '{volume}' to '{target}' on {node or self._files.node}.")

    def _check_names(self, volume: str, target: str) -> None:
        for field, each in (("volume", volume), ("target", target)):
            if not is_disk_image(each) or format_of(each) not in ("raw", "qcow2", "vmdk"):
                raise wrong_field(field, "must be a disk image, like 100/vm-100-disk-1.raw, or vm-100-disk-1 on a pool")
        if is_base(target) or base_of(target) or cloud_init.is_disc(target):
            raise wrong_field(
                "target", "must not be named like a template's disk, a linked clone or a cloud-init drive"
            )
        self._disks.check_holds_disks(storage_of(target), "target")

    def _receiver(self, request: VolumeCopy) -> str:
        """Empty if this node writes the copy itself."""
        node, storage = request.target_node, self._disks.storage(storage_of(request.target))
        if node in ("", "localhost", self._files.node):
            return ""
        if node not in self._others() or not storage.is_for(node):
            raise wrong_field("target_node", f"must be an online node that has the storage {storage.name}")
        return "" if storage.shared and storage.is_for(self._files.node) else node

    def _users(self, volume: str) -> set[int]:
        """The guests to lock. Raises Conflict for one on another node."""
        if is_base(volume):
            return set()
        users = {each.guest_id for each in self._disks.ownership.references(volume) if not each.trash}
        for guest_id in users:
            if not self._files.is_here(guest_id):
                node = self._files.ids()[guest_id][0]
                raise Conflict(f"volume '{volume}' is used by guest {guest_id} on {node}. Copy it on that node.")
        return users
