"""Guest consoles: from QEMU's sockets for a local guest, otherwise through the guest's node.

An API client requests a console and connects within seconds. Until then the open stream waits under a number that the
API calls a port. Nothing listens on that port.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

from cluster.control.line import Line
from cluster.deadline import time_limit
from cluster.errors import Busy, Conflict, NotFound, NotRunning, TaskFailed
from cluster.guests.console import screen_of, serial_of
from cluster.guests.keys import Kind
from cluster.hypervisor.base import Hypervisor
from cluster.hypervisor.containers.base import ContainerHost
from cluster.message import Message
from cluster.node.guests.files import GuestFiles
from cluster.node.guests.shared_line import SharedLine
from cluster.node.guests.terminal_line import TerminalLine
from cluster.node.peer_lines import ConsoleWanted, OpenLine
from cluster.node.tasks.task_runner import TaskRunner

PORTS = range(5900, 6000)
WAIT_S = 10.0  # for the client


@dataclass(slots=True)
class _Offer:
    guest_id: int
    user: str
    line: Line
    text: bool
    taken: asyncio.Event = field(default_factory=asyncio.Event)


class Consoles:
    """`folder` has a directory with the sockets of each running guest."""

    def __init__(
        self,
        files: GuestFiles,
        tasks: TaskRunner,
        hypervisor: Hypervisor,
        containers: ContainerHost,
        folder: Path,
        open_line: OpenLine,
    ) -> None:
        self._files, self._tasks, self._hypervisor, self._folder = files, tasks, hypervisor, folder
        self._containers, self._open_line = containers, open_line
        self._offers: dict[int, _Offer] = {}
        self._port = PORTS[-1]
        self._shared: dict[Path, SharedLine] = {}
        self._opening = asyncio.Lock()

    async def offer(self, guest_id: int, user: str, *, text: bool, device: str = "") -> tuple[int, str]:
        """Returns the port, and the UPID of the task that waits for the client."""
        if len(self._offers) == len(PORTS):
            raise Busy("Too many console tickets are pending. Try again in a few seconds.")
        line = await self.open(guest_id, user, text=text, device=device)
        offer, port = _Offer(guest_id, user, line, text), self._next_port()
        self._offers[port] = offer

        async def wait(_task: object) -> None:
            try:
                async with time_limit(WAIT_S):
                    await offer.taken.wait()
            except TimeoutError:
                raise TaskFailed(f"no client connected to the console within {WAIT_S:g} s") from None
            finally:
                self._withdraw(port, offer)

        try:
            return port, self._tasks.start("vncproxy", str(guest_id), user, wait)
        except BaseException:
            self._withdraw(port, offer)
            raise

    def take(self, port: int, guest_id: int, user: str, ticket: str) -> Line:
        """An offer can be taken once. `ticket` is already verified; a terminal client sends it again."""
        offer = self._offers.get(port)
        if offer is None or (offer.guest_id, offer.user) != (guest_id, user) or offer.taken.is_set():
            raise NotFound(f"No console is waiting on port {port}. Request a new ticket.")
        offer.taken.set()
        return TerminalLine(offer.line, user, ticket) if offer.text else offer.line

    async def open(self, guest_id: int, user: str, *, text: bool, device: str = "") -> Line:
        """For a guest on any node. Raises NotFound, Conflict (no such device), NotRunning, PeerError."""
        node = self._files.find(guest_id).node
        if node != self._files.node:
            return await self._open_line(node, ConsoleWanted(guest_id, user, text, device))
        return await self.open_here(guest_id, text=text, device=device)

    async def open_here(self, guest_id: int, *, text: bool, device: str = "") -> Line:
        found = self._files.here(guest_id)
        if found.kind is not Kind.MACHINE:
            if not text:
                raise Conflict("A container has no display. Open its text console.")
            if guest_id not in await self._containers.running():
                raise NotRunning(Message("CT {guest_id} not running", guest_id=guest_id))
            mode = found.config.main.get("cmode", "console")
            opening = partial(self._containers.console, guest_id, mode)
            return await (opening() if mode == "shell" else self._share(self._folder / str(guest_id) / mode, opening))
        device = serial_of(found.config.main, device) if text else screen_of(found.config.main)
        if guest_id not in await self._hypervisor.running():
            raise NotRunning(Message("VM {guest_id} not running", guest_id=guest_id))
        socket = self._folder / str(guest_id) / device
        if not text:
            return await self._hypervisor.console(guest_id, socket)
        return await self._share(socket, partial(self._hypervisor.console, guest_id, socket))

    async def _share(self, socket: Path, opening: Callable[[], Awaitable[Line]]) -> Line:
        async with self._opening:
            if socket not in self._shared:
                self._shared[socket] = SharedLine(await opening(), lambda: self._forget(socket))
            return self._shared[socket].open()

    async def close(self) -> None:
        for shared in tuple(self._shared.values()):
            shared.close()

    def _next_port(self) -> int:
        while True:
            self._port = PORTS[(self._port + 1 - PORTS.start) % len(PORTS)]
            if self._port not in self._offers:
                return self._port

    def _forget(self, socket: Path) -> None:
        self._shared.pop(socket, None)

    def _withdraw(self, port: int, offer: _Offer) -> None:
        if self._offers.get(port) is offer:
            del self._offers[port]
        if not offer.taken.is_set():
            offer.line.close()
