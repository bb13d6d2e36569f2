"""Looks for foreign snapshots, properties and child datasets before a volume is moved or deleted."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable

from cluster.errors import Conflict, QuireError
from cluster.guests.config import GuestConfig
from cluster.message import Message, joined
from cluster.node.guests.tasks import Task
from cluster.node.guests.volumes.disks import Disks


async def check_move(task: Task, disks: Disks, config: GuestConfig, volume: str, *, delete: bool) -> None:
    """Raises Conflict if the move would lose data."""
    foreign = await disks.foreign_data(volume, config)
    for blocker in foreign.blockers(volume):
        raise Conflict(str(blocker))
    if delete and foreign.snapshots:
        advice = Message("Move the disk without deleting the source, or delete these snapshots first.")
        raise Conflict(joined([foreign.snapshot_loss(volume), advice]))
    if foreign.properties:
        task.warn(foreign.property_loss(volume))


async def log_deletion(task: Task, disks: Disks, config: GuestConfig, volumes: Iterable[str]) -> None:
    for volume in sorted(volumes):
        with contextlib.suppress(QuireError):  # a guest can be deleted while its storage is unavailable
            foreign = await disks.foreign_data(volume, config)
            if foreign.snapshots:
                task.log(foreign.snapshot_loss(volume))
            if foreign.children:
                task.log(f"Child datasets are deleted with {volume}: {', '.join(foreign.children)}.")
