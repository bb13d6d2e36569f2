"""Removing disks from a guest's config: the checks that VMs and containers share."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from cluster.guests import snapshots
from cluster.guests.changes import check_removable
from cluster.guests.config import GuestConfig
from cluster.guests.drives import owner_of, volume_in
from cluster.guests.keys import is_mount
from cluster.node.guests.ownership import Ownership, settings_of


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


def drop_unused(ownership: Ownership, guest_id: int, volumes: Collection[str], config: GuestConfig) -> None:
    """Remove the unused entries of these volumes, except for disks of the guest's own that cannot be deleted."""
    for key, value in list(config.main.items()):
        if key.startswith("unused") and value in volumes:
            is_needed = ownership.obstacle(guest_id, value, ignoring=settings_of(guest_id))
            if owner_of(value) != guest_id or not is_needed:
                del config.main[key]
