"""What this node's migrations and replication runs share, and the target's side of their streams.

The source offers each stream under a ticket (`outbound.py`). The target tries its relay first, and then the tunnel.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import socket
from collections.abc import Callable, Coroutine
from typing import Any, TypeVar

import msgspec

from cluster.control.line import Line
from cluster.control.relay import Job
from cluster.errors import InvalidInput, PeerError
from cluster.formats.transport import Transport
from cluster.guests.routes import Addresses, Routing, routing
from cluster.node.migration import relays, tunnel_ports
from cluster.node.migration.addresses import Endpoint
from cluster.node.migration.calls import call
from cluster.node.migration.certificates import MigrationCertificates
from cluster.node.migration.messages import ListAddresses, Pickup, Pull
from cluster.node.peer_lines import OpenLine

T = TypeVar("T")

log = logging.getLogger(__name__)


class Transfers:
    """`offers` has the streams that wait on this node, by ticket."""

    def __init__(self, node: str, endpoint: Endpoint, certificates: MigrationCertificates, open_line: OpenLine) -> None:
        self.node, self.endpoint, self.certificates, self.open_line = node, endpoint, certificates, open_line
        self.offers: dict[str, Line] = {}
        self.ports = tunnel_ports.TunnelPorts(endpoint.port, self.offers)

    async def routing(self, transport: Transport, target: str) -> Routing:
        """Raises PeerError."""
        try:
            there = msgspec.convert(await call(self.open_line, target, ListAddresses()), Addresses)
        except InvalidInput:  # release 0.2.0
            there = None
        return routing(transport, (self.node, await self.endpoint.addresses()), (target, there))

    async def pull(self, source: str, ticket: str, pickup: Pickup | None) -> Line:
        """A stream through the tunnel."""
        if pickup is None or not pickup.tunnel_port:
            return await self.open_line(source, Pull(ticket))
        credentials = await self.certificates.credentials(pickup.authority)
        return await tunnel_ports.connect(pickup, source, ticket, credentials.client_context())

    async def receive(
        self,
        source: str,
        ticket: str,
        pickup: Pickup | None,
        consume: Callable[[socket.socket], Coroutine[Any, Any, T]],
    ) -> T:
        """`consume` gets the stream as a socket, and returns at the end marker. If it is canceled, its stream ends."""
        into, stream = socket.socketpair()
        with into, stream:
            consuming = asyncio.create_task(consume(stream))
            feeding = asyncio.create_task(self._feed(source, ticket, pickup, into))
            try:
                await asyncio.wait([consuming, feeding], return_when=asyncio.FIRST_COMPLETED)
                if not consuming.done():
                    into.shutdown(socket.SHUT_WR)
                    await asyncio.wait([consuming])
                    if consuming.exception():
                        feeding.result()  # the cause, if the connection failed
                return consuming.result()
            finally:
                into.shutdown(socket.SHUT_WR)
                for task in (consuming, feeding):
                    task.cancel()
                await asyncio.gather(consuming, feeding, return_exceptions=True)

    async def _feed(self, source: str, ticket: str, pickup: Pickup | None, into: socket.socket) -> None:
        if pickup is not None and pickup.relay_port:
            await self._relay(source, ticket, pickup, into)
        with contextlib.closing(await self.pull(source, ticket, pickup)) as line:
            into.setblocking(False)
            while data := await line.read():
                await asyncio.get_running_loop().sock_sendall(into, data)

    async def _relay(self, source: str, ticket: str, pickup: Pickup, into: socket.socket) -> None:
        """Returns only if the relay cannot connect. Raises PeerError when its connection ends."""
        credentials, is_connected = await self.certificates.credentials(pickup.authority), False
        job = Job(credentials, pickup.target, pickup.source, source, ticket, into.fileno(), pickup.relay_port)
        try:
            async with relays.started(job) as relay:
                await relay.ready("connected")
                is_connected = True
                await relay.until(None)
        except relays.RelayFailed as error:
            if is_connected:
                raise PeerError(f"The transfer from {source} at {pickup.source} was interrupted: {error}.") from None
            log.warning("Cannot connect to %s at %s port %d: %s.", source, pickup.source, pickup.relay_port, error)
