"""A simulated VM migrates by sending its XML over the streams that would carry a real one."""

from __future__ import annotations

import asyncio
import contextlib
import socket
from collections.abc import AsyncIterator, Mapping
from typing import Protocol

from cluster.control.line import Line, StreamLine
from cluster.errors import TaskFailed
from cluster.hypervisor.migration_target import Software
from cluster.hypervisor.migrator import Carry, Channel, Outgoing, Progress

END = b"\0"
CLEANUP_TURNS = 20  # of the event loop: as with libvirt, `send` returns after `released`


class Host(Protocol):
    async def running(self) -> Mapping[int, object]: ...

    async def start(self, guest_id: int, xml: str, *, paused: bool = False) -> None: ...

    async def pause(self, guest_id: int) -> None: ...

    def description(self, guest_id: int) -> str: ...

    def end(self, guest_id: int, reason: str) -> None: ...


class SimulatedMigrator:
    def __init__(self, hypervisor: Host) -> None:
        self._hypervisor = hypervisor
        self._carry: dict[int, Carry] = {}
        self._released: dict[int, asyncio.Event] = {}
        self.marked: set[int] = set()

    async def reclaim(self, guest_id: int) -> None:
        return

    async def software(self) -> Software:
        return Software(0, 0)

    async def dirty_rate(self, guest_id: int) -> int:
        return 1 << 20

    async def mark(self, guest_id: int) -> None:
        self.marked.add(guest_id)

    @contextlib.asynccontextmanager
    async def listening(self, guest_id: int, carry: Carry) -> AsyncIterator[None]:
        self._carry[guest_id], self._released[guest_id] = carry, asyncio.Event()
        try:
            yield
        finally:
            del self._carry[guest_id], self._released[guest_id]

    async def send(self, guest_id: int, outgoing: Outgoing) -> tuple[str, ...]:
        xml = self._hypervisor.description(guest_id)
        ours, far = socket.socketpair()
        self._carry[guest_id]("memory", far)
        with contextlib.closing(StreamLine(*await asyncio.open_unix_connection(sock=ours))) as near:
            await near.write(xml.encode() + END)
            if await near.read() != END:
                raise TaskFailed("Lost connection to destination host")
        await self._hypervisor.pause(guest_id)
        self._hypervisor.end(guest_id, "migrated")
        self.marked.remove(guest_id)
        self._released[guest_id].set()
        for _ in range(CLEANUP_TURNS):
            await asyncio.sleep(0)
        return ()

    async def released(self, guest_id: int) -> None:
        await self._released[guest_id].wait()

    async def progress(self, guest_id: int) -> Progress | None:
        return None

    async def allow_pause(self, guest_id: int, pause_s: float) -> None:
        return

    async def has_stayed(self, guest_id: int) -> bool:
        return guest_id in self.marked or guest_id in await self._hypervisor.running()

    async def unmark(self, guest_id: int) -> None:
        self.marked.discard(guest_id)

    async def expect(self, guest_id: int) -> None:
        return

    async def connect(self, guest_id: int, channel: Channel) -> Line:
        return _Incoming(self._hypervisor, guest_id)

    async def open(self, guest_id: int, channel: Channel) -> socket.socket:
        raise TaskFailed("A simulated VM migrates only through the tunnel.")


class _Incoming:
    def __init__(self, hypervisor: Host, guest_id: int) -> None:
        self._hypervisor, self._guest_id = hypervisor, guest_id
        self._received, self._answers = b"", asyncio.Queue[bytes](1)

    async def read(self) -> bytes:
        return await self._answers.get()

    async def write(self, data: bytes) -> None:
        self._received += data
        if self._received.endswith(END):
            await self._hypervisor.start(self._guest_id, self._received.removesuffix(END).decode(), paused=True)
            self._answers.put_nowait(END)

    def close(self) -> None:
        return
