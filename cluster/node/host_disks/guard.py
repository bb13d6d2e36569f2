"""The lock and the last checks for everything that writes to a whole disk: storages, wiping and Ceph."""

from __future__ import annotations

import asyncio
import functools

from cluster.host_disks import inventory, usage
from cluster.host_disks.inventory import Device, Facts

PROBE = ("wipefs", "--no-act", "--noheadings", "--output", "TYPE")


def disk_lock() -> asyncio.Lock:
    """Hold it from the check of a disk until the disk is written."""
    return _lock_of(asyncio.get_running_loop())


@functools.lru_cache(maxsize=1)
def _lock_of(_loop: asyncio.AbstractEventLoop) -> asyncio.Lock:
    return asyncio.Lock()


async def obstacle(disk: Device, facts: Facts) -> str:
    try:
        return await asyncio.to_thread(usage.obstacle, disk, facts)
    except OSError as error:
        return f"{disk.path}: {error.strerror}."


def content(disk: Device, facts: Facts, probed: str) -> str:
    """Empty for an empty disk. `probed` is the output of `PROBE`, because udev's record may be outdated."""
    return inventory.use_of(disk, facts) or min(set(probed.split()) - {"gpt", "PMBR", "dos"}, default="")
