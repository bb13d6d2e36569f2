"""The tunnel on a migration or replication network, where the site does not listen.

While a stream waits, the source's daemon listens on the site's port at its address in that network. The target
connects with its certificate of the migration CA and sends the ticket, as it would to a relay.
"""

from __future__ import annotations

import asyncio
import contextlib
import hmac
import logging
import socket
import ssl
from collections.abc import AsyncIterator, Callable, Container
from dataclasses import dataclass

from cluster.control.line import BULK_BYTES, Line, StreamLine
from cluster.control.migration_tls import peer_names
from cluster.control.relay import ACCEPTED, HANDSHAKE_S, HANDSHAKES_MAX, listening, reason_of, tcp_socket
from cluster.deadline import time_limit
from cluster.errors import PeerError, TaskFailed
from cluster.node.migration.messages import Pickup
from cluster.node.polling import until

CLAIM_S = 60.0

log = logging.getLogger(__name__)


@dataclass(frozen=True, eq=False)
class Expected:
    """A node that may connect from `address`. `deliver` takes over its connection, unless the ticket is used up."""

    node: str
    address: str
    ticket: str
    authority: str
    context: ssl.SSLContext
    deliver: Callable[[Line, socket.socket], bool]


class TunnelPorts:
    """`unclaimed` has the tickets of the streams that still wait for their target."""

    def __init__(self, port: int, unclaimed: Container[str]) -> None:
        self.port, self._unclaimed = port, unclaimed
        self._listeners: dict[str, _Listener] = {}

    @contextlib.asynccontextmanager
    async def expecting(self, local: str, expected: Expected) -> AsyncIterator[None]:
        """Concurrent transfers share the listener. Raises TaskFailed and Unavailable."""
        stalled = f"{expected.node} has not connected for an earlier transfer. Try again."
        await until(lambda: not self._awaits_other_authority(local, expected), CLAIM_S, stalled)
        if local not in self._listeners:
            try:
                self._listeners[local] = _Listener(listening(local, self.port))
            except OSError as error:
                raise TaskFailed(f"Cannot listen on {local} port {self.port}: {reason_of(error)}.") from None
        listener = self._listeners[local]
        listener.expected.append(expected)
        try:
            yield
        finally:
            listener.expected.remove(expected)
            if not listener.expected:
                await self._listeners.pop(local).close()

    def _awaits_other_authority(self, local: str, new: Expected) -> bool:
        """The listener chooses its certificate by the client's address, before it has received the ticket."""
        return local in self._listeners and any(
            each.address == new.address and each.authority != new.authority and each.ticket in self._unclaimed
            for each in self._listeners[local].expected
        )


async def connect(pickup: Pickup, node: str, ticket: str, context: ssl.SSLContext) -> Line:
    """The target's side. Raises PeerError."""
    try:
        with contextlib.ExitStack() as on_failure:
            async with time_limit(HANDSHAKE_S):
                plain = on_failure.enter_context(tcp_socket(pickup.source))
                plain.setblocking(False)
                plain.bind((pickup.target, 0))
                await asyncio.get_running_loop().sock_connect(plain, (pickup.source, pickup.tunnel_port))
                on_failure.pop_all()
                reader, writer = await asyncio.open_connection(
                    sock=plain, ssl=context, server_hostname=node, limit=BULK_BYTES
                )
                on_failure.callback(writer.transport.abort)
                writer.write(ticket.encode())
                if await reader.read(1) != ACCEPTED:
                    raise ConnectionError
            on_failure.pop_all()
    except OSError as error:
        raise PeerError(
            f"Cannot connect from {pickup.target} to {node} at {pickup.source} port {pickup.tunnel_port}: "
            f"{reason_of(error)}. Check that network and its firewall."
        ) from None
    return StreamLine(reader, writer, BULK_BYTES)


class _Listener:
    def __init__(self, listener: socket.socket) -> None:
        self.expected: list[Expected] = []
        self._socket, self._loop = listener, asyncio.get_running_loop()
        self._handshakes: list[asyncio.Task[None]] = []
        listener.setblocking(False)
        self._loop.add_reader(listener, self._accept)

    async def close(self) -> None:
        self._loop.remove_reader(self._socket)
        self._socket.close()
        for task in self._handshakes:
            task.cancel()
        await asyncio.gather(*self._handshakes, return_exceptions=True)

    def _accept(self) -> None:
        try:
            plain, (address, *_) = self._socket.accept()
        except OSError:
            return
        if not (contexts := [each.context for each in self.expected if each.address == address]):
            plain.close()
            return
        self._handshakes.append(task := asyncio.create_task(self._verify(plain, address, contexts[-1])))
        task.add_done_callback(self._handshakes.remove)
        if len(self._handshakes) > HANDSHAKES_MAX:
            self._handshakes[-HANDSHAKES_MAX - 1].cancel()

    async def _verify(self, plain: socket.socket, address: str, context: ssl.SSLContext) -> None:
        reader = asyncio.StreamReader(BULK_BYTES)
        protocol = asyncio.StreamReaderProtocol(reader)
        try:
            with contextlib.ExitStack() as on_failure:
                async with time_limit(HANDSHAKE_S):
                    transport, _ = await self._loop.connect_accepted_socket(lambda: protocol, plain, ssl=context)
                    on_failure.callback(transport.abort)
                    names, ticket = peer_names(transport.get_extra_info("ssl_object")), await reader.read(64)
                for each in self.expected:
                    if names == [each.node] and hmac.compare_digest(ticket, each.ticket.encode()):
                        writer = asyncio.StreamWriter(transport, protocol, reader, self._loop)
                        if each.deliver(StreamLine(reader, writer, BULK_BYTES), plain):
                            on_failure.pop_all()
                            writer.write(ACCEPTED)
                            return
                raise PermissionError("wrong certificate or ticket")
        except OSError as error:
            log.info("Refused a tunnel connection from %s: %s", address, reason_of(error))
