"""Erases disks and creates storages on them, as tasks. Only one runs at a time, and each checks its disks again."""

from __future__ import annotations

import asyncio
import os
import uuid
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from cluster.control import disk_requests as requests
from cluster.errors import Conflict, TaskFailed, wrong_field
from cluster.host_disks import commands, inventory
from cluster.host_disks.commands import Command
from cluster.host_disks.facts import is_installed
from cluster.host_disks.inventory import Device, Facts
from cluster.message import Message
from cluster.node.access.directory import Directory, Draft
from cluster.node.host_disks import guard
from cluster.node.tasks.task_runner import TaskContext, TaskRunner
from cluster.process.base import SYSTEM_ENVIRONMENT, not_installed
from cluster.process.pool import ProcessPool
from cluster.storage import definition, durable, edits, fstab
from cluster.storage.definition import MOUNTS, PATH
from cluster.storage.tools import reason_in

COMMAND_S, PROBE_S = 1800.0, 15.0
Work = Callable[[TaskContext, Sequence[Device]], Awaitable[None]]


@dataclass(frozen=True, slots=True)
class NewStorage:
    name: str
    kind: str
    place: Mapping[str, str]  # the settings that say where it is
    more: Mapping[str, str]


class DiskProvisioning:
    def __init__(
        self, node: str, facts: Callable[[], Awaitable[Facts]], directory: Directory, tasks: TaskRunner
    ) -> None:
        self._node, self._facts, self._directory, self._tasks = node, facts, directory, tasks
        self._processes = ProcessPool(2)

    async def zfs_pool(self, request: requests.CreateZfsPool) -> str:
        def planned(disks: Sequence[Device]) -> list[Command]:
            paths = [inventory.stable_path(each) for each in disks]
            return commands.zfs_pool(request.name, paths, request.raidlevel, request.ashift, request.compression)

        facts, disks = await self._empty(request.devices, "devices", "zpool")
        planned(disks)
        if request.name in facts.pools.values():
            raise wrong_field("name", Message("is the name of an existing pool"))
        storage = NewStorage(
            request.name, "zfspool", {"pool": request.name}, {"content": "images,rootdir", "sparse": "1"}
        )
        return self._start(
            "zfscreate", request, storage, disks, lambda task, disks: self._run_all(task, planned(disks))
        )

    async def thin_pool(self, request: requests.CreateThinPool) -> str:
        async def create(task: TaskContext, disks: Sequence[Device]) -> None:
            size = int(disks[0].files["size"]) * inventory.SECTOR
            await self._run_all(task, commands.thin_pool(request.name, disks[0].path, size))

        facts, disks = await self._empty([request.device], "device", "lvcreate")
        if request.name in facts.groups.values() or await asyncio.to_thread(os.path.lexists, f"/dev/{request.name}"):
            raise wrong_field("name", Message("is the name of an existing volume group or device"))
        place = {"vgname": request.name, "thinpool": request.name}
        storage = NewStorage(request.name, "lvmthin", place, {"content": "images,rootdir"})
        return self._start("lvmthincreate", request, storage, disks, create)

    async def directory(self, request: requests.CreateDirectory) -> str:
        path, identifier = f"{MOUNTS}/{request.name}", str(uuid.uuid4())
        unit = fstab.unit_file(path)

        async def create(task: TaskContext, disks: Sequence[Device]) -> None:
            await self.run(task, ("sfdisk", "--quiet", "--label", "gpt", disks[0].path), b",\n")
            make = commands.file_system(commands.first_partition(disks[0].path), request.filesystem, identifier)
            await self._run_all(task, [("udevadm", "settle"), make, ("udevadm", "settle")])
            await asyncio.to_thread(
                _write, unit, commands.mount_unit(request.name, path, request.filesystem, identifier)
            )
            await self.run(task, ("systemctl", "enable", "--now", "--", unit.name))

        _, disks = await self._empty([request.device], "device", "sfdisk", f"mkfs.{request.filesystem}")
        if fstab.mounts_itself(path) or path in fstab.mount_points() or await asyncio.to_thread(_has_entries, path):
            raise wrong_field("name", Message("is taken: {path} is in use", path=path))
        more = {"content": "images,rootdir,iso,vztmpl,backup,import,snippets", "is_mountpoint": "1"}
        return self._start("dircreate", request, NewStorage(request.name, "dir", {"path": path}, more), disks, create)

    async def wipe(self, request: requests.WipeDisk) -> str:
        (disk,) = await self._unused(await self._facts(), [request.disk], "disk")
        return self._tasks.start("wipedisk", disk.name, request.user, lambda task: self.wipe_unused(task, disk))

    async def wipe_unused(self, task: TaskContext, disk: Device) -> None:
        async with guard.disk_lock():
            (now,) = _same([disk], await self._unused(await self._facts(), [disk.path], "disk"))
            await self._wipe(task, now)

    async def wipe_released(self, task: TaskContext, device: Device) -> None:
        """Wipes a disk or partition of a destroyed pool, unless it has another user, as a shared spare does."""
        await self.run(task, ("udevadm", "settle"))
        facts = await self._facts()
        present = {each.path: each for disk in facts.disks for each in (disk, *disk.partitions)}
        (now,) = _same([device], [present.get(device.path, Device(device.name, {}))])
        if reason := await guard.obstacle(now, facts):
            raise TaskFailed(f"The pool was destroyed, but not all of its disks were wiped. {reason}")
        await self._wipe(task, now)

    async def _wipe(self, task: TaskContext, device: Device) -> None:
        wiping = commands.wipe(device.path, [each.path for each in device.partitions])
        await self._run_all(task, [*wiping, ("udevadm", "settle")])

    def _start(
        self,
        type_: str,
        request: requests.CreateZfsPool | requests.CreateThinPool | requests.CreateDirectory,
        storage: NewStorage,
        disks: Sequence[Device],
        create: Work,
    ) -> str:
        def add(draft: Draft) -> None:
            draft.put(PATH, with_storage(draft.tree.read(PATH) or b"", storage, self._node))

        async def work(task: TaskContext) -> None:
            async with guard.disk_lock():
                _, now = await self._empty([each.path for each in disks], "device")
                await create(task, _same(disks, now))
            if request.add_storage:
                await self._directory.change(add, user=request.user)
                task.log(f"The storage {storage.name} is available on {self._node}.")

        if request.add_storage:
            add(self._directory.draft())  # only to check it
        return self._tasks.start(type_, storage.name, request.user, work)

    async def _empty(self, paths: Sequence[str], field: str, *tools: str) -> tuple[Facts, list[Device]]:
        """Raises InvalidInput unless every disk is empty. udev's record may be outdated, so each is probed too."""
        for tool in tools:
            if not is_installed(tool):
                raise not_installed(tool)
        facts = await self._facts()
        disks = await self._unused(facts, paths, field)
        for disk in disks:
            if used := guard.content(disk, facts, await self._output((*guard.PROBE, disk.path), PROBE_S)):
                raise wrong_field(
                    field, Message("{device} holds data ({used}). Wipe it first", device=disk.path, used=used)
                )
        return facts, disks

    async def _unused(self, facts: Facts, paths: Sequence[str], field: str) -> list[Device]:
        by_path, disks = {each.path: each for each in facts.disks}, []
        for path in paths:
            disk = by_path.get(await asyncio.to_thread(os.path.realpath, path))
            if disk is None or disk in disks:
                raise wrong_field(
                    field, Message("{device} is not a whole disk of this node, or is listed twice", device=path)
                )
            if reason := await guard.obstacle(disk, facts):
                raise Conflict(reason, fields={field: reason})
            disks.append(disk)
        return disks

    async def _run_all(self, task: TaskContext, planned: Sequence[Command]) -> None:
        for command in planned:
            await self.run(task, command)

    async def run(self, task: TaskContext, command: Command, given: bytes = b"") -> None:
        task.log(f"# {' '.join(command)}")
        await self._output(command, COMMAND_S, given)

    async def _output(self, command: Command, timeout_s: float, given: bytes = b"") -> str:
        ran = await self._processes.run(*command, timeout_s=timeout_s, given=given, environment=SYSTEM_ENVIRONMENT)
        if ran.status:
            raise TaskFailed(f"{command[0]} failed: {reason_in(ran.stderr)}")
        return ran.text


def with_storage(data: bytes, new: NewStorage, node: str) -> bytes:
    """A storage that other nodes have in the same form gets this node as well. Raises Conflict, InvalidInput."""
    found = next((each for each in definition.storages(data) if each.name == new.name), None)
    is_alike = found and found.kind == new.kind and new.place.items() <= found.properties.items() and not found.shared
    if found is None or not is_alike:
        return edits.added(data, new.kind, new.name, {**new.place, **new.more, "nodes": node})
    if found.is_for(node):
        return data
    return edits.changed(data, new.name, {"nodes": ",".join([*found.nodes, node])}, ())


def _same(before: Sequence[Device], now: Sequence[Device]) -> Sequence[Device]:
    """A queued task must not erase another disk that has got the name meanwhile."""
    for old, new in zip(before, now, strict=True):
        if (old.files, old.udev.get("ID_SERIAL")) != (new.files, new.udev.get("ID_SERIAL")):
            raise TaskFailed(Message("{device} was replaced meanwhile.", device=old.path))
    return now


def _has_entries(path: str) -> bool:
    return os.path.lexists(path) and (not os.path.isdir(path) or bool(os.listdir(path)))


def _write(unit: Path, text: str) -> None:
    unit.write_text(text)
    durable.flush(unit, unit.parent)
