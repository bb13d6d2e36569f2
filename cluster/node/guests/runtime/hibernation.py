"""Hibernation: save a VM's RAM to a storage, and resume from it later.

The lock is `suspending` during the save and `suspended` afterwards, and `vmstate` names the volume. The saved RAM only
matches the disks as they were, so it is deleted before the VM resumes.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from cluster.errors import Conflict, InvalidInput, NotFound, TaskFailed
from cluster.guests import snapshots, unfinished
from cluster.guests.config import GuestConfig
from cluster.guests.host_resources import check_savable
from cluster.guests.source import Source
from cluster.hypervisor.base import Hypervisor
from cluster.message import Message
from cluster.node.guests.admission import disk_work
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.operations import Operations
from cluster.node.guests.runtime.tagged_nics import move_to_vlans, restore_paused
from cluster.node.guests.tasks import Task
from cluster.node.guests.volumes.disks import Disks
from cluster.node.guests.volumes.ownership import settings_of

SUSPENDING, SUSPENDED = "suspending", "suspended"


class Hibernation:
    def __init__(self, files: GuestFiles, operations: Operations, hypervisor: Hypervisor, disks: Disks) -> None:
        self._files, self._operations, self._hypervisor, self._disks = files, operations, hypervisor, disks

    def holds(self, guest_id: int) -> bool:
        return self._files.here(guest_id).config.main.get("lock") == SUSPENDED

    def start(self, guest_id: int, user: str, storage: str, despite: str = "") -> str:
        """Returns the UPID."""
        found = self._operations.find(guest_id, despite=despite)
        check_savable(found.config.main)
        storage = storage_for_memory(self._disks, found.config, found.node, storage)
        self._operations.admission.admit(disk_work(user, found, [storage]))
        return self._operations.start(
            "qmsuspend", guest_id, user, lambda task: self._enter(task, guest_id, storage, despite)
        )

    async def _enter(self, task: Task, guest_id: int, storage: str, despite: str) -> None:
        if guest_id not in await self._hypervisor.running():
            raise TaskFailed(Message("VM {guest_id} not running", guest_id=guest_id))
        volume = self._disks.state_volume(storage, guest_id, "suspend")
        await self._disks.free(guest_id, [volume], lambda line: None)  # also detects a missing storage before locking
        await self._operations.lock(
            task, guest_id, SUSPENDING, despite=[despite], prepare=lambda config: config.main.update(vmstate=volume)
        )
        await self._disks.empty(guest_id, volume, 0)
        await self.finish(task, guest_id)

    async def finish(self, task: Task, guest_id: int) -> None:
        """Also recovers an interrupted save, which libvirt may have completed by itself."""
        task.step("memory", 0.1)
        try:
            await self._hypervisor.save(guest_id, await self._path(guest_id))
        except (NotFound, TaskFailed):
            if guest_id in await self._hypervisor.running():
                await self.discard(task, guest_id)
                raise

        def done(config: GuestConfig) -> None:
            unfinished.end(config)
            config.main["lock"] = SUSPENDED

        await self._files.change(guest_id, done, task.user)

    async def leave(self, task: Task, guest_id: int, sources: Iterable[Source] = ()) -> None:
        """`sources` are its disks on storage pools."""
        config = self._files.here(guest_id).config
        if guest_id in await self._hypervisor.running():
            await move_to_vlans(self._hypervisor, guest_id, config)
        else:
            task.step("memory", 0.1)
            try:
                await restore_paused(self._hypervisor, guest_id, config, await self._path(guest_id), sources)
            except (NotFound, TaskFailed) as error:
                raise TaskFailed(f"The saved RAM cannot be read: {error.message}. Stop the VM to discard it.") from None
        await self.discard(task, guest_id)
        await self._hypervisor.resume(guest_id)

    async def check_restorable(self, snapshot: Mapping[str, str], name: str) -> None:
        """Raises Conflict if this node cannot restore the snapshot's RAM."""
        if "vmstate" not in snapshot:
            return
        if reason := await self._hypervisor.cpus.restore_refusal((await self._disks.source(snapshot["vmstate"])).path):
            raise Conflict(
                Message(
                    "Cannot roll back to snapshot '{name}': this node cannot restore its RAM. {reason} "
                    "Migrate the VM to another node, or clone the snapshot to get its disks.",
                    name=name,
                    reason=reason,
                )
            )

    async def discard(self, task: Task, guest_id: int) -> None:
        if volume := self._files.here(guest_id).config.main.get("vmstate"):
            await self._disks.free(guest_id, [volume], task.log, ignoring=settings_of(guest_id))

        def forget(config: GuestConfig) -> None:
            config.main.pop("vmstate", None)
            unfinished.end(config)

        await self._files.change(guest_id, forget, task.user)

    async def _path(self, guest_id: int) -> str:
        volume = self._files.here(guest_id).config.main.get("vmstate", "")
        return (await self._disks.source(volume)).path


def storage_for_memory(disks: Disks, config: GuestConfig, node: str, requested: str = "") -> str:
    """libvirt saves RAM to a file. For disks on a pool it goes to another storage, shared if possible and needed."""
    of_disks = [volume.partition(":")[0] for _, volume in snapshots.volumes(config, config.main)]
    if chosen := requested or config.main.get("vmstatestorage"):
        if not disks.storage(chosen).can.is_pool:
            return chosen
        reason = Message("RAM cannot be saved on storage {name}. Choose a directory or a network share.", name=chosen)
    elif of_disks:
        usable = (
            each for each in disks.ownership.storages() if each.is_used and not each.disabled and each.is_for(node)
        )
        others = [each for each in usable if "images" in each.content]
        others.sort(key=lambda each: each.shared != disks.storage(of_disks[0]).shared)
        for name in (*of_disks, *(each.name for each in others)):
            if not disks.storage(name).can.is_pool:
                return name
        reason = Message("Saving RAM needs a directory or a network share that allows VM disks. Add one.")
    else:
        reason = Message("The VM has no disk. Choose a storage for its RAM.")
    raise InvalidInput(reason, fields={"statestorage": reason if chosen else Message("is required")})
