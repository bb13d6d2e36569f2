"""A server on loopback that speaks enough HTTP, OpenID Connect, SMTP and LDAP to be sent a secret, and records it."""

from __future__ import annotations

import asyncio
import base64
import contextlib
import json
import re
from collections.abc import AsyncIterator

from tests.waiting import DEADLINE_S

_BASE64 = re.compile(rb"(?:Basic|AUTH PLAIN) (\S+)")


class Listener:
    def __init__(self, is_smtp: bool) -> None:
        self._is_smtp, self._data, self.port = is_smtp, b"", 0

    def received(self, secret: str) -> bool:
        return secret.encode() in b"\n".join([self._data, *map(base64.b64decode, _BASE64.findall(self._data))])

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Refuses every login, so that the client's call ends."""
        with contextlib.closing(writer), contextlib.suppress(ConnectionError):
            if self._is_smtp:
                writer.write(b"220 ready\r\n")
                await reader.readline()
                writer.write(b"250-ready\r\n250 AUTH PLAIN\r\n")
            self._data += (request := await reader.read(1 << 16))
            if request.startswith((b"GET ", b"POST ")):
                writer.write(self._http_response(request))
                writer.write_eof()
                await reader.read()

    def _http_response(self, request: bytes) -> bytes:
        if b"/.well-known/" not in request:
            return b"HTTP/1.0 401 Unauthorized\r\n\r\n"
        keys = ("issuer", "authorization_endpoint", "token_endpoint", "jwks_uri")
        return b"HTTP/1.0 200 OK\r\n\r\n" + json.dumps(dict.fromkeys(keys, f"http://127.0.0.1:{self.port}")).encode()


@contextlib.asynccontextmanager
async def listening(*, is_smtp: bool = False) -> AsyncIterator[Listener]:
    listener, served = Listener(is_smtp), list[asyncio.Task[None]]()

    def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        served.append(asyncio.create_task(listener.serve(reader, writer)))

    async with await asyncio.start_server(accept, "127.0.0.1", 0) as server:
        listener.port = server.sockets[0].getsockname()[1]
        yield listener
    async with asyncio.timeout(DEADLINE_S):
        await asyncio.gather(*served)
