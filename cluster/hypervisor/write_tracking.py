"""Records which blocks a running VM writes, in QEMU's dirty bitmaps, and exports them read-only over NBD."""

from __future__ import annotations

import contextlib
from collections.abc import Sequence
from typing import Any

from cluster.errors import TaskFailed
from cluster.hypervisor.block_exports import Monitor, exported, open_disks
from cluster.shielding import shielded

OWNER = "quire-migration"


class WriteTracker:
    """From `start` on, every write is in the recording bitmap or in one that `rotate` has returned."""

    def __init__(self, monitor: Monitor, guest_id: int) -> None:
        self._monitor, self._guest_id = monitor, guest_id
        self._nodes: list[str] = []
        self._block_bytes = 0
        self._rotations = 0

    async def start(self, paths: Sequence[str], block_bytes: int) -> None:
        await self.stop()
        disks = await open_disks(self._monitor, self._guest_id)
        nodes = {each["file"]: each["node-name"] for each in disks}
        if missing := [path for path in paths if path not in nodes]:
            raise TaskFailed(f"The running VM does not use {missing[0]}. Reboot it, or migrate it offline.")
        self._nodes = [nodes[path] for path in paths]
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

    def exported(self, bitmap: str) -> contextlib.AbstractAsyncContextManager[str]:
        return exported(self._monitor, self._guest_id, self._nodes, [bitmap])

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
