"""`backups.py` for simulated VMs, which have no disks open. Calls are only recorded."""

from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence

from cluster.hypervisor.backups import OWNER, Export

WIDTH, HEIGHT = 320, 200


class SimulatedBackups:
    def __init__(self, note: Callable[[int, str], Awaitable[object]]) -> None:
        self._note = note

    async def begin(
        self, guest_id: int, paths: Mapping[str, str], buffer: str, mark: str, bases: Sequence[str], owner: str = OWNER
    ) -> dict[str, Export]:
        await self._note(guest_id, "begin backup")
        return {}

    async def end(self, guest_id: int, owner: str = OWNER) -> None:
        await self._note(guest_id, "end backup")

    async def forget(self, guest_id: int, is_unwanted: Callable[[str], bool], owner: str = OWNER) -> None:
        return

    @contextlib.asynccontextmanager
    async def frozen(self, guest_id: int, warn: Callable[[str], None]) -> AsyncIterator[None]:
        await self._note(guest_id, "freeze")
        try:
            yield
        finally:
            await self.thaw(guest_id)

    async def thaw(self, guest_id: int) -> None:
        await self._note(guest_id, "thaw")

    async def pull(self, guest_id: int, path: str, limit_kib_s: int = 0) -> float:
        return 1.0

    async def screen(self, guest_id: int) -> bytes:
        """Grey bars, like lines of text."""
        lengths = (40 + row // 16 * 67 % 200 if row % 16 > 9 and row < 160 else 0 for row in range(HEIGHT))
        rows = ((bytes(24) + b"\xaa" * 3 * length).ljust(3 * WIDTH, b"\0") for length in lengths)
        return b"P6\n%d %d\n255\n" % (WIDTH, HEIGHT) + b"".join(rows)
