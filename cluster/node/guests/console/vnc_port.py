"""The TCP port on which a VNC client takes a console that was requested without `websocket`.

QEMU's socket has no password, so this does the handshake of RFC 6143 with both sides, and then only relays.
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import hmac
import ipaddress
import secrets
import socket
from collections.abc import Callable
from functools import partial

from cluster.control.line import Line, StreamLine, join
from cluster.deadline import time_limit
from cluster.errors import QuireError, Unavailable
from cluster.node.console_offers import WAIT_S
from cluster.secret import Secret

VERSION = b"RFB 003.008\n"
NO_AUTH, VNC_AUTH = b"\x01", b"\x02"
SUCCESS, FAILURE, REASON = bytes(4), b"\0\0\0\1", b"Authentication failed"
ATTEMPTS_MAX = 3  # wrong passwords
HANDSHAKES_MAX = 8
RECHECK_S = 2.0


class VncPort:
    """`is_allowed` is checked for as long as the client is connected."""

    def __init__(self, address: str, password: Secret, is_allowed: Callable[[], bool]) -> None:
        self._address, self._password, self._is_allowed = address, password, is_allowed
        self._socket: socket.socket | None = None
        self._handshakes: list[asyncio.Task[None]] = []
        self._client: StreamLine | None = None
        self._failures, self._decided = 0, asyncio.Event()

    def bind(self, port: int) -> bool:
        """False if another program uses the port. Raises Unavailable."""
        try:
            address = ipaddress.ip_address(self._address)
            address = getattr(address, "ipv4_mapped", None) or address
            family = socket.AF_INET6 if address.version == 6 else socket.AF_INET
            self._socket = socket.create_server((str(address), port), family=family)
        except (OSError, ValueError) as error:
            if isinstance(error, OSError) and error.errno == errno.EADDRINUSE:
                return False
            raise Unavailable(f"Cannot listen for a VNC client on {self._address}. Use websocket=1.") from None
        self._socket.setblocking(False)
        return True

    def close(self) -> None:
        if self._socket is not None:
            self._socket.close()

    async def serve(self, take: Callable[[], Line], taken: asyncio.Event) -> None:
        """`taken` is set when a client has the console, which may be one that came by WebSocket."""
        waits = [asyncio.create_task(each) for each in (self._accept(), self._decided.wait(), taken.wait())]
        try:
            await asyncio.wait(waits, timeout=WAIT_S, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for task in (tasks := [*waits, *self._handshakes]):
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
            self.close()
        if self._client is not None:
            with contextlib.closing(self._client), contextlib.suppress(OSError, QuireError):
                await self._relay(self._client, take())

    async def _accept(self) -> None:
        """A new connection replaces the oldest, so that silent ones cannot keep the client out."""
        assert self._socket is not None
        while True:
            connection, _ = await asyncio.get_running_loop().sock_accept(self._socket)
            line = StreamLine(*(streams := await asyncio.open_connection(sock=connection)))
            self._handshakes = [each for each in self._handshakes if not each.done()]
            if len(self._handshakes) >= HANDSHAKES_MAX:
                self._handshakes.pop(0).cancel()
            self._handshakes.append(handshake := asyncio.create_task(self._handshake(line, *streams)))
            handshake.add_done_callback(partial(self._close_unless_client, line))

    def _close_unless_client(self, line: StreamLine, _handshake: object) -> None:
        if line is not self._client:
            line.close()

    async def _handshake(self, line: StreamLine, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.suppress(OSError, asyncio.IncompleteReadError):
            writer.write(VERSION)
            version = await reader.readexactly(len(VERSION))
            if version in (VERSION, b"RFB 003.007\n"):
                writer.write(b"\x01" + VNC_AUTH)
                if await reader.readexactly(1) != VNC_AUTH:
                    return
            else:
                writer.write(bytes(3) + VNC_AUTH)
            writer.write(challenge := secrets.token_bytes(16))
            response = await reader.readexactly(16)
            if self._decided.is_set():
                return
            if hmac.compare_digest(response, _response(self._password.reveal(), challenge)):
                self._client = line
            else:
                self._failures += 1
                writer.write(FAILURE + (len(REASON).to_bytes(4, "big") + REASON if version == VERSION else b""))
            if self._client is not None or self._failures >= ATTEMPTS_MAX:
                self._decided.set()

    async def _relay(self, client: Line, screen: Line) -> None:
        with contextlib.closing(screen):
            async with time_limit(WAIT_S):
                await _expect(screen, VERSION)
                await screen.write(VERSION)
                await _expect(screen, b"\x01" + NO_AUTH)
                await screen.write(NO_AUTH)
                await _expect(screen, SUCCESS)
            if not self._is_allowed():
                return
            await client.write(SUCCESS)
            relaying = asyncio.create_task(join(client, screen))
            try:
                while not relaying.done() and self._is_allowed():
                    await asyncio.wait([relaying], timeout=RECHECK_S)
            finally:
                relaying.cancel()
                await asyncio.gather(relaying, return_exceptions=True)


async def _expect(screen: Line, expected: bytes) -> None:
    """The server sends nothing more until it gets a response."""
    received = b""
    while len(received) < len(expected) and (data := await screen.read()):
        received += data
    if received != expected:
        raise ConnectionError("unexpected VNC handshake")


def _response(password: str, challenge: bytes) -> bytes:
    """VNC authentication is DES, with the bits of each byte of the password reversed."""
    from cryptography.hazmat.decrepit.ciphers.algorithms import TripleDES
    from cryptography.hazmat.primitives.ciphers import Cipher, modes

    key = bytes(int(f"{each:08b}"[::-1], 2) for each in password.encode()[:8].ljust(8, b"\0"))
    return Cipher(TripleDES(key * 3), modes.ECB()).encryptor().update(challenge)  # noqa: S305
