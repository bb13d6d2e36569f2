"""The file restore VMs of this node: one for each backup that is being read, and at most two."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass
from pathlib import Path

from cluster.errors import Busy
from cluster.message import Message
from cluster.node.backup.restore_vms.vm import RestoreVm

VMS_MAX = 2
IDLE_S = 300.0
RESERVED_S = 5.0  # a download keeps its VM between two chunks


@dataclass(slots=True)
class _Slot:
    vm: RestoreVm
    volume: str
    version: str
    users: int = 0
    used_s: float = 0.0

    def idle_s(self) -> float:
        return 0.0 if self.users else time.monotonic() - self.used_s


class RestoreVms:
    def __init__(self, scratch: Path) -> None:
        self._scratch = scratch
        self._slots: list[_Slot] = []
        self._changing = asyncio.Lock()

    @contextlib.asynccontextmanager
    async def use(self, volume: str, path: str, version: str) -> AsyncIterator[RestoreVm]:
        """Raises Busy if all VMs are reading other backups."""
        await self._stop(lambda each: each.vm.has_ended)
        async with self._changing:
            slot = next((each for each in self._slots if (each.volume, each.version) == (volume, version)), None)
            if slot is None:
                await self._make_room()
                self._slots.append(slot := _Slot(RestoreVm(path, version, self._scratch), volume, version))
            slot.users += 1
        try:
            yield slot.vm
        finally:
            slot.users, slot.used_s = slot.users - 1, time.monotonic()

    async def stop_outdated(self, volume: str, version: str | None) -> None:
        await self._stop(lambda each: each.volume == volume and each.version != version)

    async def stop_idle(self) -> None:
        await self._stop(lambda each: each.idle_s() > IDLE_S)

    async def stop_all(self) -> None:
        await self._stop(lambda _: True)

    async def _make_room(self) -> None:
        if len(self._slots) >= VMS_MAX:
            if (oldest := max(self._slots, key=_Slot.idle_s)).idle_s() <= RESERVED_S:
                raise Busy(Message("Other backups are being read. Try again in a moment."))
            await oldest.vm.stop()
            self._slots.remove(oldest)

    async def _stop(self, is_due: Callable[[_Slot], bool]) -> None:
        async with self._changing:
            for slot in [*filter(is_due, self._slots)]:
                await slot.vm.stop()
                self._slots.remove(slot)
