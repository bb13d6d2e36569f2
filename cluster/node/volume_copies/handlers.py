"""Checks a request to copy, export or import a volume, and runs it while the guests that use the source are locked."""

from __future__ import annotations

import asyncio
import contextlib
import socket
from collections.abc import AsyncIterator, Awaitable, Callable, Collection
from functools import partial
from weakref import WeakValueDictionary

from cluster.control.command_requests import VolumeExport, VolumeImport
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
from cluster.node.guests.tasks import Task
from cluster.node.guests.volumes.live_copies import LiveCopies
from cluster.node.volume_copies.source import CopySource
from cluster.node.volume_copies.target import CopyTarget, owner
from cluster.storage.exports import RAW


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
        _check_image(volume, "volume")
        self._check_target(target, "target")
        node = self._receiver(request)
        await self._disks.size(volume)
        if not node:
            await self._target.check_free(target)
        for guest_id in self._users(volume):
            self._operations.find(guest_id)
        work = partial(self._run, volume, target, node)
        return {"upid": self._operations.tasks.start("imgcopy", "", request.user, work)}

    @handles(VolumeExport, require.root)
    async def export_volume(self, request: VolumeExport) -> TaskStarted:
        _check_image(request.volume, "volume")
        _check_format(request)
        if request.snapshot and request.format != RAW:
            raise wrong_field("snapshot", f"needs the format {RAW}")
        await self._disks.size(request.volume)

        async def work(task: Task, stream: socket.socket) -> None:
            async with self._reading(task, request.volume, owner(request.volume)):
                await self._source.export(request, stream)
            task.log(f"Exported '{request.volume}'.")

        return self._start_connected(request, work)

    @handles(VolumeImport, require.root)
    async def import_volume(self, request: VolumeImport) -> TaskStarted:
        self._check_target(request.volume, "volume")
        _check_format(request)
        if request.delete_snapshot and request.format != "qcow2+size":
            raise wrong_field("delete-snapshot", "needs the format qcow2+size")

        async def work(task: Task, stream: socket.socket) -> None:
            task.log(f"successfully imported '{await self._target.import_stream(request, stream)}'")

        return self._start_connected(request, work)

    def _start_connected(
        self, request: VolumeExport | VolumeImport, work: Callable[[Task, socket.socket], Awaitable[None]]
    ) -> TaskStarted:
        async def connected(task: Task) -> None:
            with stream:
                await work(task, stream)

        with contextlib.ExitStack() as on_failure:
            stream = on_failure.enter_context(socket.socket(socket.AF_UNIX))
            stream.setblocking(False)
            try:
                stream.connect(request.socket)
            except OSError as error:
                raise Conflict(f"The daemon cannot connect to {request.socket}: {error}. Set TMPDIR=/run.") from None
            stream.setblocking(True)  # for the process that inherits it
            upid = self._operations.tasks.start("imgcopy", "", request.user, connected)
            on_failure.pop_all()
        return {"upid": upid}

    async def _run(self, volume: str, target: str, node: str, task: Task) -> None:
        async with self._reading(task, volume, owner(target)):
            await (self._source.send(task, volume, target, node) if node else self._source.copy(task, volume, target))
        task.log(f"Copied '{volume}' to '{target}' on {node or self._files.node}.")

    @contextlib.asynccontextmanager
    async def _reading(self, task: Task, volume: str, reader_id: int) -> AsyncIterator[None]:
        async with self._turns.setdefault(without_base(volume), asyncio.Lock()):  # copies share one snapshot name
            users, operations = self._users(volume), self._operations
            async with operations.turn(task, reads=users), operations.reading(task, reader_id, users):
                if self._users(volume) - users:
                    raise Conflict(f"volume '{volume}' was attached to another guest meanwhile. Try again.")
                yield

    def _check_target(self, target: str, field: str) -> None:
        _check_image(target, field)
        if is_base(target) or base_of(target) or cloud_init.is_disc(target):
            raise wrong_field(field, "must not be named like a template's disk, a linked clone or a cloud-init drive")
        self._disks.check_holds_disks(storage_of(target), field)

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


def _check_image(volume: str, field: str) -> None:
    if not is_disk_image(volume) or format_of(volume) not in ("raw", "qcow2", "vmdk"):
        raise wrong_field(field, "must be a disk image, like 100/vm-100-disk-1.raw, or vm-100-disk-1 on a pool")


def _check_format(request: VolumeExport | VolumeImport) -> None:
    if request.format not in (RAW, f"{format_of(request.volume)}+size"):
        raise wrong_field("format", f"must be {RAW}, or match the volume's format")
    if request.with_snapshots == (request.format == RAW):
        raise wrong_field("with-snapshots", f"must be {not request.with_snapshots:d} for {request.format}")
