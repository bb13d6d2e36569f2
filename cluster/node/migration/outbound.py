"""The source's side of the streams of one migration or replication run.

A stream is offered to the target's relay and to the tunnel under one ticket. Whichever claims it first gets all of it.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
import socket
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass

from msgspec.structs import replace

from cluster.control.line import BULK_BYTES, Line, StreamLine, join
from cluster.control.link_watch import LinkWatch
from cluster.control.relay import PORTS, Job, reason_of
from cluster.formats.transport import Transport
from cluster.guests.routes import Route
from cluster.node.migration import relays
from cluster.node.migration.messages import Pickup
from cluster.node.migration.transfers import Transfers
from cluster.node.migration.tunnel import Tunnel
from cluster.node.migration.tunnel_ports import Expected
from cluster.node.polling import poll


@dataclass(frozen=True, slots=True)
class Stream:
    """A worker writes to `sink`. The target needs `ticket` and `pickup`. `claimed` is set when it connects."""

    sink: socket.socket
    ticket: str
    pickup: Pickup | None
    claimed: asyncio.Event


class Outbound:
    """`route` is None if the target runs release 0.2.0."""

    def __init__(
        self, transfers: Transfers, tunnel: Tunnel, target: str, route: Route | None, log: Callable[[str], None]
    ) -> None:
        self.transfers, self.tunnel, self.target, self._route, self._log = transfers, tunnel, target, route, log
        self._uses_relays = route is not None

    def describe(self, transport: Transport) -> None:
        route, target = self._route, self.target
        if route is None:
            instead = f" instead of the network {transport.network}" if transport.network else ""
            self._log(f"{target} runs an older release. Using the tunnel between the main addresses{instead}.")
        elif route.network:
            self._log(f"Using the network {route.network}, from {route.source} to {route.target}.")
        else:
            self._log(f"No dedicated network is configured. Sending from {route.source} to {route.target}.")
        if transport.insecure:
            self._log("The type is 'insecure', but the data is encrypted anyway.")
        if self.tunnel.limit:
            self._log(f"Bandwidth limit: {self.tunnel.limit / 1024:.0f} KiB/s.")

    @contextlib.asynccontextmanager
    async def tunneled(self, ticket: str, *, live: bool = False) -> AsyncIterator[Pickup | None]:
        """Lets the target pull a stream of the tunnel along the route. If it is `live`, a silent link fails it."""
        route, transfers = self._route, self.transfers
        if route is None:
            yield None
            return
        pickup = Pickup(route.source, route.target, await transfers.certificates.authority())
        if route.source == transfers.endpoint.address:  # the site listens there
            yield pickup
            return

        def deliver(connection: Line, plain: socket.socket) -> bool:
            if (line := transfers.offers.pop(ticket, None)) is not None:
                self.tunnel.start(join(line, connection))
                if live:
                    self.tunnel.start(self._watch_link(LinkWatch(plain, peer_probes=False), route))
            return line is not None

        context = (await transfers.certificates.credentials(pickup.authority)).server_context()
        expected = Expected(self.target, route.target, ticket, pickup.authority, context, deliver)
        async with transfers.ports.expecting(route.source, expected):
            yield replace(pickup, tunnel_port=transfers.ports.port)

    async def _watch_link(self, link: LinkWatch, route: Route) -> None:
        """Until the stream's socket is closed, or the tunnel."""
        with contextlib.suppress(OSError):
            await poll(link.is_silent, math.inf)
            raise relays.interrupted(self.target, route.target, reason_of(TimeoutError()))

    @contextlib.asynccontextmanager
    async def stream(self) -> AsyncIterator[Stream]:
        """A stream of disk data, which bypasses the daemons if the relays can connect."""
        (sink, data), claimed = socket.socketpair(), asyncio.Event()
        with sink, data, contextlib.closing(_Untouched(data, lambda: self._fall_back(claimed))) as line:
            ticket = self.tunnel.offer(line)
            async with self.tunneled(ticket) as pickup, contextlib.AsyncExitStack() as afterwards:
                if pickup is not None and self._uses_relays:
                    try:
                        port = await afterwards.enter_async_context(self._relay(pickup, ticket, data, claimed))
                        pickup = replace(pickup, relay_port=port)
                    except relays.RelayFailed as error:
                        self._uses_relays = False
                        self._log(f"Cannot listen on {pickup.source}: {error}. Using the slower tunnel.")
                yield Stream(sink, ticket, pickup, claimed)

    @contextlib.asynccontextmanager
    async def _relay(
        self, pickup: Pickup, ticket: str, data: socket.socket, claimed: asyncio.Event
    ) -> AsyncIterator[int]:
        """Yields its port."""
        credentials = await self.transfers.certificates.credentials(pickup.authority)
        job = Job(credentials, pickup.source, pickup.target, self.target, ticket, data.fileno(), 0, self.tunnel.limit)
        async with relays.started(job, self.on_report) as relay:
            port = int(await relay.ready("listening"))
            serving = asyncio.create_task(self._serve(relay, ticket, claimed))
            try:
                yield port
            finally:
                serving.cancel()
                await asyncio.gather(serving, return_exceptions=True)

    async def _serve(self, relay: relays.Relay, ticket: str, claimed: asyncio.Event) -> None:
        """The target reports a failure, with its own worker's error if that was the cause."""
        with contextlib.suppress(relays.RelayFailed):
            await relay.until("connected")
            if self.transfers.offers.pop(ticket, None) is not None:
                claimed.set()
                relay.release()
                await relay.until(None)

    def on_report(self, word: str, text: str) -> None:
        if word == "sent":
            self.tunnel.add(int(text))
        elif word == "refused":
            self._log(f"Refused a connection from {text}.")

    def _fall_back(self, claimed: asyncio.Event) -> None:
        claimed.set()
        if self._uses_relays and self._route is not None:
            self._uses_relays = False
            self._log(
                f"{self.target} cannot connect directly to {self._route.source}. Using the slower tunnel. "
                f"Allow TCP ports {PORTS[0]} to {PORTS[-1]} between the nodes."
            )


class _Untouched:
    """A socket as a line that buffers nothing before its first read, because the relay may claim the socket."""

    def __init__(self, data: socket.socket, on_first_read: Callable[[], None]) -> None:
        self._data, self._on_first_read = data, on_first_read
        self._line: Line | None = None
        self._is_closed = False

    async def read(self) -> bytes:
        if self._line is None and not self._is_closed:
            self._on_first_read()
            self._line = StreamLine(*await asyncio.open_connection(sock=self._data.dup(), limit=BULK_BYTES), BULK_BYTES)
            if self._is_closed:
                self._line.close()
        return await self._line.read() if self._line else b""

    async def write(self, data: bytes) -> None:
        raise ConnectionResetError

    def close(self) -> None:
        self._is_closed = True
        if self._line is not None:
            self._line.close()
