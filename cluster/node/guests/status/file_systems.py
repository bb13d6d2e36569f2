"""Polls the QEMU guest agent of this node's running VMs for their fullest file system."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Callable, Mapping
from typing import Any

from cluster.errors import QuireError
from cluster.formats.bounds import SIZE_MAX
from cluster.guests.properties import is_true, parse_properties
from cluster.hypervisor.base import Hypervisor
from cluster.model import FileSystem
from cluster.node.guests.config.files import GuestFiles

ROUND_S, POLL_S, STALE_S = 10.0, 60.0, 600.0
MOUNTPOINT_MAX, FILE_SYSTEMS_MAX = 64, 1024
ALWAYS_FULL = ("cd9660", "cdfs", "cramfs", "erofs", "iso9660", "squashfs", "udf")


class FileSystemWatch:
    """One VM at a time: an agent may hang. A result outlasts a few failed polls, so that its alert does not flap."""

    def __init__(
        self,
        files: GuestFiles,
        hypervisor: Hypervisor,
        running: Callable[[], frozenset[int]],
        publish: Callable[[Mapping[int, FileSystem]], None],
    ) -> None:
        self._files, self._hypervisor, self._running, self._publish = files, hypervisor, running, publish
        self._due_s: dict[int, float] = {}
        self._found: dict[int, tuple[float, FileSystem | None]] = {}

    async def watch(self) -> None:
        while True:
            await asyncio.sleep(ROUND_S)
            await self.poll(time.monotonic())

    async def poll(self, now_s: float) -> None:
        self._due_s = {guest_id: self._due_s.get(guest_id, now_s) for guest_id in sorted(self._running())}
        for guest_id, due_s in self._due_s.items():
            if due_s <= now_s:
                self._due_s[guest_id] = now_s + POLL_S
                with contextlib.suppress(QuireError):
                    self._found[guest_id] = (now_s, await self._read(guest_id))
        self._found = {
            key: each for key, each in self._found.items() if key in self._due_s and now_s - each[0] < STALE_S
        }
        self._publish({guest_id: found for guest_id, (_, found) in self._found.items() if found})

    async def _read(self, guest_id: int) -> FileSystem | None:
        values = self._files.settings(guest_id)
        if not is_true(parse_properties(values.get("agent", "0"), "enabled").get("enabled")):
            return None
        if values.get("lock"):  # a backup, snapshot or migration may be using the agent
            return self._found.get(guest_id, (0, None))[1]
        return fullest(await self._hypervisor.ask_agent(guest_id, "guest-get-fsinfo"))


def fullest(reported: Any) -> FileSystem | None:
    """A guest agent can return anything."""
    found = []
    for each in reported[:FILE_SYSTEMS_MAX] if isinstance(reported, list) else ():
        match each:
            case {"mountpoint": str(path), "type": str(kind), "used-bytes": int(used), "total-bytes": int(total)}:
                # Windows lists its small, full recovery partitions under this name.
                is_writable = kind.lower() not in ALWAYS_FULL and path != "System Reserved"
                if is_writable and 0 <= used <= total and 0 < total <= SIZE_MAX:
                    name = "".join(filter(str.isprintable, path[:MOUNTPOINT_MAX]))
                    found.append(FileSystem(name, int(used), int(total)))  # a bool would not decode on other nodes
    return max(found, key=lambda each: each.fraction, default=None)
