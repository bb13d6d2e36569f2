"""Measures the bandwidth to another node for a migration's estimate, on the route that the migration would take."""

from __future__ import annotations

import asyncio
import contextlib
import socket
import time
from collections.abc import Awaitable, Callable

from cluster.control.line import BULK_BYTES
from cluster.deadline import time_limit
from cluster.errors import PeerError
from cluster.guests.routes import Route
from cluster.message import Message
from cluster.node.migration.calls import call
from cluster.node.migration.messages import Measure, Probe
from cluster.node.migration.outbound import Outbound
from cluster.node.migration.transfers import Transfers
from cluster.node.migration.tunnel import Tunnel

PROBE_S, PROBE_BYTES, RATE_HOLDS_S, DEADLINE_S = 1.0, 32 << 20, 600.0, 10.0


class Speeds:
    def __init__(self, transfers: Transfers) -> None:
        self._transfers = transfers
        self._known: dict[str, tuple[Route | None, float, float]] = {}  # by node: route, time and rate

    async def rate(self, node: str, route: Route | None) -> float:
        """In bytes per second. Raises QuireError."""
        known = self._known.get(node)
        if known is None or known[0] != route or time.monotonic() - known[1] > RATE_HOLDS_S:
            rate = 0.0
            with contextlib.suppress(TimeoutError):
                async with time_limit(DEADLINE_S):
                    rate = await (self._of_route(node, route) if route else self._of_tunnel(node))
            if not rate:
                raise PeerError(Message("{node} does not answer.", node=node))
            known = self._known[node] = (route, time.monotonic(), rate)
        return known[2]

    async def measure(self, request: Measure) -> float:
        """The target's side."""

        async def consume(stream: socket.socket) -> float:
            reader, writer = await asyncio.open_connection(sock=stream.dup(), limit=BULK_BYTES)
            with contextlib.closing(writer):
                return await _timed(lambda: reader.read(BULK_BYTES))

        return await self._transfers.receive(request.source, request.ticket, request.pickup, consume)

    async def _of_route(self, node: str, route: Route) -> float:
        transfers, tunnel = self._transfers, Tunnel(self._transfers.offers, 0)
        outbound = Outbound(transfers, tunnel, node, route, lambda line: None)
        async with contextlib.aclosing(tunnel), outbound.stream() as stream:
            writer = (await asyncio.open_connection(sock=stream.sink.dup()))[1]
            try:
                tunnel.start(_write_zeros(writer))
                return float(
                    await call(transfers.open_line, node, Measure(transfers.node, stream.ticket, stream.pickup))
                )
            finally:
                writer.transport.abort()

    async def _of_tunnel(self, node: str) -> float:
        """Release 0.2.0 can only be measured in the opposite direction."""
        with contextlib.closing(await self._transfers.open_line(node, Probe())) as line:
            return await _timed(line.read)


async def _write_zeros(writer: asyncio.StreamWriter) -> None:
    for _ in range(PROBE_BYTES // BULK_BYTES):
        writer.write(bytes(BULK_BYTES))
        await writer.drain()


async def _timed(read: Callable[[], Awaitable[bytes]]) -> float:
    """The time begins with the first byte, after the connection has been set up."""
    size = len(await read())
    began_s = time.monotonic()
    with contextlib.suppress(TimeoutError):
        async with time_limit(PROBE_S):
            while size < PROBE_BYTES and (piece := await read()):
                size += len(piece)
    return size / (time.monotonic() - began_s)


class Zeros:
    """The stream that answers `Probe`."""

    def __init__(self) -> None:
        self._left = PROBE_BYTES

    async def read(self) -> bytes:
        size = min(self._left, BULK_BYTES)
        self._left -= size
        return bytes(size)

    async def write(self, data: bytes) -> None:
        raise ConnectionResetError

    def close(self) -> None:
        self._left = 0
