"""Snapshots of a running VM's disks. QEMU writes those of qcow2 images, and a pool makes its own."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence

from cluster.guests.volume_ids import on_pool
from cluster.hypervisor.base import Hypervisor, Run, snapshot_disks
from cluster.node.guests.disks import Disks


async def snapshot_running(
    hypervisor: Hypervisor,
    disks: Disks,
    guest_id: int,
    volumes: Sequence[tuple[str, str]],
    name: str,
    note_pause: Callable[[], Awaitable[None]],
) -> None:
    """All `volumes`, by config key, show the same instant. Unless QEMU has them all, that needs a pause.

    `note_pause` records it first. After a failure the VM may still be paused."""
    in_pools = [volume for _, volume in volumes if on_pool(volume)]
    pauses = bool(in_pools) and len(volumes) > 1 and (await hypervisor.running()).get(guest_id) is Run.RUNNING
    if pauses:
        await note_pause()
        await hypervisor.pause(guest_id)
    if keys := [key for key, volume in volumes if not on_pool(volume)]:
        await snapshot_disks(hypervisor, guest_id, keys, name)
    for volume in in_pools:
        await disks.act(volume, "snapshot", act="create", snapshot=name)
    if pauses:
        await hypervisor.resume(guest_id)
