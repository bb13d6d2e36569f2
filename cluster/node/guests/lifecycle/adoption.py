"""Unmanaged libvirt VMs on this host: list, adopt while running, convert, or return to libvirt."""

from __future__ import annotations

import asyncio

from cluster.control.guest_requests import UnmanagedGuest
from cluster.errors import Conflict, NotFound, TaskFailed
from cluster.guests import adoption, cloud_init_origin, snapshots
from cluster.guests.config import GuestConfig
from cluster.guests.config_volumes import rename_volumes
from cluster.guests.drives import DriveWish, Wish
from cluster.guests.layout import Layout
from cluster.hypervisor.base import Hypervisor
from cluster.message import Message, joined
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.lifecycle.provisioning import Provisioning
from cluster.node.guests.operations import Operations
from cluster.node.guests.runtime.launcher import opened_volumes
from cluster.node.guests.runtime.power import PowerControl
from cluster.node.guests.tasks import Task
from cluster.node.guests.volumes.disks import Disks


class Adoption:
    def __init__(
        self,
        files: GuestFiles,
        operations: Operations,
        hypervisor: Hypervisor,
        disks: Disks,
        power: PowerControl,
        provisioning: Provisioning,
    ) -> None:
        self._files, self._operations, self._hypervisor, self._disks = files, operations, hypervisor, disks
        self._power, self._provisioning, self._turn = power, provisioning, asyncio.Lock()
        hypervisor.know(files.adopted)

    async def rows(self) -> list[UnmanagedGuest]:
        if (await self._hypervisor.abilities()).problem:
            return []
        return [
            {
                "uuid": each.uuid,
                "type": "qemu",
                "name": each.name,
                "status": each.run.value,
                "obstacles": adoption.obstacles(each.xml, each.live_xml),
            }
            for each in sorted(await self._hypervisor.foreign(), key=lambda each: each.name)
        ]

    async def adopt(self, uuid: str, guest_id: int | None, user: str) -> int:
        """The config is written before libvirt undefines the VM, so one of the two always has it."""
        async with self._turn:
            found = next((each for each in await self._hypervisor.foreign() if each.uuid == uuid.lower()), None)
            if found is None:
                raise NotFound(Message("libvirt on {node} has no unmanaged VM with this UUID.", node=self._files.node))
            if obstacles := adoption.obstacles(found.xml, found.live_xml):
                raise Conflict(joined(obstacles))
            config = adoption.config_of(found.xml, found.live_xml, autostart=found.autostart)
            guest_id = await self._provisioning.adopt(config, guest_id, user)
            try:
                await self._hypervisor.migrator.unmark(guest_id)
            except TaskFailed as error:
                await self._files.remove(guest_id, user, incomplete=True)
                raise Conflict(f"libvirt did not release the VM: {error.message}") from None
            return guest_id

    def give_back(self, guest_id: int, user: str) -> str:
        """Define the VM in this node's libvirt. Its disks stay where they are."""
        _check(self._files.here(guest_id).config)

        async def work(task: Task) -> None:
            _check(config := self._files.here(guest_id).config)
            paths = {volume: (await self._disks.source(volume)).path for volume in opened_volumes(config)}
            await self._hypervisor.define(adoption.own_xml(config, paths), autostart=config.main.get("onboot") == "1")
            await self._files.remove(guest_id, user)
            task.log(f"libvirt on {self._files.node} manages the VM again. Disks: {', '.join(paths.values())}")

        return self._operations.start("qmgiveback", guest_id, user, work)

    def convert(self, guest_id: int, storage: str, user: str) -> str:
        """Afterwards the config defines the VM."""
        _check(self._files.here(guest_id).config)

        async def work(task: Task) -> None:
            files = adoption.own_files(self._files.here(guest_id).config)
            wishes = [DriveWish(path, Wish.COPY, storage, format=format) for path, format in files.items()]
            wishes = [self._disks.inheriting(each) for each in wishes]
            copies = await self._disks.planned(guest_id, wishes)

            def finish(config: GuestConfig) -> None:
                rename_volumes(config, copies)
                config.main.pop("vga", None)
                config.main["meta"] = f"{cloud_init_origin.NEW},layout={Layout.STANDARD.value}"
                del config.special[adoption.SECTION]

            async with self._operations.locked(task, guest_id, images=copies.values(), prepare=_check):
                if await self._power.is_up(guest_id):
                    raise TaskFailed(
                        Message("VM {guest_id} is running. Shut it down before converting it.", guest_id=guest_id)
                    )
                for path in adoption.unlisted_disks(self._files.here(guest_id).config):
                    task.warn(joined([Message("A disk is not imported:"), path]))
                for number, (path, volume) in enumerate(copies.items()):
                    task.step(f"copying to {volume}", number / len(copies))
                    await self._disks.copy(guest_id, path, volume, source_format=files[path])
                    task.log(f"{volume} is a copy of {path}, which is not deleted.")
                await self._files.change(guest_id, finish, user)

        return self._operations.start("qmmove", guest_id, user, work)


def _check(config: GuestConfig) -> None:
    snapshots.check_unlocked(config)
    if not adoption.is_adopted(config):
        raise Conflict(Message("This VM was not adopted from libvirt."))
