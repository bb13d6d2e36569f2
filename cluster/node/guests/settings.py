"""Change a VM's settings, in its config and by hotplug."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from weakref import WeakValueDictionary

from cluster.errors import InvalidInput
from cluster.guests import changes, creation, schema, snapshots
from cluster.guests.changes import Plan
from cluster.guests.config import GuestConfig, Values
from cluster.guests.drives import Wish, grown, read_wish, volume_in
from cluster.guests.keys import is_drive, series_of
from cluster.guests.properties import parse_properties, render_properties, size_bytes, size_text
from cluster.hypervisor.base import Hypervisor, has_disks_open
from cluster.message import Message
from cluster.node.devices.assignment import HostDevices
from cluster.node.guest_networks.vlans import SIMULATED_VLANS, VlanBridges
from cluster.node.guests import removal
from cluster.node.guests.cloud_init import kept
from cluster.node.guests.disks import Disks, Undo
from cluster.node.guests.files import GuestFiles
from cluster.node.guests.hotplug import Hotplug
from cluster.node.guests.live_copies import grow_running
from cluster.node.guests.power import undo_all


@dataclass(frozen=True, slots=True)
class Wanted:
    """With `force`, the volumes of deleted disks are deleted instead of kept as unused disks."""

    given: Mapping[str, str]
    delete: tuple[str, ...] = ()
    revert: tuple[str, ...] = ()
    digest: str = ""
    force: bool = False


def changed_values(given: Mapping[str, str], stored: Mapping[str, str]) -> Values:
    """Clients send unchanged values back. Those were accepted once, and are not checked again."""
    return {key: value for key, value in given.items() if value != stored.get(key)}


class Settings:
    def __init__(
        self,
        files: GuestFiles,
        hypervisor: Hypervisor,
        disks: Disks,
        random: Callable[[int], bytes],
        devices: HostDevices,
        vlans: VlanBridges = SIMULATED_VLANS,
    ) -> None:
        self._files, self._hypervisor, self._disks, self._random = files, hypervisor, disks, random
        self._devices, self._hotplug = devices, Hotplug(files, hypervisor, disks, vlans, devices)
        self._changing: WeakValueDictionary[int, asyncio.Lock] = WeakValueDictionary()

    async def change(self, guest_id: int, wanted: Wanted, user: str, report: Callable[[str], None]) -> list[str]:
        """Returns the keys that are pending until the next start. Raises InvalidInput, Conflict, Changed."""
        found = self._files.here(guest_id)
        snapshots.check_unlocked(found.config)
        removal.check(self._disks.ownership, guest_id, found.config, wanted.given, wanted.delete)
        undo: list[Undo] = []
        try:
            values = await self._prepared(guest_id, found.config, wanted.given, undo)
            for warning in schema.warnings(found.kind, values):
                report(f"WARN: {warning}")
            # A disk is listed as unused while it is still being unplugged: no other change may delete it meanwhile.
            async with self._changing.setdefault(guest_id, asyncio.Lock()):
                return await self._apply(guest_id, values, wanted, user, report)
        except BaseException:
            await undo_all(undo, report)  # keeps the new disks that the config names by now
            raise

    async def _apply(
        self, guest_id: int, values: Values, wanted: Wanted, user: str, report: Callable[[str], None]
    ) -> list[str]:
        is_running = guest_id in await self._hypervisor.running()

        def edit(config: GuestConfig) -> tuple[Plan, GuestConfig]:
            snapshots.check_unlocked(config)
            removal.check(self._disks.ownership, guest_id, config, values, wanted.delete)
            before = config.copy()
            plan = changes.change(config, values, wanted.delete, wanted.revert, is_running)
            changes.keep_disks(before, config)
            return plan, before

        plan, before = await self._files.change(guest_id, edit, user, wanted.digest)
        refused = await self._hotplug.apply(guest_id, before, plan, report) if plan.live else []
        if refused:

            def postpone(config: GuestConfig) -> None:
                for key in refused:
                    changes.postpone(config, Plan(dict(plan.live)), key)

            await self._files.change(guest_id, postpone, user)
        gone = removal.unused_volumes(before, wanted.delete)
        if wanted.force:
            detached = [volume for key, volume in snapshots.volumes(before, before.main) if key in wanted.delete]
            drop = partial(removal.drop_unused, self._disks.ownership, guest_id, detached)
            await self._files.change(guest_id, drop, user)
            gone += detached
        await self._disks.free(guest_id, gone, report)
        return sorted([*plan.pending, *refused])

    async def resize(self, guest_id: int, disk: str, size: str, user: str, digest: str = "") -> None:
        """`size` is the new size, or an increment with `+`. Raises InvalidInput."""
        found = self._files.here(guest_id)
        snapshots.check_unlocked(found.config)
        volume = dict(snapshots.volumes(found.config, found.config.main)).get(disk)
        if volume is None:
            raise InvalidInput(
                Message("The disk does not exist."),
                fields={"disk": Message("{disk} is not a disk of this guest", disk=disk)},
            )
        wanted = grown(await self._disks.size(volume), size)  # the config may understate it, and QEMU would truncate
        if await has_disks_open(self._hypervisor, guest_id):
            wanted = await grow_running(self._hypervisor, self._disks, guest_id, disk, volume, wanted)
        else:
            await self._disks.act(volume, "resize", size=wanted)
            wanted = await self._disks.size(volume)  # a pool rounds it up

        def note(config: GuestConfig) -> None:
            value = parse_properties(config.main[disk], "file") | {"size": size_text(wanted)}
            config.main[disk] = render_properties(value, "file")

        await self._files.change(guest_id, note, user, digest)

    async def _prepared(self, guest_id: int, config: GuestConfig, given: Mapping[str, str], undo: list[Undo]) -> Values:
        """Create the new disks, and return the values to store."""
        stored = config.main
        changed = changed_values(given, stored)
        values = kept(creation.checked(config.kind, changed, cpu_models=self._files.cpu_models()))
        self._disks.ownership.check_attachable(guest_id, values)
        await self._devices.resolver.check_settings(values)
        wishes = [read_wish(key, value) for key, value in values.items() if is_drive(key)]
        self._disks.check_formats(wishes)
        for key, value in values.items():
            series = series_of(key)
            if series and series[0] == "net":
                known = creation.with_known_mac(value, stored.get(key, ""))
                values[key] = creation.with_mac(known, self._random, self._files.mac_prefix())
            elif key.startswith("unused"):
                await self._disks.size(volume_in(key, value))  # it must exist
        for wish in wishes:
            old = parse_properties(stored.get(wish.key, ""), "file")
            if wish.wish is Wish.THERE and wish.source == old.get("file"):
                values[wish.key] = wish.value(wish.source, size_bytes(old.get("size", "")) or 0)
            else:
                values[wish.key] = await self._disks.make(guest_id, wish, undo)
        return {key: value for key, value in given.items() if key not in changed} | values
