"""Records which blocks a running VM writes, in QEMU's dirty bitmaps, and exports them read-only over NBD."""

from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from pathlib import Path
from typing import Any

from cluster.errors import TaskFailed
from cluster.shielding import shielded

OWNER = "quire-migration"

Monitor = Callable[[int, str, dict[str, Any] | None], Awaitable[Any]]


class WriteTracker:
    """From `start` on, every write is in the recording bitmap or in one that `rotate` has returned."""

    def __init__(self, monitor: Monitor, guest_id: int) -> None:
        self._monitor, self._guest_id = monitor, guest_id
        self._nodes: list[str] = []
        self._socket = ""
        self._block_bytes = 0
        self._rotations = 0

    async def start(self, paths: Sequence[str], block_bytes: int) -> None:
        await self.stop()
        disks = [each["inserted"] for each in await self._command("query-block") if "inserted" in each]
        nodes = {each["file"]: each["node-name"] for each in disks}
        if missing := [path for path in paths if path not in nodes]:
            raise TaskFailed(f"The running VM does not use {missing[0]}. Reboot it, or migrate it offline.")
        self._nodes = [nodes[path] for path in paths]
        self._socket = str(await private_folder(self._monitor, self._guest_id) / f"{OWNER}.sock")
        self._block_bytes = block_bytes
        await self._on_bitmaps("add", self._recording, granularity=block_bytes)

    async def rotate(self) -> str:
        """Returns the bitmap of the writes since the last call.

        Its successor starts first, so no write is missed. A transaction would stall the guest's I/O."""
        finished = self._recording
        self._rotations += 1
        await self._on_bitmaps("add", self._recording, granularity=self._block_bytes)
        await self._on_bitmaps("disable", finished)
        return finished

    @contextlib.asynccontextmanager
    async def exported(self, bitmap: str) -> AsyncIterator[str]:
        """Yields a socket that serves each disk's current content under its index, with this bitmap."""
        await self._command("nbd-server-start", {"addr": {"type": "unix", "data": {"path": self._socket}}})
        try:
            for index, node in enumerate(self._nodes):
                export = {"type": "nbd", "id": f"{OWNER}-{index}", "node-name": node, "name": str(index)}
                await self._command("block-export-add", {**export, "bitmaps": [bitmap]})
            yield self._socket
        finally:
            await self._command("nbd-server-stop")

    async def discard(self, bitmap: str) -> None:
        await self._on_bitmaps("remove", bitmap)

    async def stop(self) -> None:
        """Also cleans up after a daemon that was killed."""
        bitmaps = [
            {"node": node["node-name"], "name": bitmap["name"]}
            for node in await self._command("query-named-block-nodes", {"flat": True})
            for bitmap in node.get("dirty-bitmaps", ())
            if bitmap.get("name", "").startswith(f"{OWNER}/")
        ]
        # Before the first rotation, a running server belongs to the replication sync.
        if any(each["name"] != f"{OWNER}/0" for each in bitmaps):
            with contextlib.suppress(TaskFailed):  # it is not running
                await self._command("nbd-server-stop")
        for bitmap in bitmaps:
            await self._command("block-dirty-bitmap-remove", bitmap)

    @property
    def _recording(self) -> str:
        return f"{OWNER}/{self._rotations}"

    async def _on_bitmaps(self, action: str, name: str, **options: int) -> None:
        for node in self._nodes:
            await self._command(f"block-dirty-bitmap-{action}", {"node": node, "name": name, **options})

    async def _command(self, name: str, arguments: dict[str, Any] | None = None) -> Any:
        return await shielded(self._monitor(self._guest_id, name, arguments))


async def private_folder(monitor: Monitor, guest_id: int) -> Path:
    """The directory of the monitor's socket, where QEMU may write however it is confined."""
    devices = await monitor(guest_id, "query-chardev", None)
    address = next(each["filename"] for each in devices if each["label"] == "charmonitor")
    return Path(address.partition("unix:")[2].partition(",server")[0]).parent
