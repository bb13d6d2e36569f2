"""Handlers for `pct mount`, `unmount`, `df`, `fsck` and `fstrim`. Only root may use them."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

from cluster.control import container_requests as requests
from cluster.control.responses import TaskStarted
from cluster.errors import Conflict, QuireError, wrong_field
from cluster.guests import container, snapshots
from cluster.guests.config import GuestConfig
from cluster.guests.keys import Kind
from cluster.guests.properties import is_true, parse_properties
from cluster.message import Message
from cluster.node.access import require
from cluster.node.containers.power import ContainerPower
from cluster.node.containers.volumes import ContainerVolumes, images_of
from cluster.node.dispatch import handles
from cluster.node.guests.config.files import Found, GuestFiles
from cluster.node.guests.operations import Operations
from cluster.node.guests.tasks import Task
from cluster.node.guests.volumes.disks import Disks

MOUNTED = "mounted"


@dataclass(frozen=True)
class FileSystemHandlers:
    files: GuestFiles
    operations: Operations
    power: ContainerPower
    volumes: ContainerVolumes
    disks: Disks

    @handles(requests.MountContainer, require.root)
    async def mount(self, request: requests.MountContainer) -> str:
        def lock(config: GuestConfig) -> None:
            snapshots.check_unlocked(config)
            config.main["lock"] = MOUNTED

        keys = images_of(self._writable(request.vmid).config.main)
        await self.files.change(request.vmid, lock, request.user)
        try:
            await self._check_stopped(request.vmid)
            with self.operations.tasks.expect(request.vmid):
                await self.power.protect(self._find(request.vmid).config)
            return str(await self._run(request.vmid, "mount", keys))
        except QuireError:
            await self.unmount(requests.UnmountContainer(request.vmid, request.user))
            raise

    @handles(requests.UnmountContainer, require.root)
    async def unmount(self, request: requests.UnmountContainer) -> None:
        def unlock(config: GuestConfig) -> None:
            if config.main.get("lock") == MOUNTED:
                del config.main["lock"]

        await self._run(request.vmid, "unmount", ())
        await self.files.change(request.vmid, unlock, request.user)

    @handles(requests.ContainerUsage, require.root)
    async def usage(self, request: requests.ContainerUsage) -> list[requests.VolumeUsage]:
        config = self._find(request.vmid).config
        snapshots.check_unlocked(config, MOUNTED)
        volumes = container.mounted(config.main)
        return [
            {
                "key": key,
                "volume": volumes[key],
                "path": parse_properties(config.main[key]).get("mp", "/"),
                "size": size,
                "used": used,
                "available": available,
            }
            for key, (size, used, available) in (await self._run(request.vmid, "df", volumes)).items()
        ]

    @handles(requests.CheckContainer, require.root)
    async def check(self, request: requests.CheckContainer) -> TaskStarted:
        found = self._writable(request.vmid)
        if request.device not in (volumes := images_of(found.config.main)):
            raise wrong_field("device", f"must be one of {', '.join(volumes)}")

        async def work(task: Task) -> None:
            async with self.volumes.locked(task, request.vmid, found.digest, "disk"):
                await self._check_stopped(request.vmid)
                task.log(
                    (await self._run(request.vmid, "fsck-force" if request.force else "fsck", [request.device])).strip()
                )

        return {"upid": self.operations.start("vzfsck", request.vmid, request.user, work)}

    @handles(requests.TrimContainer, require.root)
    async def trim(self, request: requests.TrimContainer) -> TaskStarted:
        found = self._writable(request.vmid)
        keys = ["rootfs"] if request.ignore_mountpoints else list(images_of(found.config.main))
        keys = [key for key in keys if not is_true(parse_properties(found.config.main[key]).get("ro"))]

        async def work(task: Task) -> None:
            async with self.volumes.locked(task, request.vmid, found.digest, "fstrim"):
                for line in (await self._run(request.vmid, "fstrim", keys)).splitlines():
                    task.log(line)

        return {"upid": self.operations.start("vzfstrim", request.vmid, request.user, work)}

    def _find(self, guest_id: int) -> Found:
        self.files.check_native(guest_id)
        if (found := self.files.here(guest_id)).kind is not Kind.CONTAINER:
            raise Conflict(f"Guest {guest_id} is not a container.")
        return found

    def _writable(self, guest_id: int) -> Found:
        if is_true((found := self._find(guest_id)).config.main.get("template")):
            raise Conflict(f"CT {guest_id} is a template, whose volumes must not change.")
        return found

    async def _check_stopped(self, guest_id: int) -> None:
        if await self.power.is_up(guest_id):
            raise Conflict(Message("Guest {guest_id} is running. Shut it down first.", guest_id=guest_id))

    async def _run(self, guest_id: int, act: str, keys: Iterable[str]) -> Any:
        config = self._find(guest_id).config
        with self.operations.tasks.expect(guest_id):
            volumes = {key: container.mounted(config.main)[key] for key in keys}
            if not is_true(config.main.get("template")):
                await self.power.unprotect_bases(guest_id, volumes.values())
            return await self.power.host.maintain(guest_id, act, config, await self.disks.paths(volumes))
