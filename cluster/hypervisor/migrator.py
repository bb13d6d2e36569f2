"""A hypervisor's part in a live migration. It reaches no other node: its connections are handed to the daemon."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass
from typing import Literal, Protocol

from cluster.control.line import Line

Channel = Literal["control", "memory", "disks"]
Carry = Callable[[Channel, Line], None]  # to what `connect` gives on the target; whoever carries a line closes it


@dataclass(frozen=True, slots=True)
class Progress:
    """In bytes, of memory and disks together; `rounds` is how often the memory was gone through."""

    done: int = 0
    left: int = 0
    rounds: int = 0


class Migrator(Protocol):
    """Calls raise as those of `Hypervisor` do."""

    async def reclaim(self, guest_id: int) -> None:
        """On the node that has the machine in the end, before it is resumed: its disks are open to it."""

    # --- on the source ----------------------------------------------------------------------------------------------

    async def dirty_rate(self, guest_id: int) -> int:
        """Bytes of its memory that the machine changes in a second, sampled now."""

    async def mark(self, guest_id: int) -> None:
        """Before `send`. The mark goes when the machine has left, and outlives any other end of it and of its host."""

    def listening(self, guest_id: int, carry: Carry) -> AbstractAsyncContextManager[None]:
        """Around `send`."""

    async def send(self, guest_id: int, paths: Mapping[str, str], mirrored: frozenset[str]) -> list[str]:
        """Returns when the machine waits on the target, paused. `paths` says where its files are there; those that are
        `mirrored` are filled on the way. The result is notes for the task log."""

    async def progress(self, guest_id: int) -> Progress | None:
        """None while nothing is being sent."""

    async def allow_pause(self, guest_id: int, pause_s: float) -> None:
        """For the last of its memory."""

    async def has_stayed(self, guest_id: int) -> bool:
        """Ends what is still being sent. True when the machine is here, or its mark."""

    async def unmark(self, guest_id: int) -> None:
        """Also where there is no mark."""

    # --- on the target ----------------------------------------------------------------------------------------------

    async def expect(self, guest_id: int) -> None: ...

    async def connect(self, guest_id: int, channel: Channel) -> Line: ...
