"""The queue of each guest's operations on this node. Its length is bounded by the number of running tasks."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable, Collection
from dataclasses import dataclass, field


@dataclass(eq=False)
class _Turn:
    exclusive: frozenset[int]
    shared: frozenset[int]
    ended: asyncio.Event = field(default_factory=asyncio.Event)

    def conflicts(self, other: _Turn) -> frozenset[int]:
        return self.exclusive & (other.exclusive | other.shared) | self.shared & other.exclusive


class GuestQueues:
    def __init__(self) -> None:
        self._turns: list[_Turn] = []

    def is_held(self, guest_id: int) -> bool:
        return any(guest_id in each.exclusive for each in self._turns)

    @contextlib.asynccontextmanager
    async def turn(
        self, log: Callable[[str], None], exclusive: Collection[int], shared: Collection[int] = ()
    ) -> AsyncIterator[None]:
        """An operation enters the queues of all its guests at once, so two cannot wait for each other."""
        own, earlier = _Turn(frozenset(exclusive), frozenset(shared)), list(self._turns)
        self._turns.append(own)
        try:
            for other in earlier:
                if (guest_ids := own.conflicts(other)) and not other.ended.is_set():
                    log(f"Waiting for another disk operation on guest {min(guest_ids)}.")
                    await other.ended.wait()
            yield
        finally:
            self._turns.remove(own)
            own.ended.set()
