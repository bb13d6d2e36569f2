"""The wire's server: accepts connections, gives each cluster a router, and applies backpressure."""

from __future__ import annotations

import asyncio
import os
import socket
import struct
from typing import cast

from cluster.engine import wire_frames as frames
from cluster.engine.wire_router import Port, Router
from cluster.errors import Conflict, QuireError

LINGER_S = 2.0  # an idle wire ends after this
HELLO_TIMEOUT_S = 5.0
SLOW_TIMEOUT_S = 5.0  # a receiver that stays congested for this long is disconnected
BUFFER_HIGH_BYTES = 8 << 20  # above this, senders have to wait
BUFFER_BYTES_MAX = 32 << 20  # above this, the receiver is disconnected immediately
CONNECTIONS_MAX = 256


class Wire:
    def __init__(self) -> None:
        self.clients: set[Connection] = set()
        self.ended: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._routers: dict[bytes, Router] = {}
        self._sides: list[list[int]] = []
        self._linger: asyncio.TimerHandle | None = None
        self._linger_while_idle()

    def router(self, key: bytes) -> Router:
        if key not in self._routers:
            self._routers[key] = Router()
            self._routers[key].split(self._sides)
        return self._routers[key]

    def rekey(self, router: Router, key: bytes) -> None:
        """Register a router under a new key, and adopt the nodes that have already connected with that key."""
        existing = self._routers.get(key)
        self._routers = {known: each for known, each in self._routers.items() if each is not router} | {key: router}
        for client in [each for each in self.clients if each.router is existing and existing not in (None, router)]:
            client.move_to(router)

    def on_connect(self, client: Connection) -> None:
        self.clients.add(client)
        if self._linger is not None:
            self._linger.cancel()

    def on_disconnect(self, client: Connection) -> None:
        self.clients.discard(client)
        if client.router is not None and client.port is not None:
            client.router.detach(client.port)
            self._routers = {key: router for key, router in self._routers.items() if router.ports}
        self.apply_backpressure()
        self._linger_while_idle()

    def apply_backpressure(self) -> None:
        """Pause all senders of a cluster while one of its receivers is congested."""
        congested = {client.router for client in self.clients if client.congested and client.router is not None}
        for client in self.clients:
            client.set_reading(client.router not in congested)

    def execute(self, control: frames.Control) -> None:
        match control:
            case frames.Split(sides):
                self._split(sides)
            case frames.Heal():
                self._split([])
            case frames.Drop(node_id):
                for client in [each for each in self.clients if each.port and each.port.node_id == node_id]:
                    client.refuse("Somebody asked the wire to hang up.")
            case frames.End():
                self.end()

    def end(self) -> None:
        if not self.ended.done():
            self.ended.set_result(None)

    def _split(self, sides: list[list[int]]) -> None:
        self._sides = sides
        for router in self._routers.values():
            router.split(sides)

    def _linger_while_idle(self) -> None:
        if not self.clients:
            self._linger = asyncio.get_running_loop().call_later(LINGER_S, self.end)


class Connection(asyncio.Protocol):
    """The connection of an engine or of a control client."""

    _transport: asyncio.Transport

    def __init__(self, wire: Wire) -> None:
        self.wire = wire
        self.router: Router | None = None
        self.port: Port | None = None
        self.congested = False
        self._reader = frames.Reader()
        self._unsent: list[bytes] = []
        self._deadline: asyncio.TimerHandle | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        self._transport.set_write_buffer_limits(high=BUFFER_HIGH_BYTES)
        if len(self.wire.clients) >= CONNECTIONS_MAX or not _is_authorized(self._transport):
            self._transport.abort()
            return
        self.wire.on_connect(self)
        self._set_deadline(HELLO_TIMEOUT_S)

    def connection_lost(self, exc: Exception | None) -> None:
        self._clear_deadline()
        if self in self.wire.clients:
            self.wire.on_disconnect(self)

    def data_received(self, data: bytes) -> None:
        try:
            for body in self._reader.feed(data):
                if self._transport.is_closing():
                    return
                self._on_message(frames.decode_from_client(body))
        except QuireError as error:
            self.refuse(error.message)

    def pause_writing(self) -> None:
        self.congested = True
        self._set_deadline(SLOW_TIMEOUT_S)
        self.wire.apply_backpressure()

    def resume_writing(self) -> None:
        self.congested = False
        self._clear_deadline()
        self.wire.apply_backpressure()

    def set_reading(self, reading: bool) -> None:
        if not self._transport.is_closing():
            (self._transport.resume_reading if reading else self._transport.pause_reading)()

    def move_to(self, router: Router) -> None:
        assert self.router is not None and self.port is not None
        self.router.detach(self.port)
        self.router = router
        try:
            router.attach(self.port, 0)
        except Conflict as error:
            self.refuse(error.message)

    def send(self, frame: bytes) -> None:
        """Queue a frame. All frames of one loop iteration are written together."""
        if self._transport.is_closing():
            return
        if not self._unsent:
            asyncio.get_running_loop().call_soon(self._flush)
        self._unsent.append(frame)

    def refuse(self, reason: str) -> None:
        """Send the reason and disconnect."""
        self.send(frames.encode(frames.Refused(reason)))
        self._flush()
        self._transport.close()

    def _flush(self) -> None:
        data, self._unsent = b"".join(self._unsent), []
        if self._transport.is_closing() or not data:
            return
        self._transport.write(data)
        if self._transport.get_write_buffer_size() > BUFFER_BYTES_MAX:
            self._transport.abort()

    def _on_message(self, message: frames.FromEngine | frames.Control) -> None:
        if isinstance(message, frames.Control):
            self.wire.execute(message)
            self.send(frames.encode(frames.Done()))
            self._flush()
        elif isinstance(message, frames.Hello):
            self._on_hello(message)
        elif self.router is None or self.port is None:
            self.refuse("An engine has to say hello first.")
        elif isinstance(message, frames.Rekeyed):
            self.wire.rekey(self.router, message.key)
        else:
            _route(self.router, self.port, message)

    def _on_hello(self, hello: frames.Hello) -> None:
        if self.router is not None:
            self.refuse("An engine says hello once.")
            return
        self._clear_deadline()
        router = self.wire.router(hello.key)
        port = Port(hello.node_id, hello.pid, frozenset(hello.nodes), self.send)
        router.attach(port, hello.sequence)
        self.router, self.port = router, port

    def _set_deadline(self, timeout_s: float) -> None:
        self._clear_deadline()
        self._deadline = asyncio.get_running_loop().call_later(timeout_s, self._transport.abort)

    def _clear_deadline(self) -> None:
        if self._deadline is not None:
            self._deadline.cancel()
            self._deadline = None


def _route(router: Router, port: Port, message: frames.FromEngine) -> None:
    match message:
        case frames.Join(group):
            router.join(port, group)
        case frames.Leave(group):
            router.leave(port, group)
        case frames.Send(group, payload):
            router.send(port, group, payload)
        case frames.Reload(version):
            router.reload(port, version)
        case frames.Configured(nodes):
            router.set_nodes(port, nodes)


def _is_authorized(transport: asyncio.Transport) -> bool:
    """Only root and the user the wire runs as may connect."""
    connection = transport.get_extra_info("socket")
    credentials = connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, struct.calcsize("3i"))
    _, uid, _ = struct.unpack("3i", credentials)
    return uid in (0, os.getuid())
