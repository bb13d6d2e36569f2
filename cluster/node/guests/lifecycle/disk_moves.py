"""Move a disk to another storage or format, also while the VM runs, or reassign it to another guest.

The config records the copy before it starts (`cluster/guests/unfinished.py`), and names it as the disk before QEMU
switches to it. So after any interruption, the config names an image that has all of the guest's writes.
"""

from __future__ import annotations

import contextlib
from collections.abc import Mapping
from dataclasses import replace

from cluster.errors import Changed, Conflict, InvalidInput, NotFound, QuireError
from cluster.guests import boot_order, cloud_init, schema, snapshots, unfinished
from cluster.guests.changes import cancel_deletion
from cluster.guests.config import GuestConfig
from cluster.guests.config_volumes import check_has_disk
from cluster.guests.drives import is_base, owner_of, volume_in
from cluster.guests.firmware import STATE_DISKS
from cluster.guests.keys import series_name
from cluster.guests.ownership import is_disk_image
from cluster.guests.properties import parse_properties, render_properties, size_text
from cluster.guests.volume_ids import file_of, format_of, on_pool
from cluster.hypervisor.base import Hypervisor, writes_to
from cluster.message import Message
from cluster.node.containers.power import ContainerPower
from cluster.node.guests.admission import disk_work
from cluster.node.guests.config.files import Found, GuestFiles
from cluster.node.guests.lifecycle.base_images import BaseImages
from cluster.node.guests.operations import DISK_LOCK, Operations
from cluster.node.guests.tasks import Task
from cluster.node.guests.volumes.disks import Disks
from cluster.node.guests.volumes.firmware import FirmwareState
from cluster.node.guests.volumes.foreign_data import check_move
from cluster.node.guests.volumes.live_copies import LiveCopies
from cluster.node.guests.volumes.ownership import only
from cluster.node.guests.volumes.removal import is_borrowed
from cluster.storage import names


class DiskMoves:
    def __init__(
        self,
        files: GuestFiles,
        operations: Operations,
        hypervisor: Hypervisor,
        disks: Disks,
        live_copies: LiveCopies,
        firmware: FirmwareState,
        containers: ContainerPower,
    ) -> None:
        self._live_copies, self._firmware, self._containers = live_copies, firmware, containers
        self._files, self._operations, self._hypervisor, self._disks = files, operations, hypervisor, disks
        self._bases = BaseImages(files, operations, disks)

    def to_storage(
        self,
        guest_id: int,
        disk: str,
        storage: str,
        format: str,
        user: str,
        delete: bool = False,
        digest: str = "",
        limit_kib_s: int | None = None,
    ) -> str:
        found, volume = self._found(guest_id, disk, digest)
        self._operations.admission.admit(disk_work(user, found, [storage], [volume]))
        format = self._disks.format_on(storage, format or self._disks.kept_format(storage, volume))
        if volume.startswith(f"{storage}:") and (format_of(volume), owner_of(volume)) == (format, guest_id):
            raise Conflict(Message("you can't move to the same storage with same format"))
        if delete and _is_in_snapshots(found.config, volume):
            raise Conflict(Message("you can't move a disk with snapshots and delete the source"))
        if delete and owner_of(volume) == guest_id:
            self._disks.ownership.check("delete", guest_id, volume, ignoring=only(guest_id, disk))

        async def work(task: Task) -> None:
            await check_move(task, self._disks, found.config, volume, delete=delete and owner_of(volume) == guest_id)
            copy = await self._disks.free_name(guest_id, storage, format)
            await self._operations.lock(
                task,
                guest_id,
                DISK_LOCK,
                [copy],
                record={unfinished.USES: volume},
                prepare=lambda config: _check_unchanged(config, disk, volume),
            )
            task.step(f"copying {disk} to {copy}", 0.1)
            limit = self._disks.limit(task, "move", (volume, copy), limit_kib_s)
            try:
                if device := (await self._live_copies.in_use(guest_id)).get(disk):
                    await self._mirror(guest_id, disk, device, volume, copy, user, limit)
                elif disk in STATE_DISKS and guest_id in await self._hypervisor.running():
                    raise Conflict(
                        Message(
                            "{disk} cannot be moved while VM {guest_id} is running. Shut the VM down first.",
                            disk=disk,
                            guest_id=guest_id,
                        )
                    )
                else:
                    await self._firmware.save(guest_id)
                    await self._disks.copy(guest_id, volume, copy, limit_kib_s=limit)
                    await self._switch(guest_id, disk, volume, copy, user)
            except BaseException:
                await self.settle(task, guest_id)
                raise
            if delete:
                await self._files.change(guest_id, lambda config: _discard(config, volume), user)
                await self._disks.free(guest_id, [volume], task.log)
            elif is_borrowed(self._disks.ownership, guest_id, volume):
                await self._files.change(guest_id, lambda config: _forget(config, volume), user)
            await self._files.change(guest_id, unfinished.end, user)
            await self._bases.convert_new(task, guest_id, [disk])

        return self._operations.start("qmmove", guest_id, user, work)

    async def _mirror(
        self, guest_id: int, disk: str, device: str, volume: str, copy: str, user: str, limit_kib_s: int
    ) -> None:
        """Move a running VM's disk. After a failure, both QEMU and the config use the old volume."""
        await self._disks.empty(guest_id, copy, await self._disks.size(volume))
        target = await self._live_copies.start_mirror(guest_id, device, copy, limit_kib_s)
        await self._switch(guest_id, disk, volume, copy, user)
        try:
            await self._hypervisor.end_mirror(guest_id, device, switch=True)
        except QuireError:
            if await writes_to(self._hypervisor, guest_id, disk, target):
                return  # the switch succeeded, and only the response was lost
            await self._files.change(guest_id, lambda config: _exchange_back(config, disk, volume, copy), user)
            await self._hypervisor.end_mirror(guest_id, device, switch=False)
            raise

    async def _switch(self, guest_id: int, disk: str, volume: str, copy: str, user: str) -> None:
        size = await self._disks.size(copy) if on_pool(copy) else 0  # a pool rounds it up
        await self._files.change(guest_id, lambda config: _exchange(config, disk, volume, copy, size), user)

    async def settle(self, task: Task, guest_id: int) -> None:
        """Recover an interrupted move: afterwards QEMU writes only to the volume that the config names."""
        # An earlier change whose outcome is unknown must not take effect after its images have been touched.
        await self._files.change(guest_id, _close, task.user)
        config = self._files.here(guest_id).config
        for volume, renamed in unfinished.copies(config).items():
            await self._undo_reassignment(guest_id, volume, renamed)
        copies = unfinished.images(config)
        is_copy_source = unfinished.get(config, unfinished.FOR_GUEST)  # its mirrors write to the disks of a clone
        await self._live_copies.end_all(guest_id, switch=not copies and not is_copy_source)
        await self._disks.free(guest_id, copies, task.log)
        await self._files.change(guest_id, unfinished.end, task.user)

    def from_file(self, guest_id: int, path: str, storage: str, format: str, user: str) -> str:
        self._operations.admission.admit(disk_work(user, self._operations.find(guest_id), [storage], [path]))

        async def work(task: Task) -> None:
            copy = await self._disks.free_name(guest_id, storage, self._disks.format_on(storage, format))

            def finish(config: GuestConfig) -> str:
                config.main[key := snapshots.free_unused(config.main)] = copy
                return key

            async with self._operations.locked(task, guest_id, images=[copy]):
                await self._disks.copy(guest_id, path, copy)
                task.log(f"{await self._files.change(guest_id, finish, user)}: successfully imported disk '{copy}'")

        return self._operations.start("qmmove", guest_id, user, work)

    def to_guest(self, guest_id: int, disk: str, other: int, other_disk: str, user: str, digest: str = "") -> str:
        """A disk that a running VM uses cannot be reassigned."""
        found, volume = self._found(guest_id, disk, digest)
        target = self._operations.find(other)
        key = other_disk or disk
        if found.kind is not target.kind or schema.find(target.kind, key) is None or not _is_disk(key):
            raise InvalidInput(
                "The target is not a disk key.", fields={"target-disk": "must be like scsi1, or unused0"}
            )
        self._operations.admission.admit(replace(disk_work(user, found, sources=[volume]), requested=[disk]))
        self._operations.admission.admit(replace(disk_work(user, target), requested=[key]))
        if key in target.config.main or key in target.config.pending:
            raise Conflict(Message("VM {other} already has {key}.", other=other, key=key))
        with_disk = target.config.copy()
        with_disk.main[key] = found.config.main[disk]
        self._operations.admission.check_replicable(replace(disk_work(user, target), new=with_disk))
        if _is_in_snapshots(found.config, volume):
            raise Conflict(Message("A disk with snapshots cannot be reassigned."))

        if is_base(volume):
            raise Conflict(
                Message("{volume} is the read-only disk of a template. Clone the template instead.", volume=volume)
            )
        self._disks.ownership.check("reassign", guest_id, volume, ignoring=only(guest_id, disk))

        async def reassign(task: Task) -> None:
            storage, _, name = volume.partition(":")
            place = names.parse(name)
            free = (await self._disks.free_name(other, storage, place.format)).partition(":")[2]
            renamed = f"{storage}:{place.base}/{free}" if place.base else f"{storage}:{free}"

            def check(config: GuestConfig) -> None:
                _check_unchanged(config, disk, volume)
                self._disks.ownership.check("reassign", guest_id, volume, ignoring=only(guest_id, disk))

            def move(giving: GuestConfig, taking: GuestConfig) -> None:
                if key in taking.main or key in taking.pending:
                    raise Changed(f"{key} of VM {other} was changed concurrently. The disk was not moved.")
                value = giving.main.pop(disk)
                boot_order.remove(giving.main, {disk})
                cancel_deletion(taking, key)
                if key.startswith("unused"):
                    taking.main[key] = renamed
                else:
                    (taking.pending if other in running else taking.main)[key] = value.replace(volume, renamed)
                unfinished.end(giving)

            await self._operations.lock(
                task, guest_id, DISK_LOCK, [volume], record={unfinished.COPIES: renamed}, prepare=check
            )
            try:
                await self.check_unmounted({guest_id: disk, other: key})
                running = await self._hypervisor.running()
                if not disk.startswith("unused") and guest_id in running:
                    raise Conflict(
                        Message("VM {guest_id} is using {disk}. Detach the disk first.", guest_id=guest_id, disk=disk)
                    )
                await self._firmware.save(guest_id)
                await self._disks.act(volume, "hand_over", guest=other, file=file_of(renamed))
                await self._files.change_two((guest_id, other), move, user)
            except BaseException:
                await self.settle(task, guest_id)
                raise
            if other in running and not key.startswith("unused"):
                task.log(f"VM {other} is running: {key} is attached at its next start.")

        async def work(task: Task) -> None:
            async with self._operations.locked(task, other, record={unfinished.FOR_GUEST: str(guest_id)}):
                await reassign(task)

        subject = f"{guest_id}-{disk}>{other}-{key}"
        return self._operations.start("qmmove", guest_id, user, work, also=[other], subject=subject)

    async def check_unmounted(self, keys: Mapping[int, str]) -> None:
        """Raises Conflict if one of these config keys, by guest, is a mount point of a running container."""
        for guest_id, key in keys.items():
            if series_name(key) == "mp" and await self._containers.is_up(guest_id):
                raise Conflict(Message("cannot move volumes of a running container"))

    async def _undo_reassignment(self, guest_id: int, volume: str, renamed: str) -> None:
        """The config still has the old name, so a volume that was already renamed gets that name back."""
        try:
            await self._disks.size(volume)
        except NotFound:
            with contextlib.suppress(NotFound):  # it was missing from the start
                if not self._disks.ownership.references(renamed):
                    await self._disks.act(renamed, "hand_over", guest=guest_id, file=file_of(volume))

    def _found(self, guest_id: int, disk: str, digest: str) -> tuple[Found, str]:
        """The guest, and the volume of its disk."""
        found = self._operations.find(guest_id)
        if digest and digest != found.digest:
            raise Changed(Message("detected modified configuration - file changed by other user? Try again."))
        check_has_disk(found.config, disk)
        volume = _volume_of(found.config, disk)
        if cloud_init.is_disc(volume):
            reason = f"{disk} is a cloud-init drive: remove it, and add it again on the other storage"
            raise InvalidInput(f"{reason}.", fields={"disk": reason})
        if not _is_disk(disk) or not is_disk_image(volume):
            raise InvalidInput(
                Message("The disk does not exist."),
                fields={"disk": Message("{disk} is not a disk of this guest", disk=disk)},
            )
        return found, volume


def _close(config: GuestConfig) -> None:
    if unfinished.close(config) or unfinished.copies(config):
        config.main["lock"] = "cleanup"


def _check_unchanged(config: GuestConfig, disk: str, volume: str) -> None:
    if _volume_of(config, disk) != volume:
        raise Changed(f"{disk} was changed concurrently and was not moved.")


def _is_disk(key: str) -> bool:
    return series_name(key) in ("ide", "sata", "scsi", "virtio", "efidisk", "tpmstate", "unused", "mp")


def _volume_of(config: GuestConfig, disk: str) -> str:
    return volume_in(disk, config.main.get(disk, ""))


def _is_in_snapshots(config: GuestConfig, volume: str) -> bool:
    return any(volume == each for values in config.snapshots.values() for _, each in snapshots.volumes(config, values))


def _exchange(config: GuestConfig, disk: str, old: str, new: str, size: int = 0) -> None:
    """The copy becomes the disk, and the old volume an unused disk."""
    if _volume_of(config, disk) != old:
        raise Changed(f"{disk} was changed during the copy and was not moved.")
    options = parse_properties(config.main[disk], "file")
    options.pop("format", None)
    if size and not disk.startswith("unused"):
        options["size"] = size_text(size)
    config.main[disk] = render_properties(options | {"file": new}, "file")
    config.main[snapshots.free_unused(config.main)] = old
    unfinished.begin(config, DISK_LOCK)


def _exchange_back(config: GuestConfig, disk: str, old: str, new: str) -> None:
    config.main[disk] = render_properties(parse_properties(config.main[disk], "file") | {"file": old}, "file")
    _forget(config, old)
    unfinished.begin(config, DISK_LOCK, [new])


def _discard(config: GuestConfig, old: str) -> None:
    """Noted for deletion, so that recovery finishes the job if the daemon stops."""
    _forget(config, old)
    unfinished.begin(config, DISK_LOCK, [old])


def _forget(config: GuestConfig, unused: str) -> None:
    config.main = {key: value for key, value in config.main.items() if not key.startswith("unused") or value != unused}
