"""Runs login(1) on a pseudo-terminal for each shell, and records the sessions in the cluster log."""

from __future__ import annotations

import asyncio
import contextlib
import os
import termios

from cluster.access.names import ROOT
from cluster.control.line import Line
from cluster.deadline import within
from cluster.errors import Busy, Conflict, InvalidInput
from cluster.guests.terminal import TerminalMessages
from cluster.hypervisor.terminal import line_of
from cluster.message import Message
from cluster.node.access.rights import Rights
from cluster.node.events.cluster_log import ClusterLog
from cluster.node.lifecycle import NodeService
from cluster.node.options import Options

SESSIONS_MAX, EXIT_S = 32, 5.0
ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "TERM": "xterm-256color"}


class Session:
    """A terminal as a line. `device` is its master side."""

    def __init__(self, line: Line, device: int) -> None:
        self._line, self._device, self._messages = line, device, TerminalMessages()
        self.closed = asyncio.Event()

    async def read(self) -> bytes:
        if not (data := await self._line.read()):
            self.close()
        return data

    async def write(self, data: bytes) -> None:
        try:
            typed = self._messages.feed(data)
        except InvalidInput as error:
            raise ConnectionAbortedError(error.message) from None
        if self._messages.size and not self.closed.is_set():
            termios.tcsetwinsize(self._device, self._messages.size[::-1])
        await self._line.write(typed)

    def close(self) -> None:
        if not self.closed.is_set():
            self.closed.set()
            self._line.close()
            os.close(self._device)


class Shells(NodeService):
    def __init__(self, options: Options, rights: Rights, cluster_log: ClusterLog) -> None:
        self._options, self._rights, self._cluster_log = options, rights, cluster_log
        self._sessions: dict[Session, asyncio.Task[None]] = {}

    async def open(self, user: str) -> Line:
        """Everyone but root@pam gets a login prompt. Raises Forbidden, Conflict, Busy."""
        node = self._options.name
        self._rights.demand(user, f"/nodes/{node}", "Sys.Console")
        if self._options.engine != "corosync":
            raise Conflict(Message("{name} has no host of its own, so it has no shell.", name=node))
        if len(self._sessions) >= SESSIONS_MAX:
            raise Busy(Message("{name} has too many open shells. Close one first.", name=node))
        master, slave = os.openpty()
        termios.tcsetwinsize(slave, (24, 80))
        session = Session(await line_of(os.dup(master)), master)
        self._sessions[session] = asyncio.create_task(self._run(session, slave, user), name="a node shell")
        return session

    async def drain(self) -> None:
        for session in self._sessions:
            session.close()
        await asyncio.gather(*self._sessions.values(), return_exceptions=True)

    async def _run(self, session: Session, slave: int, user: str) -> None:
        """`slave` stays open: login closes and reopens the terminal, which would otherwise end the line."""
        kind, options = ("root shell", ("-f", "root")) if user == ROOT else ("login prompt", ())
        name = f"{kind} on {self._options.name} ({os.ttyname(slave).removeprefix('/dev/')})"
        self._cluster_log.write(f"opened a {name}", user=user, tag="shell")
        closing = asyncio.create_task(session.closed.wait())
        try:
            process = await asyncio.create_subprocess_exec(
                "setsid", "--ctty", "login", *options, stdin=slave, stdout=slave, stderr=slave, env=ENVIRONMENT
            )
            exiting = asyncio.create_task(process.wait())
            await asyncio.wait([closing, exiting], return_when=asyncio.FIRST_COMPLETED)
            try:
                await within(exiting, EXIT_S)
            except TimeoutError:
                with contextlib.suppress(ProcessLookupError):
                    process.kill()
        finally:
            closing.cancel()
            os.close(slave)
            del self._sessions[session]
            self._cluster_log.write(f"closed the {name}", user=user, tag="shell")
            asyncio.get_running_loop().call_later(EXIT_S, session.close)  # a background job may keep the terminal open
