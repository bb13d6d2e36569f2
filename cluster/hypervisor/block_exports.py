"""Read-only NBD exports of a running VM's block nodes, without a libvirt job."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from pathlib import Path
from typing import Any

from cluster.deadline import time_limit
from cluster.errors import TaskFailed, Unavailable
from cluster.message import Message
from cluster.shielding import shielded
from cluster.storage.replicas.nbd import Export

FLUSH_TIMEOUT_S = 600.0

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
    await _stop_server(monitor, guest_id)
    nodes = [each["node-name"] for each in await open_disks(monitor, guest_id)]
    async with exported(monitor, guest_id, nodes, ()):
        pass


async def flush(monitor: Monitor, guest_id: int, node: str) -> None:
    """Writes a block node's caches to disk. The monitor's `qemu-io` would not report an I/O error.

    The caller holds the guest's lock."""
    await _stop_server(monitor, guest_id)
    async with exported(monitor, guest_id, [node], ()) as socket:
        try:
            async with time_limit(FLUSH_TIMEOUT_S):
                await asyncio.to_thread(_flush_export, socket)
        except TimeoutError:
            raise Unavailable(Message("The disk's storage does not respond.")) from None


def _flush_export(socket: str) -> None:
    with contextlib.closing(Export(socket=socket, name="0")) as export:
        export.flush()


async def _stop_server(monitor: Monitor, guest_id: int) -> None:
    with contextlib.suppress(TaskFailed):  # it is not running
        await monitor(guest_id, "nbd-server-stop", None)


async def open_disks(monitor: Monitor, guest_id: int) -> list[dict[str, Any]]:
    return [each["inserted"] for each in await monitor(guest_id, "query-block", None) if "inserted" in each]


async def private_folder(monitor: Monitor, guest_id: int) -> Path:
    """The directory of the monitor's socket, where QEMU may write however it is confined."""
    devices = await monitor(guest_id, "query-chardev", None)
    address = next(each["filename"] for each in devices if each["label"] == "charmonitor")
    return Path(address.partition("unix:")[2].partition(",server")[0]).parent
