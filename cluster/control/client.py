"""The asyncio client of the control socket. Calls share one connection, and each stream has its own.

The next call reconnects after a lost connection. Programs without an event loop use `blocking.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Iterator
from os import PathLike, fspath
from typing import Any

import msgspec

from cluster.control import failures, protocol
from cluster.control.blocking import CALL_TIMEOUT_S, BlockingClient, lost, unfinished, unreachable
from cluster.control.framing import HEADER, Deframer
from cluster.control.line import BULK_BYTES, Line, StreamLine
from cluster.control.request import Request
from cluster.control.responses import R, Stamp, decode
from cluster.deadline import time_limit
from cluster.errors import InvalidInput, QuireError
from cluster.secret import Secret

__all__ = ["BlockingClient", "Client"]

CONNECT_TIMEOUT_S = 5.0
CALLS_MAX = 60  # the daemon refuses the 65th request of a connection; a cancelled one may linger there


class Client:
    """Bound to the event loop that first uses it."""

    def __init__(self, path: str | PathLike[str]) -> None:
        self.path = fspath(path)
        self._connection: _Connection | None = None
        self._connecting = asyncio.Lock()
        self._places = asyncio.Semaphore(CALLS_MAX)

    @property
    def stamp(self) -> Stamp:
        """That of the latest result. Empty while there is no connection."""
        return Stamp() if self._connection is None or self._connection.gone else self._connection.stamp

    async def call(self, request: Request[R], timeout_s: float = CALL_TIMEOUT_S, by: Secret | None = None) -> R:
        """`by` is the user's ticket or token. Raises the daemon's `QuireError`, or `Unavailable` if it is down or too
        slow. A timeout raises `OutcomeUnknown` if the request has a `request_id` to retry with."""
        try:
            async with time_limit(timeout_s), self._places:
                connection = await self._connected()
                return decode(request, await connection.call(request, by))
        except TimeoutError:
            method = str(request.__struct_config__.tag)
            raise unfinished(self.path, method, timeout_s, getattr(request, "request_id", None)) from None

    async def stream(self, request: Request, first_timeout_s: float = CALL_TIMEOUT_S) -> AsyncIterator[Any]:
        """Only the first item has a timeout."""
        with _opening(self.path):
            async with time_limit(CONNECT_TIMEOUT_S):
                reader, writer = await asyncio.open_unix_connection(self.path)
        subscription = _Subscription(self.path, reader, writer)
        try:
            subscription.begin(request)
            limit_s: float | None = first_timeout_s
            while True:
                async with time_limit(limit_s):
                    response = await subscription.next()
                if response.end:
                    return
                yield response.item
                limit_s = None
        except TimeoutError:
            raise unfinished(self.path, str(request.__struct_config__.tag), first_timeout_s, None) from None
        finally:
            subscription.close()

    async def line(self, request: Request, by: Secret | None = None, timeout_s: float = CALL_TIMEOUT_S) -> Line:
        """A byte stream on its own connection, which the caller closes. Raises as `call`."""
        try:
            async with time_limit(timeout_s):
                with _opening(self.path):
                    reader, writer = await asyncio.open_unix_connection(self.path, limit=BULK_BYTES)
                try:
                    writer.write(protocol.request_frame(1, request, by))
                    (size,) = HEADER.unpack(await reader.readexactly(HEADER.size))
                    response = protocol.read_response(await reader.readexactly(size))
                    if response.error is not msgspec.UNSET:
                        raise failures.from_wire(response.error)
                except BaseException:
                    writer.transport.abort()
                    raise
        except TimeoutError:
            raise unfinished(self.path, str(request.__struct_config__.tag), timeout_s, None) from None
        except (OSError, asyncio.IncompleteReadError):
            raise lost(self.path) from None
        return StreamLine(reader, writer, BULK_BYTES)

    async def close(self) -> None:
        if self._connection is not None:
            self._connection.close()
            self._connection = None

    async def _connected(self) -> _Connection:
        async with self._connecting:
            if self._connection is None or self._connection.gone:
                with _opening(self.path):
                    async with time_limit(CONNECT_TIMEOUT_S):
                        loop = asyncio.get_running_loop()
                        _, self._connection = await loop.create_unix_connection(
                            lambda: _Connection(self.path), self.path
                        )
            return self._connection


class _Connection(asyncio.Protocol):
    """Concurrent calls, matched to their responses by ID. CALLS_MAX bounds the send buffer."""

    def __init__(self, path: str) -> None:
        self.gone = False
        self.stamp = Stamp()
        self._path = path
        self._deframer = Deframer()
        self._calls: dict[int, asyncio.Future[Any]] = {}
        self._last_number = protocol.CONNECTION
        self._failure: QuireError = lost(path)
        self._transport: asyncio.Transport | None = None

    async def call(self, request: Request, by: Secret | None) -> Any:
        self._last_number += 1
        number = self._last_number
        future: asyncio.Future[Any] = asyncio.get_running_loop().create_future()
        self._send(protocol.request_frame(number, request, by))
        self._calls[number] = future
        try:
            return await future
        except asyncio.CancelledError:
            self._send(protocol.cancel_frame(number))
            raise
        finally:
            del self._calls[number]

    def close(self) -> None:
        self.gone = True
        if self._transport is not None:
            self._transport.abort()

    def _send(self, data: bytes) -> None:
        if self.gone or self._transport is None:
            raise self._failure
        self._transport.write(data)

    # --- asyncio callbacks ----------------------------------------------------------------------------------------

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        assert isinstance(transport, asyncio.Transport)
        self._transport = transport

    def data_received(self, data: bytes) -> None:
        try:
            for payload in self._deframer.feed(data):
                self._received_frame(protocol.read_response(payload))
        except QuireError as error:
            self._failure = error
            self.close()

    def connection_lost(self, exc: Exception | None) -> None:
        self.gone = True
        for future in self._calls.values():
            if not future.done():
                future.set_exception(self._failure)

    def _received_frame(self, response: protocol.Response) -> None:
        if response.id == protocol.CONNECTION:
            raise failures.from_wire(response.error)
        future = self._calls.get(response.id)
        if future is None or future.done():
            return  # cancelled
        if response.error is not msgspec.UNSET:
            future.set_exception(failures.from_wire(response.error))
        elif response.result is msgspec.UNSET:
            future.set_exception(InvalidInput("The daemon answered a call with a stream; subscribe to it instead."))
        else:
            self.stamp = response.stamp
            future.set_result(response.result)


class _Subscription:
    """One stream on its own connection. The socket's buffer is the only queue."""

    def __init__(self, path: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._path = path
        self._reader = reader
        self._writer = writer
        self._deframer = Deframer()
        self._waiting: list[bytes] = []

    def begin(self, request: Request) -> None:
        self._writer.write(protocol.request_frame(1, request))

    async def next(self) -> protocol.Response:
        """Raises the daemon's error, or `Unavailable` if the connection is lost."""
        while not self._waiting:
            try:
                received = await self._reader.read(1 << 16)
            except OSError:
                received = b""
            if not received:
                raise lost(self._path)
            self._waiting = self._deframer.feed(received)[::-1]
        response = protocol.read_response(self._waiting.pop())
        if response.error is not msgspec.UNSET:
            raise failures.from_wire(response.error)
        return response

    def close(self) -> None:
        self._writer.transport.abort()


@contextlib.contextmanager
def _opening(path: str) -> Iterator[None]:
    try:
        yield
    except TimeoutError:
        raise unfinished(path, "a connection", CONNECT_TIMEOUT_S, None) from None
    except OSError as error:
        raise unreachable(path, error) from None
