"""Removing disks from a guest's config: the checks that VMs and containers share."""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Iterable, Mapping

from cluster.errors import NotFound
from cluster.guests import snapshots
from cluster.guests.changes import check_removable
from cluster.guests.config import GuestConfig
from cluster.guests.drives import owner_of, volume_in
from cluster.guests.keys import is_mount
from cluster.guests.ownership import has_generated_name
from cluster.guests.volume_ids import storage_of
from cluster.node.guests.volumes.disks import Disks
from cluster.node.guests.volumes.ownership import Ownership, settings_of


def unused_volumes(config: GuestConfig, deleted: Collection[str]) -> list[str]:
    """The volumes that deleting these keys is meant to delete."""
    return [volume_in(key, config.main[key]) for key in deleted if key.startswith("unused") and key in config.main]


def check(
    ownership: Ownership, guest_id: int, config: GuestConfig, given: Mapping[str, str], deleted: Collection[str]
) -> None:
    """Raises Conflict if the guest is protected, or if an unused disk of its own is still needed elsewhere."""
    disks = dict(snapshots.kept_volumes(config, config.main))
    for key in deleted:
        if key in disks or is_mount(key) or key.startswith("unused"):
            check_removable(config, key)
    attached = {volume_in(key, value) for key, value in given.items()}
    for volume in unused_volumes(config, deleted):
        if owner_of(volume) == guest_id and volume not in attached:
            ownership.check("delete", guest_id, volume, ignoring=settings_of(guest_id))


async def check_storages(disks: Disks, guest_id: int, volumes: Iterable[str]) -> None:
    """Raises Unavailable before the guest is locked, because a failed deletion would leave the lock."""
    for volume in (each for each in volumes if owner_of(each) == guest_id):
        with contextlib.suppress(NotFound):
            await disks.on_storage(storage_of(volume), "list", content="images", guest=guest_id)


def drop_unused(ownership: Ownership, guest_id: int, volumes: Collection[str], config: GuestConfig) -> None:
    """Remove the unused entries of these volumes, except for disks of the guest's own that cannot be deleted."""
    for key, value in list(config.main.items()):
        if key.startswith("unused") and value in volumes:
            is_needed = ownership.obstacle(guest_id, value, ignoring=settings_of(guest_id))
            if owner_of(value) != guest_id or not is_needed:
                del config.main[key]


def released(ownership: Ownership, guest_id: int, before: GuestConfig, config: GuestConfig) -> list[str]:
    """The volumes of other owners that a change has turned into unused disks, and that the guest need not keep."""
    attached = {volume for values in (before.main, before.pending) for _, volume in snapshots.volumes(before, values)}
    detached = attached.intersection(unused_volumes(config, config.main))
    return [each for each in detached if is_borrowed(ownership, guest_id, each)]


def release(ownership: Ownership, guest_id: int, before: GuestConfig, config: GuestConfig) -> None:
    drop_unused(ownership, guest_id, released(ownership, guest_id, before, config), config)


def is_borrowed(ownership: Ownership, guest_id: int, volume: str) -> bool:
    """The disks of a guest that a join has renumbered are named after another guest, and would pass to that one."""
    if (owner := owner_of(volume)) in (None, guest_id):
        return False
    if owner not in ownership.store.tree.guests or not has_generated_name(volume):
        return True
    return any(each.guest_id != guest_id for each in ownership.references(volume))
