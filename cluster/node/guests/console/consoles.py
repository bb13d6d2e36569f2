"""Guest consoles: from QEMU's sockets for a local guest, otherwise through the guest's node."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial
from pathlib import Path

from cluster.control.line import Line
from cluster.errors import Busy, Conflict, NotRunning
from cluster.guests.console import screen_of, serial_of
from cluster.guests.keys import Kind
from cluster.hypervisor.base import Hypervisor
from cluster.hypervisor.containers.base import ContainerHost
from cluster.message import Message
from cluster.node.console_offers import Offer, Offers
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.console.shared_line import Pacing, SharedLine
from cluster.node.guests.console.terminal_line import TerminalLine
from cluster.node.guests.console.vnc_port import VncPort
from cluster.node.peer_lines import ConsoleWanted, OpenLine
from cluster.node.tasks.task_runner import TaskRunner

# LXC kills a container if the client of its console disconnects while input is in transit: the monitor frees the
# terminal, then fails to read from it and leaves its main loop. A backlog of input deadlocks it with the echo.
LXC_PACING = Pacing(bytes_per_s=8192, linger_s=1.0)
VNC_PORTS_MAX = 256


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
        self._files, self._hypervisor, self._folder = files, hypervisor, folder
        self._containers, self._open_line = containers, open_line
        self._offers = Offers(tasks, "vncproxy")
        self._shared: dict[Path, SharedLine] = {}
        self._serving: set[asyncio.Task[None]] = set()
        self._opening = asyncio.Lock()

    async def offer(self, guest_id: int, user: str, *, text: bool, device: str = "") -> tuple[int, str]:
        """Returns the port, and the UPID of the task that waits for the client."""
        line = await self.open(guest_id, user, text=text, device=device)
        return self._offers.add(Offer(str(guest_id), user, line, text))

    async def offer_on_port(self, guest_id: int, user: str, vnc: VncPort) -> tuple[int, str]:
        """Like `offer` for the display, which a VNC client can then also take."""
        if len(self._serving) >= VNC_PORTS_MAX:
            raise Busy("Too many VNC clients are connected. Close one, or use websocket=1.")
        offer = Offer(str(guest_id), user, await self.open(guest_id, user, text=False), text=False)
        try:
            port, upid = self._offers.add(offer, vnc.bind)
        except BaseException:
            vnc.close()
            raise
        serving = asyncio.create_task(vnc.serve(lambda: self.take(port, guest_id, user, ""), offer.taken))
        self._serving.add(serving)
        serving.add_done_callback(self._serving.discard)
        return port, upid

    def take(self, port: int, guest_id: int, user: str, ticket: str) -> Line:
        """An offer can be taken once. `ticket` is already verified; a terminal client sends it again."""
        offer = self._offers.take(port, str(guest_id), user)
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
            if mode == "shell":
                return await opening()
            return await self._share(self._folder / str(guest_id) / mode, opening, LXC_PACING)
        device = serial_of(found.config.main, device) if text else screen_of(found.config.main)
        if guest_id not in await self._hypervisor.running():
            raise NotRunning(Message("VM {guest_id} not running", guest_id=guest_id))
        socket = self._folder / str(guest_id) / device
        if not text:
            return await self._hypervisor.console(guest_id, socket)
        return await self._share(socket, partial(self._hypervisor.console, guest_id, socket), Pacing())

    async def _share(self, socket: Path, opening: Callable[[], Awaitable[Line]], pacing: Pacing) -> Line:
        async with self._opening:
            if socket not in self._shared:
                self._shared[socket] = SharedLine(await opening(), lambda: self._forget(socket), pacing)
            return self._shared[socket].open()

    async def close(self) -> None:
        for serving in self._serving:
            serving.cancel()
        await asyncio.gather(*self._serving, return_exceptions=True)
        await asyncio.gather(*(shared.shut_down() for shared in self._shared.values()))

    def _forget(self, socket: Path) -> None:
        self._shared.pop(socket, None)
