"""Change a container's settings. Resource limits and NIC connections apply at once, the rest at the next start."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable

from cluster.errors import InvalidInput, QuireError
from cluster.guests import changes, container, snapshots
from cluster.guests.config import GuestConfig
from cluster.guests.ownership import record_of
from cluster.guests.volume_ids import on_pool
from cluster.message import Message
from cluster.node.containers.power import ContainerPower
from cluster.node.containers.volumes import ContainerVolumes, images_of
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.lifecycle.settings import Wanted, changed_values
from cluster.node.guests.operations import Operations
from cluster.node.guests.tasks import Account
from cluster.node.guests.volumes import removal
from cluster.node.guests.volumes.disks import Disks


class ContainerSettings:
    def __init__(
        self, files: GuestFiles, operations: Operations, power: ContainerPower, volumes: ContainerVolumes, disks: Disks
    ) -> None:
        self._files, self._operations, self._power, self._volumes, self._disks = (
            files,
            operations,
            power,
            volumes,
            disks,
        )

    async def change(self, guest_id: int, wanted: Wanted, user: str, warn: Callable[[str], None]) -> list[str]:
        """Returns the keys that are pending until the next start."""
        async with self._operations.mutex(guest_id):
            plan = await self._store(guest_id, wanted, user)
            return sorted([*plan.pending, *await self._apply_live(guest_id, plan, user, warn)])

    async def _store(self, guest_id: int, wanted: Wanted, user: str) -> changes.Plan:
        found = self._files.here(guest_id)
        now = found.config.main
        changed = changed_values(wanted.given, now)
        values = container.checked(
            changed, os.urandom, now | found.config.pending, self._files.mac_prefix(), tag_style=self._files.tag_style()
        )
        wishes = [container.wish_of(key, values[key]) for key in container.mounted(values)]
        values |= {key: now[key] for key in wanted.given if key not in changed}  # these cancel a pending change
        self._operations.admission.admit(wanted.proposal(user, found, values, wishes))
        _check(found.config, values, wanted.delete)
        removal.check(self._disks.ownership, guest_id, found.config, values, wanted.delete)
        new, is_running = await self._disks.planned(guest_id, wishes), await self._power.is_up(guest_id)
        gone = removal.unused_volumes(found.config, wanted.delete)
        images = [*new.values(), *gone]
        record = record_of(each for each in wishes if each.source != images_of(now).get(each.key))
        is_locked = bool(images or record)

        def edit(config: GuestConfig) -> changes.Plan:
            if not is_locked:
                snapshots.check_unlocked(config)
            before = config.copy()
            plan = changes.change(config, values, wanted.delete, wanted.revert, is_running)
            changes.keep_disks(before, config)
            removal.release(self._disks.ownership, guest_id, before, config)
            return plan

        async with contextlib.AsyncExitStack() as afterwards:
            if is_locked:
                wanted.check_lockable()
                lock = self._volumes.locked(
                    Account("", user), guest_id, wanted.digest or found.digest, "disk", images, record=record
                )
                await afterwards.enter_async_context(lock)
            for wish in wishes:
                made = await self._volumes.make(guest_id, found.config, wish, new.get(wish.key, ""))
                values[wish.key] = container.as_stored(made, now.get(wish.key, ""))
            return await self._files.change(guest_id, edit, user, "" if is_locked else wanted.digest)

    async def _apply_live(self, guest_id: int, plan: changes.Plan, user: str, warn: Callable[[str], None]) -> list[str]:
        """Returns the keys that could not be applied, which are now pending."""
        limits = [key for key in plan.live if key in changes.LIMITS]
        refused: list[str] = []

        async def postpone(keys: list[str], error: QuireError) -> None:
            def edit(config: GuestConfig) -> None:
                for key in keys:
                    changes.postpone(config, changes.Plan(dict(plan.live)), key)

            warn(f"{', '.join(keys)} is pending until the next start: {error.message}")
            await self._files.change(guest_id, edit, user)
            refused.extend(keys)

        try:
            if limits:
                await self._power.host.limit(guest_id, self._files.settings(guest_id))
        except QuireError as error:
            await postpone(limits, error)
        for key in sorted(plan.live.keys() - limits):
            try:
                await self._power.update_nic(guest_id, key, warn)
            except QuireError as error:
                await postpone([key], error)
                with contextlib.suppress(QuireError):  # it may have been applied in part
                    await self._power.update_nic(guest_id, key, warn)
        return refused


def _check(config: GuestConfig, values: dict[str, str], delete: tuple[str, ...]) -> None:
    snapshots.check_unlocked(config)
    faults = {key: Message("cannot be changed") for key in delete if key in ("rootfs", "unprivileged")}
    if values.get("unprivileged", was := config.main.get("unprivileged", "0")) != was:
        faults["unprivileged"] = Message("cannot be changed")
    if container.mounted(config.main | values).get("rootfs") != container.mounted(config.main).get("rootfs"):
        faults["rootfs"] = Message("cannot be replaced: resize or move the volume instead")
    kept = {volume for each in config.snapshots.values() for volume in images_of(each).values()}
    for key, volume in images_of(values).items():
        if volume in kept and not on_pool(volume) and volume != images_of(config.main).get(key):
            faults[key] = Message("is the volume of a snapshot")
    if faults:
        raise InvalidInput("Parameter verification failed.", fields=faults)
