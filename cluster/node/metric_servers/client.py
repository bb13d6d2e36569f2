"""Sends points to one metric server over UDP, TCP or HTTP(S). Every wait is bounded, and redirects are not followed."""

from __future__ import annotations

import asyncio
import base64
import contextlib
import os
import re
import socket
import ssl
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from http import HTTPStatus
from typing import Any, TypeVar
from urllib.parse import quote, urlencode

from cluster.deadline import time_limit, within
from cluster.errors import Unavailable
from cluster.message import Message
from cluster.metric_servers import lines
from cluster.metric_servers.config import Server
from cluster.node.outgoing.connection import ADDRESSES_MAX, may_be_reached
from cluster.tls_client import certificate_problem, client_context

T = TypeVar("T")

PREPARE_S = 20.0  # mostly for the name lookup
LONGEST_WAIT_S = 60.0  # replaces `timeout 0`
REFUSAL_S = 0.2  # the time for a host to report a closed UDP port
HEADERS_BYTES, TCP_BATCH_BYTES = 50, 1 << 16
_STATUS = re.compile(rb"HTTP/1\.[01] ([0-9]{3})\b")
_WITHOUT_V2_API = re.compile(rb"\r\nx-influxdb-version: *v?1\.[0-7]\.", re.IGNORECASE)  # Debian has 1.6
_PHRASES = {each.value: each.phrase for each in HTTPStatus}


def is_local(host: str) -> bool:
    """Whether it spells out a loopback or link-local address. Other names must not resolve to one."""
    try:
        return not may_be_reached(host, local=False) and may_be_reached(host, local=True)
    except ValueError:
        return host.lower() == "localhost"


class Client:
    """Its methods raise Unavailable. The message never quotes the server's response, which may repeat the token."""

    def __init__(self, server: Server) -> None:
        self._server, self._timeout_s = server, server.timeout_s or LONGEST_WAIT_S
        self._tls: ssl.SSLContext | None = None
        self._addresses: Sequence[tuple[int, Any]] = []
        self._is_legacy = False

    async def check(self) -> None:
        """Writes nothing. UDP has no handshake, so only the name and the route are checked."""
        with self._translated():
            await _in_own_thread(self._prepare)
            if self._server.protocol.startswith("http"):
                head = await self._request("GET", "/health")
                _check_status(await self._request("GET", "/ping") if _WITHOUT_V2_API.search(head) else head)
            else:
                (await self._connect()).close()

    async def send(self, points: Sequence[lines.Point], time_s: int) -> None:
        def prepared() -> list[bytes]:
            self._prepare()
            return self._batches(points, time_s)

        with self._translated():
            batches = await _in_own_thread(prepared)
            if self._server.protocol.startswith("http"):
                for batch in batches:
                    await self._post(batch)
            else:
                await self._write(batches)

    @contextlib.contextmanager
    def _translated(self) -> Iterator[None]:
        try:
            yield
        except TimeoutError:
            raise Unavailable(Message("The server did not respond in time.")) from None
        except (asyncio.IncompleteReadError, asyncio.LimitOverrunError):
            raise Unavailable(Message("The server's response is not valid HTTP.")) from None
        except (OSError, UnicodeError) as error:
            self._tls = None  # the administrator may install a CA certificate
            problem = certificate_problem(error, self._server.host)
            raise Unavailable(problem or Message("The connection failed: {reason}", reason=_reason(error))) from None

    def _prepare(self) -> None:
        server = self._server
        found = socket.getaddrinfo(server.host, server.port, type=socket.SOCK_STREAM)
        allowed = [(each[0], each[4]) for each in found if may_be_reached(str(each[4][0]), is_local(server.host))]
        if not allowed:
            reason = Message(
                "{server} resolves to {address}, which is not allowed.", server=server.host, address=str(found[0][4][0])
            )
            raise Unavailable(reason)
        self._addresses = allowed[:ADDRESSES_MAX]
        if server.protocol == "https" and self._tls is None:
            self._tls = client_context(verify=server.verifies)

    def _batches(self, points: Sequence[lines.Point], time_s: int) -> list[bytes]:
        server = self._server
        limits = {"udp": server.mtu - HEADERS_BYTES, "tcp": TCP_BATCH_BYTES}
        is_graphite = server.kind == "graphite"
        text = lines.graphite(points, time_s, server.path) if is_graphite else lines.influxdb(points, time_s)
        return lines.batches(text, limits.get(server.protocol, server.body_bytes_max))

    async def _connect(self) -> socket.socket:
        for family, address in self._addresses[:-1]:
            with contextlib.suppress(OSError):
                return await self._connect_to(family, address)
        return await self._connect_to(*self._addresses[-1])

    async def _connect_to(self, family: int, address: Any) -> socket.socket:
        kind = socket.SOCK_DGRAM if self._server.protocol == "udp" else socket.SOCK_STREAM
        with contextlib.ExitStack() as on_failure:
            connection = on_failure.enter_context(socket.socket(family, kind))
            connection.setblocking(False)
            await within(asyncio.get_running_loop().sock_connect(connection, address), self._timeout_s)
            on_failure.pop_all()
        return connection

    async def _write(self, batches: list[bytes]) -> None:
        loop = asyncio.get_running_loop()
        with await self._connect() as connection:
            for batch in batches:
                await within(loop.sock_sendall(connection, batch), self._timeout_s)
            if self._server.protocol == "udp":
                with contextlib.suppress(TimeoutError):
                    await within(loop.sock_recv(connection, 1), REFUSAL_S)

    async def _post(self, body: bytes) -> None:
        server = self._server
        if not self._is_legacy:
            query = urlencode({"org": server.organization, "bucket": server.bucket}, quote_via=quote)
            head = await self._request("POST", f"/api/v2/write?{query}", body)
            self._is_legacy = bool(_WITHOUT_V2_API.search(head))
        if self._is_legacy:
            database, _, policy = server.bucket.partition("/")
            query = urlencode({"db": database, "rp": policy}, quote_via=quote)
            head = await self._request("POST", f"/write?{query}", body)
            self._is_legacy = bool(_WITHOUT_V2_API.search(head))  # it may have been upgraded
        _check_status(head)

    async def _request(self, method: str, path: str, body: bytes = b"") -> bytes:
        """Returns the status line and the headers."""
        server, token = self._server, self._server.token.reveal()
        host = f"[{server.host}]" if ":" in server.host else server.host
        head = [f"{method} {server.prefix}{path} HTTP/1.1", f"Host: {host}:{server.port}", "Connection: close"]
        if token:
            value = f"Basic {base64.b64encode(token.encode()).decode()}" if self._is_legacy else f"Token {token}"
            head.append(f"Authorization: {value}")
        async with self._stream() as (reader, writer):
            writer.write("\r\n".join([*head, f"Content-Length: {len(body)}", "", ""]).encode() + body)
            return await reader.readuntil(b"\r\n\r\n")

    @contextlib.asynccontextmanager
    async def _stream(self) -> AsyncIterator[tuple[asyncio.StreamReader, asyncio.StreamWriter]]:
        connection, name = await self._connect(), self._server.host if self._tls else None
        async with time_limit(self._timeout_s):
            reader, writer = await asyncio.open_connection(sock=connection, ssl=self._tls, server_hostname=name)
            try:
                yield reader, writer
            finally:
                writer.transport.abort()  # a graceful close would wait for a stalled server


async def _in_own_thread(work: Callable[[], T]) -> T:
    """A lookup that hangs must not occupy the threads that the rest of the daemon shares."""
    pool = ThreadPoolExecutor(1, "metric-server")
    try:
        return await within(asyncio.get_running_loop().run_in_executor(pool, work), PREPARE_S)
    finally:
        pool.shutdown(wait=False)


def _check_status(head: bytes) -> None:
    if not (found := _STATUS.match(head)):
        raise Unavailable(Message("The server's response is not valid HTTP."))
    if not 200 <= (code := int(found[1])) < 300:
        status = f"{code} {_PHRASES.get(code, '')}".strip()
        raise Unavailable(Message("The server responded with {status}.", status=status))


def _reason(error: Exception) -> str:
    if isinstance(error, OSError) and error.errno and not isinstance(error, ssl.SSLError | socket.gaierror):
        return os.strerror(error.errno)
    return getattr(error, "strerror", None) or type(error).__name__
