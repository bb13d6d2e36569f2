"""Serves a CorosyncEngine inside a lab node to `remote.py`.

`python -m tests.engine.agent CALLS SENDS EVENTS` takes three inherited sockets: for slow requests, fast requests and
events. Each carries length-prefixed msgpack. The process exits when the test closes them.
"""

from __future__ import annotations

import asyncio
import contextlib
import queue
import socket
import struct
import sys
import threading
from typing import Any

import msgspec

from cluster.codec import english
from cluster.engine.base import Delivered, EngineEvent, EngineLost, EngineStatus, GroupChanged, QuorumChanged
from cluster.engine.corosync import CorosyncEngine
from cluster.errors import QuireError
from tests.engine.contract import flood

EVENTS = {kind.__name__: kind for kind in (GroupChanged, Delivered, QuorumChanged, EngineLost)}
TIMEOUT_S = 60.0


def send_frame(sock: socket.socket, value: Any) -> None:
    data = msgspec.msgpack.encode(value, enc_hook=english)
    sock.sendall(struct.pack("!I", len(data)) + data)


def receive_frame(sock: socket.socket) -> Any:
    """The next frame, decoded; None at the end of the stream."""
    head = receive_exactly(sock, 4)
    body = receive_exactly(sock, struct.unpack("!I", head)[0]) if head else b""
    return msgspec.msgpack.decode(body) if body else None


def receive_exactly(sock: socket.socket, size: int) -> bytes:
    parts = bytearray()
    while len(parts) < size:
        part = sock.recv(size - len(parts))
        if not part:
            return b""
        parts += part
    return bytes(parts)


class Agent:
    def __init__(self) -> None:
        self.engine = CorosyncEngine()
        self.events: queue.SimpleQueue[Any] = queue.SimpleQueue()

    def on_event(self, event: EngineEvent) -> None:
        self.events.put([type(event).__name__, msgspec.to_builtins(event, builtin_types=(bytes,), enc_hook=english)])

    def forward_events(self, events: socket.socket) -> None:
        """Runs in a thread, because the test does not read events while it waits for a response."""
        with contextlib.suppress(OSError):
            while True:
                send_frame(events, self.events.get())

    async def perform(self, method: str, arguments: list[Any]) -> Any:
        if method == "start":
            return await self.engine.start(self.on_event)
        if method == "multicast":
            return self.engine.multicast(*arguments)
        if method == "flood":
            return flood(self.engine, *arguments)
        if method == "status":
            return msgspec.to_builtins(await self.engine.status(), str_keys=True)
        if method == "configuration":
            return msgspec.to_builtins(await self.engine.configuration())
        if method == "measure":
            return msgspec.to_builtins(await self.engine.measure([(peer, link) for peer, link in arguments[0]]))
        return await getattr(self.engine, method)(*arguments)

    async def respond(self, request: list[Any]) -> list[Any]:
        try:
            return ["ok", await self.perform(request[0], request[1])]
        except QuireError as error:
            return [type(error).__name__, error.message]


def serve(agent: Agent, sock: socket.socket, loop: asyncio.AbstractEventLoop, ended: asyncio.Event) -> None:
    """Runs in a thread, and executes each request on the engine's loop."""
    while (request := receive_frame(sock)) is not None:
        response = asyncio.run_coroutine_threadsafe(agent.respond(request), loop).result(TIMEOUT_S)
        send_frame(sock, response)
    loop.call_soon_threadsafe(ended.set)


async def main(fds: list[int]) -> None:
    calls, sends, events = (socket.socket(fileno=fd) for fd in fds)
    agent, ended = Agent(), asyncio.Event()
    threading.Thread(target=agent.forward_events, args=(events,), daemon=True).start()
    for sock in (calls, sends):
        arguments = (agent, sock, asyncio.get_running_loop(), ended)
        threading.Thread(target=serve, args=arguments, daemon=True).start()
    await ended.wait()
    await agent.engine.stop()


def decode_event(kind: str, plain: Any) -> EngineEvent:
    event: EngineEvent = msgspec.convert(plain, EVENTS[kind], strict=False)
    return event


def decode_status(plain: Any) -> EngineStatus:
    return msgspec.convert(plain, EngineStatus, strict=False)


if __name__ == "__main__":
    asyncio.run(main([int(argument) for argument in sys.argv[1:]]))
