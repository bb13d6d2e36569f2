"""Read-only NBD exports of a running VM's block nodes, without a libvirt job."""

from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from pathlib import Path
from typing import Any

from cluster.errors import TaskFailed
from cluster.shielding import shielded

Monitor = Callable[[int, str, dict[str, Any] | None], Awaitable[Any]]


@contextlib.asynccontextmanager
async def exported(monitor: Monitor, guest_id: int, nodes: Sequence[str], bitmaps: Sequence[str]) -> AsyncIterator[str]:
    """Yields a socket that serves each node's current content under its index."""
    socket = str(await private_folder(monitor, guest_id) / "quire-export.sock")
    await shielded(monitor(guest_id, "nbd-server-start", {"addr": {"type": "unix", "data": {"path": socket}}}))
    try:
        for index, node in enumerate(nodes):
            export = {"type": "nbd", "id": f"quire-export-{index}", "node-name": node, "name": str(index)}
            await shielded(monitor(guest_id, "block-export-add", {**export, "bitmaps": [*bitmaps]}))
        yield socket
    finally:
        await shielded(monitor(guest_id, "nbd-server-stop", None))


async def activate_disks(monitor: Monitor, guest_id: int) -> None:
    """For a VM that stays paused after a migration. QEMU 7.2 leaves its disks inactive, and would crash in the next
    migration. It has no command to activate them, but does so for an export.

    The caller holds the migration's lock, so a running server was left by a daemon that was killed."""
    with contextlib.suppress(TaskFailed):  # it is not running
        await monitor(guest_id, "nbd-server-stop", None)
    nodes = [each["node-name"] for each in await open_disks(monitor, guest_id)]
    async with exported(monitor, guest_id, nodes, ()):
        pass


async def open_disks(monitor: Monitor, guest_id: int) -> list[dict[str, Any]]:
    return [each["inserted"] for each in await monitor(guest_id, "query-block", None) if "inserted" in each]


async def private_folder(monitor: Monitor, guest_id: int) -> Path:
    """The directory of the monitor's socket, where QEMU may write however it is confined."""
    devices = await monitor(guest_id, "query-chardev", None)
    address = next(each["filename"] for each in devices if each["label"] == "charmonitor")
    return Path(address.partition("unix:")[2].partition(",server")[0]).parent
