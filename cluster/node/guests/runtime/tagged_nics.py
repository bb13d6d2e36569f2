"""Correct the tagged NICs of a VM that release 0.2.0 started, which are attached to the untagged bridge."""

from __future__ import annotations

from collections.abc import Iterable

from cluster.errors import QuireError
from cluster.guests import adoption
from cluster.guests.config import GuestConfig
from cluster.guests.source import Source, rbd_images
from cluster.guests.vlans import bridges_by_tap
from cluster.hypervisor.base import Hypervisor


async def move_to_vlans(hypervisor: Hypervisor, guest_id: int, config: GuestConfig) -> None:
    """Call while the VM is paused, after it was restored or has migrated here. Its VLAN bridges must exist."""
    if (bridges := bridges_by_tap(guest_id, config.main)) and not adoption.is_adopted(config):
        await hypervisor.move_nics(guest_id, bridges)


async def restore_paused(
    hypervisor: Hypervisor, guest_id: int, config: GuestConfig, path: str, sources: Iterable[Source] = ()
) -> None:
    """Restore a saved VM. If its NICs cannot be corrected, stop it so that it cannot be resumed."""
    await hypervisor.restore(guest_id, path, rbd_images(sources))
    try:
        await move_to_vlans(hypervisor, guest_id, config)
    except QuireError:
        await hypervisor.stop(guest_id)
        raise
