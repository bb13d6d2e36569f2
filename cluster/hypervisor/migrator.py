"""A hypervisor's part in a live migration. The daemon carries all its connections."""

from __future__ import annotations

import socket
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field
from typing import Literal, Protocol

from cluster.control.line import Line
from cluster.guests.source import RbdImage, Source
from cluster.hypervisor.migration_target import Software

Channel = Literal["control", "memory", "disks"]
Carry = Callable[[Channel, socket.socket], None]  # takes over a connection, and joins it to the target's


@dataclass(frozen=True, slots=True)
class Progress:
    """In bytes, of memory and disks together; `rounds` is how often the memory was gone through."""

    done: int = 0
    left: int = 0
    rounds: int = 0


@dataclass(frozen=True, slots=True)
class Outgoing:
    """`paths` maps the VM's files to those on the target. `mirrored` files are copied, and `shared` ones are the same
    on both nodes. `target` is None for a node of release 0.2.0. `converted` has, by path, the disks whose format or
    type may differ on the target. The caller itself copies the `replicated` files."""

    paths: Mapping[str, str]
    mirrored: frozenset[str] = frozenset()
    shared: frozenset[str] = frozenset()
    target: Software | None = None
    converted: Mapping[str, Source] = field(default_factory=dict)
    replicated: frozenset[str] = frozenset()
    images: Sequence[RbdImage] = ()  # with their current monitors


class Migrator(Protocol):
    """Calls raise as those of `Hypervisor` do."""

    async def reclaim(self, guest_id: int) -> None:
        """On the node that has the machine in the end, before it is resumed: its disks are open to it."""

    async def software(self) -> Software: ...

    # --- on the source ----------------------------------------------------------------------------------------------

    async def dirty_rate(self, guest_id: int) -> int:
        """Bytes of its memory that the machine changes in a second, sampled now."""

    async def mark(self, guest_id: int) -> None:
        """Before `send`. The mark goes when the machine has left, and outlives any other end of it and of its host."""

    def listening(self, guest_id: int, carry: Carry) -> AbstractAsyncContextManager[None]:
        """Around `send` and `released`."""

    async def send(self, guest_id: int, outgoing: Outgoing) -> tuple[str, ...]:
        """Returns when the VM waits on the target, paused, and is gone from this node. The result has notes for the
        task log."""

    async def released(self, guest_id: int) -> None:
        """Call during the final pause. Returns, ahead of `send`, once the target has the VM's last state and the VM
        can never run here again. May never return."""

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

    async def connect(self, guest_id: int, channel: Channel) -> Line:
        """Closing the control connection kills an incoming VM whose migration has not been completed."""

    async def open(self, guest_id: int, channel: Channel) -> socket.socket:
        """As `connect`, for a data channel that another process carries."""
