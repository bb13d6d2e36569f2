"""Change a VM's settings, in its config and by hotplug."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from functools import partial

from cluster.errors import Changed, InvalidInput, wrong_field
from cluster.guests import changes, creation, schema, snapshots
from cluster.guests.changes import Plan
from cluster.guests.config import GuestConfig, Values
from cluster.guests.config_volumes import check_has_disk
from cluster.guests.drives import DriveWish, Wish, grown, read_wish
from cluster.guests.keys import is_drive, series_name
from cluster.guests.ownership import record_of
from cluster.guests.pending import force_deletions
from cluster.guests.properties import parse_properties, render_properties, size_bytes, size_text
from cluster.guests.volume_ids import storage_of
from cluster.hypervisor.base import Hypervisor, has_disks_open
from cluster.message import Message
from cluster.node.devices.assignment import HostDevices
from cluster.node.guest_networks.vlans import VlanBridges
from cluster.node.guests.admission import Proposal, disk_work, storages_of
from cluster.node.guests.config.files import Found, GuestFiles
from cluster.node.guests.lifecycle.base_images import BaseImages
from cluster.node.guests.operations import Operations, wait_briefly
from cluster.node.guests.runtime.cloud_init import kept
from cluster.node.guests.runtime.hotplug import Hotplug
from cluster.node.guests.runtime.pending_changes import PendingChanges
from cluster.node.guests.tasks import Task
from cluster.node.guests.volumes import removal
from cluster.node.guests.volumes.disks import Disks
from cluster.node.guests.volumes.live_copies import LiveCopies, grow_running


@dataclass(frozen=True, slots=True)
class Wanted:
    """With `force`, the volumes of deleted disks are deleted instead of kept as unused disks."""

    given: Mapping[str, str]
    delete: tuple[str, ...] = ()
    revert: tuple[str, ...] = ()
    digest: str = ""
    force: bool = False
    despite: str = ""  # a lock to ignore

    @property
    def forced(self) -> tuple[str, ...]:
        return self.delete if self.force else ()

    def proposal(self, user: str, found: Found, values: Values, wishes: Iterable[DriveWish]) -> Proposal:
        """`values` are the given ones, normalized."""
        new, requested = found.config.copy(), {*values, *self.delete, *self.revert}
        changes.change(new, values, self.delete, self.revert)
        return Proposal(user, found.guest_id, found.config, new, requested=requested, storages=storages_of(wishes))

    def check_lockable(self) -> None:
        """A change of volumes needs the lock for itself, and removes it at the end."""
        if "lock" in self.given or (self.despite and "lock" in self.delete):
            raise wrong_field("lock", Message("cannot be set together with a change of disks"))


def changed_values(given: Mapping[str, str], stored: Mapping[str, str]) -> Values:
    """Clients send unchanged values back. Those were accepted once, and are not checked again."""
    return {key: value for key, value in given.items() if value != stored.get(key)}


class Settings:
    def __init__(
        self,
        files: GuestFiles,
        operations: Operations,
        hypervisor: Hypervisor,
        disks: Disks,
        live_copies: LiveCopies,
        random: Callable[[int], bytes],
        devices: HostDevices,
        vlans: VlanBridges,
        pending: PendingChanges,
    ) -> None:
        self._files, self._hypervisor, self._disks, self._random = files, hypervisor, disks, random
        self._devices, self._hotplug = devices, Hotplug(files, hypervisor, disks, vlans, devices)
        self._operations, self._live_copies, self._pending = operations, live_copies, pending
        self._bases = BaseImages(files, operations, disks)

    def change_later(self, guest_id: int, wanted: Wanted, user: str) -> str:
        """Returns the UPID."""
        self._admitted(found := self._files.here(guest_id), wanted, user)
        if not self._operations.brief_lock(guest_id):  # a client may not wait for the task
            if wanted.digest not in ("", found.digest):
                raise Changed(Message("detected modified configuration - file changed by other user? Try again."))
            snapshots.check_unlocked(found.config, wanted.despite)

        async def work(task: Task) -> None:
            await wait_briefly(lambda: bool(self._operations.brief_lock(guest_id)))
            if pending := await self.change(task, guest_id, wanted):
                task.log(f"Pending until the next start: {', '.join(pending)}")

        return self._operations.tasks.start("qmconfig", str(guest_id), user, work)

    async def change(self, task: Task, guest_id: int, wanted: Wanted) -> list[str]:
        """Returns the keys that are pending until the next start. Raises InvalidInput, Conflict, Changed."""
        operations, planned_on = self._operations, self._files.here(guest_id)
        values, wishes = self._admitted(planned_on, wanted, task.user)
        sources = operations.sources(wishes, but=guest_id)
        is_import = any(each.wish is Wish.COPY for each in wishes)
        async with contextlib.AsyncExitStack() as held, contextlib.AsyncExitStack() as lock:
            # Other changes wait for a short one, and are refused during an import.
            await held.enter_async_context(
                operations.turn(task, guest_id, reads=sources) if is_import else operations.mutex(guest_id)
            )
            async with operations.mutex(guest_id):
                if (found := self._files.here(guest_id)).digest != planned_on.digest:
                    values, wishes = self._admitted(found, wanted, task.user)
                await self._check(task, found, values, wanted)
                planned = await self._disks.planned(guest_id, wishes)
                images, record = [*planned.values(), *await self._doomed(found, wanted)], record_of(wishes)
                if is_locked := bool(images or record):
                    wanted.check_lockable()
                    await lock.enter_async_context(
                        operations.locked(
                            task, guest_id, images=images, record=record, digest=wanted.digest, despite=[wanted.despite]
                        )
                    )
            self._disks.ownership.check_attachable(guest_id, changed_values(values, found.config.main))
            async with operations.reading(task, guest_id, sources):
                await self._live_copies.check_importable(wishes, {guest_id, *sources})
                for wish in wishes:
                    made = await self._disks.make(guest_id, wish, planned.get(wish.key, ""))
                    values[wish.key] = made if is_drive(wish.key) else wish.source
            pending = await self._apply(task, guest_id, values, wanted, is_locked=is_locked)
            await lock.aclose()
            await self._pending.apply_if_stopped(task, guest_id)  # such as after a shutdown from within the VM
            if found.config.main.get("template") == "1":  # as in Proxmox VE, setting the flag renames no disk
                await self._bases.convert_new(task, guest_id, {*planned, *found.config.pending}, wanted.despite)
            return pending

    def _admitted(self, found: Found, wanted: Wanted, user: str) -> tuple[Values, list[DriveWish]]:
        """The normalized values, and the volumes to create or attach."""
        stored, wishes = found.config.main, []
        changed = changed_values(wanted.given, stored)
        values = creation.checked(found.kind, changed, None, self._files.cpu_models(), self._files.tag_style())
        values = kept(values, changes.next_start(found.config).main)
        for key, value in values.items():
            if series_name(key) == "net":
                known = creation.with_known_mac(value, stored.get(key, ""))
                values[key] = creation.with_mac(known, self._random, self._files.mac_prefix())
            elif series_name(key) == "unused":
                wishes.append(DriveWish(key, Wish.THERE, storage_of(value), source=value))
            elif is_drive(key):
                wish, old = read_wish(key, value), parse_properties(stored.get(key, ""), "file")
                if wish.wish is Wish.THERE and wish.source == old.get("file"):
                    values[key] = wish.value(wish.source, size_bytes(old.get("size", "")) or 0)
                else:
                    wishes.append(wish)
        values |= {key: value for key, value in wanted.given.items() if key not in changed}
        if values.get("vmgenid") == "1":
            values["vmgenid"] = creation.new_uuid(self._random)
        self._operations.admission.admit(wanted.proposal(user, found, values, wishes))
        self._disks.check_formats(wishes)
        return values, wishes

    async def _check(self, task: Task, found: Found, values: Values, wanted: Wanted) -> None:
        snapshots.check_unlocked(found.config, wanted.despite)
        removal.check(self._disks.ownership, found.guest_id, found.config, values, wanted.delete)
        await self._devices.resolver.check_settings(changed_values(values, found.config.main))
        for warning in schema.warnings(found.kind, values):
            task.log(f"WARN: {warning}")

    async def _doomed(self, found: Found, wanted: Wanted) -> list[str]:
        """The volumes to delete. Raises Unavailable."""
        volumes = [*removal.unused_volumes(found.config, wanted.delete), *_forced(found.config, wanted).values()]
        await removal.check_storages(self._disks, found.guest_id, volumes)
        return volumes

    async def _apply(self, task: Task, guest_id: int, values: Values, wanted: Wanted, *, is_locked: bool) -> list[str]:
        user, is_running = task.user, guest_id in await self._hypervisor.running()

        def edit(config: GuestConfig) -> tuple[Plan, GuestConfig]:
            if not is_locked:
                snapshots.check_unlocked(config, wanted.despite)
            removal.check(self._disks.ownership, guest_id, config, values, wanted.delete)
            before = config.copy()
            plan = changes.change(config, values, wanted.delete, wanted.revert, is_running)
            changes.keep_disks(before, config)
            force_deletions(config.pending, wanted.forced)
            return plan, before

        plan, before = await self._files.change(guest_id, edit, user, "" if is_locked else wanted.digest)
        refused = await self._hotplug.apply(guest_id, before, plan, task.log) if plan.live else []
        if refused:

            def postpone(config: GuestConfig) -> None:
                for key in refused:
                    changes.postpone(config, Plan(dict(plan.live)), key)
                force_deletions(config.pending, wanted.forced)

            await self._files.change(guest_id, postpone, user)
        # Only now, because the unused entry protects a volume until QEMU has closed it.
        released = removal.released(self._disks.ownership, guest_id, before, self._files.here(guest_id).config)
        if forced := _forced(before, wanted):
            self._files.forced.note(guest_id, self._files.forced.volumes(guest_id) | forced)
        if detached := [*forced.values(), *released]:
            drop = partial(removal.drop_unused, self._disks.ownership, guest_id, detached)
            await self._files.change(guest_id, drop, user)
        return sorted([*plan.pending, *refused])

    def resize(self, guest_id: int, disk: str, size: str, user: str, digest: str = "", despite: str = "") -> str:
        """`size` is the new size, or an increment with `+`. Returns the UPID."""

        def admitted() -> str:
            found = self._files.here(guest_id)
            check_has_disk(found.config, disk)
            volume = dict(snapshots.volumes(found.config, found.config.main)).get(disk)
            if volume is None:
                raise InvalidInput(
                    Message("The disk does not exist."),
                    fields={"disk": Message("{disk} is not a disk of this guest", disk=disk)},
                )
            self._operations.admission.admit(disk_work(user, found, [storage_of(volume)], [volume]))
            return volume

        async def work(task: Task) -> None:
            async with (
                self._operations.mutex(guest_id),
                self._operations.locked(task, guest_id, digest=digest, despite=[despite]),
            ):
                await self._grow(task, guest_id, disk, admitted(), size)

        admitted()
        return self._operations.start("resize", guest_id, user, work)

    async def _grow(self, task: Task, guest_id: int, disk: str, volume: str, size: str) -> None:
        wanted = grown(await self._disks.size(volume), size)  # the config may understate it, and QEMU would truncate
        if await has_disks_open(self._hypervisor, guest_id):
            wanted = await grow_running(self._hypervisor, self._disks, guest_id, disk, volume, wanted)
        else:
            await self._disks.act(volume, "resize", size=wanted)
            wanted = await self._disks.size(volume)  # a pool rounds it up

        def note(config: GuestConfig) -> None:
            value = parse_properties(config.main[disk], "file") | {"size": size_text(wanted)}
            config.main[disk] = render_properties(value, "file")

        await self._files.change(guest_id, note, task.user)


def _forced(config: GuestConfig, wanted: Wanted) -> dict[str, str]:
    """The attached disks that are deleted instead of kept as unused disks, by key."""
    return {key: volume for key, volume in snapshots.volumes(config, config.main) if key in wanted.forced}
