"""Finds out, before a live migration starts, whether the two QEMU processes can connect directly.

Both nodes install their certificates. The target listens on the very ports that its QEMU will use, until the source
has reached them.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import os
import secrets
import socket
from dataclasses import dataclass

import msgspec

from cluster.deadline import time_limit
from cluster.errors import Conflict, InvalidInput, QuireError, Unavailable
from cluster.guests.routes import Route
from cluster.hypervisor.migration_bandwidth import initial_mib_s
from cluster.hypervisor.migration_target import Software
from cluster.hypervisor.migrator import Direct, Migrator
from cluster.node.migration import qemu_certificates
from cluster.node.migration.calls import call
from cluster.node.migration.certificates import MigrationCertificates, qemu_name
from cluster.node.migration.messages import Listen, Listening
from cluster.node.peer_lines import OpenLine

PORTS = range(49152, 49216)  # libvirt's default range
PROBE_S, LISTEN_S = 1.5, 10.0  # the probe outlasts one lost SYN
TOKEN_BYTES = 16


@dataclass(frozen=True, slots=True)
class DataPath:
    """Without `direct`, `reason` says why the tunnel is used. Release 0.2.0 does not report its `target` software."""

    direct: Direct | None = None
    reason: str = ""
    target: Software | None = None


class DirectMigration:
    def __init__(self, node: str, migrator: Migrator, certificates: MigrationCertificates, open_line: OpenLine) -> None:
        self._node, self._migrator, self._certificates, self._open_line = node, migrator, certificates, open_line
        self._installing = asyncio.Lock()
        self._ports = itertools.cycle(PORTS)  # in turn, because a port is free between the probe and QEMU's start
        self._listeners: set[asyncio.Task[None]] = set()

    async def negotiate(self, target: str, route: Route | None, disks: int, limit: int) -> DataPath:
        """On the source. `limit` is in bytes per second."""
        older = DataPath(reason=f"{target} runs an older release")
        if route is None:
            return older
        authority, reason = await self._certificates.authority(), ""
        if limit and not initial_mib_s(limit, disks):
            reason = f"libvirt cannot enforce a bandwidth limit below {disks + 1} MiB/s for this VM"
        reason = reason or await self._install(authority)
        request = Listen(authority, route.target, 0 if reason else 2 if disks else 1)
        try:
            answer = msgspec.convert(await call(self._open_line, target, request), Listening)
        except InvalidInput:
            return older
        reason = reason or answer.problem
        for problem in await asyncio.gather(*(_probe(route, port, answer.token) for port in answer.ports)):
            reason = reason or problem
        if reason:
            return DataPath(None, reason, answer.software)
        return DataPath(Direct(route.target, answer.ports, qemu_name(target), limit), "", answer.software)

    async def listen(self, request: Listen) -> Listening:
        """On the target."""
        software, token = await self._migrator.software(), secrets.token_hex(TOKEN_BYTES)
        if problem := request.ports and await self._install(request.authority):
            return Listening(software, problem)
        ports = []
        for _ in range(min(request.ports, 2)):
            try:
                listener = self._bind(request.address)
            except QuireError as error:
                return Listening(software, error.message)
            ports.append(listener.getsockname()[1])
            self._listeners.add(task := asyncio.create_task(_await_probe(listener, token)))
            task.add_done_callback(self._listeners.discard)
        return Listening(software, "", tuple(ports), token)

    async def _install(self, authority: str) -> str:
        """Returns what prevents it, or ""."""
        try:
            credentials = await self._certificates.credentials(authority, for_qemu=True)
            async with self._installing:
                await asyncio.to_thread(qemu_certificates.install, credentials, await self._migrator.qemu_group())
        except (Conflict, Unavailable) as error:
            return f"on {self._node}, {error.message.rstrip('.')}"
        return ""

    def _bind(self, address: str) -> socket.socket:
        family, reason = socket.AF_INET6 if ":" in address else socket.AF_INET, ""
        for port in itertools.islice(self._ports, len(PORTS)):
            try:
                return socket.create_server((address, port), family=family)
            except OSError as error:
                reason = _describe(error)
        raise Unavailable(f"{self._node} cannot listen on {address}, ports {PORTS[0]} to {PORTS[-1]} ({reason})")


async def _await_probe(listener: socket.socket, token: str) -> None:
    """Frees the port before it answers, so that QEMU can listen there at once."""
    loop = asyncio.get_running_loop()
    with listener, contextlib.suppress(OSError):  # includes the timeout
        listener.setblocking(False)
        async with time_limit(LISTEN_S):
            with (await loop.sock_accept(listener))[0] as connection:
                listener.close()
                await loop.sock_sendall(connection, token.encode())


async def _probe(route: Route, port: int, token: str) -> str:
    """Returns what prevents the connection, or "". Like QEMU, it lets the kernel choose the source address."""
    try:
        async with time_limit(PROBE_S):
            reader, writer = await asyncio.open_connection(route.target, port)
            with contextlib.closing(writer):
                if await reader.readexactly(len(token)) == token.encode():
                    return ""
        cause = "another host answered"
    except TimeoutError:
        cause = "no response"
    except asyncio.IncompleteReadError:
        cause = "connection closed"
    except OSError as error:
        cause = _describe(error)
    allow = f"Allow TCP ports {PORTS[0]} to {PORTS[-1]} between the nodes"
    return f"port {port} on {route.target} is not reachable ({cause}). {allow}"


def _describe(error: OSError) -> str:
    return os.strerror(error.errno).lower() if error.errno and error.errno > 0 else str(error)
