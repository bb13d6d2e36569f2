"""Snapshots of a running VM's disks. QEMU writes those of qcow2 images, and a pool makes its own."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

from cluster.guests.volume_ids import on_pool
from cluster.hypervisor.base import Hypervisor, snapshot_disks
from cluster.node.guests.volumes.disks import Disks
from cluster.node.guests.volumes.quiescing import NotePause, quiesced


async def snapshot_running(
    hypervisor: Hypervisor,
    disks: Disks,
    guest_id: int,
    volumes: Sequence[tuple[str, str]],
    name: str,
    values: Mapping[str, str],
    warn: Callable[[str], None],
    note_pause: NotePause,
) -> None:
    """All `volumes`, by config key, show the same instant. Unless QEMU has them all, that needs a pause."""
    in_pools = [volume for _, volume in volumes if on_pool(volume)]
    async with quiesced(hypervisor, guest_id, values, warn, note_pause if in_pools and len(volumes) > 1 else None):
        if keys := [key for key, volume in volumes if not on_pool(volume)]:
            await snapshot_disks(hypervisor, guest_id, keys, name)
        for volume in in_pools:
            await disks.act(volume, "snapshot", act="create", snapshot=name)
