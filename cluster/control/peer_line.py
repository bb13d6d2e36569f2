"""A line to another node of the cluster: a WebSocket on its HTTPS port, opened once its certificate is the right one.

The other node's site answers with one message, JSON: an empty object, or the error that says why not. From then on the
messages are the line's bytes. Of RFC 6455 this is the client's half, without extensions.
"""

from __future__ import annotations

import asyncio
import base64
import contextlib
import hashlib
import hmac
import os
import struct
from collections.abc import Mapping

import msgspec

from cluster.control import failures
from cluster.control.line import Line
from cluster.control.pinned import checked_address, checked_fingerprint, fingerprint_of, mismatch, place, tls_context
from cluster.deadline import time_limit
from cluster.errors import PeerError

GUID = b"258EAFA5-E914-47DA-95CA-C5AB0DC85B11"  # RFC 6455, 1.3
TEXT, BINARY, CLOSE, PING, PONG = 0x1, 0x2, 0x8, 0x9, 0xA
FINAL, MASKED = 0x80, 0x80
FRAME_BYTES_MAX = 1 << 20


async def open_line(
    address: str, port: int, fingerprint: str, path: str, headers: Mapping[str, str], *, connect_s: float,
    deadline_s: float,
) -> Line:  # fmt: skip
    """Raises PeerError, FingerprintMismatch, and what the other node has raised."""
    address, expected, where = checked_address(address), checked_fingerprint(fingerprint), place(address, port)
    try:
        async with time_limit(connect_s):
            reader, writer = await asyncio.open_connection(
                address, port, ssl=tls_context(), limit=FRAME_BYTES_MAX, ssl_shutdown_timeout=connect_s
            )
    except TimeoutError:
        raise PeerError(f"{where} cannot be reached: nothing answered within {connect_s:g} s.") from None
    except OSError as error:
        raise PeerError(f"{where} cannot be reached: {error.strerror or type(error).__name__}.") from None
    try:
        shown = fingerprint_of(writer.get_extra_info("ssl_object").getpeercert(binary_form=True) or b"")
        if not hmac.compare_digest(shown, expected):
            raise mismatch(where, expected, shown)
        async with time_limit(deadline_s):
            await _upgrade(reader, writer, f"[{address}]" if ":" in address else address, port, path, headers)
            line = _WebSocketLine(reader, writer)
            refusal = msgspec.json.decode(await line.read())
        if refusal:
            raise failures.from_wire(refusal)
    except (OSError, TimeoutError, msgspec.DecodeError, asyncio.IncompleteReadError, asyncio.LimitOverrunError):
        writer.transport.abort()
        raise PeerError(f"{where} did not open the line.") from None
    except BaseException:
        writer.transport.abort()
        raise
    return line


async def _upgrade(
    reader: asyncio.StreamReader, writer: asyncio.StreamWriter, host: str, port: int, path: str,
    headers: Mapping[str, str],
) -> None:  # fmt: skip
    key = base64.b64encode(os.urandom(16))
    asked = {
        "Host": f"{host}:{port}", "Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13",
        "Sec-WebSocket-Key": key.decode(), **headers,
    }  # fmt: skip
    lines = [f"GET {path} HTTP/1.1", *(f"{name}: {value}" for name, value in asked.items())]
    writer.write("\r\n".join([*lines, "", ""]).encode("ascii"))
    answer = (await reader.readuntil(b"\r\n\r\n")).split(b"\r\n")
    given = {name.strip().lower(): value.strip() for name, _, value in (line.partition(b":") for line in answer[1:])}
    accept = base64.b64encode(hashlib.sha1(key + GUID, usedforsecurity=False).digest())
    if answer[0].split(b" ")[1:2] != [b"101"] or given.get(b"sec-websocket-accept") != accept:
        raise PeerError(f"The node at {host}:{port} does not open lines to others.")


class _WebSocketLine:
    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader, self._writer = reader, writer

    async def read(self) -> bytes:
        """What the next frame of a message holds."""
        with contextlib.suppress(OSError, asyncio.IncompleteReadError):
            while True:
                kind, data = await self._frame()
                if kind == CLOSE:
                    return b""
                if kind == PING:
                    self._writer.write(_frame(PONG, data))
                elif kind != PONG:
                    return data
        return b""

    async def write(self, data: bytes) -> None:
        self._writer.write(_frame(BINARY, data))
        await self._writer.drain()

    def close(self) -> None:
        if not self._writer.is_closing():
            self._writer.write(_frame(CLOSE, struct.pack(">H", 1000)))
            self._writer.close()

    async def _frame(self) -> tuple[int, bytes]:
        first, second = await self._reader.readexactly(2)
        size = second & ~MASKED
        if size == 126:
            (size,) = struct.unpack(">H", await self._reader.readexactly(2))
        elif size == 127:
            (size,) = struct.unpack(">Q", await self._reader.readexactly(8))
        if size > FRAME_BYTES_MAX or second & MASKED:
            return CLOSE, b""
        return first & 0xF, await self._reader.readexactly(size)


def _frame(kind: int, data: bytes) -> bytes:
    """Whole in one frame; clients mask what they send (RFC 6455, 5.3)."""
    size, mask = len(data), os.urandom(4)
    if size < 126:
        head = struct.pack(">BB", FINAL | kind, MASKED | size)
    elif size < 1 << 16:
        head = struct.pack(">BBH", FINAL | kind, MASKED | 126, size)
    else:
        head = struct.pack(">BBQ", FINAL | kind, MASKED | 127, size)
    cover = (mask * (size // 4 + 1))[:size]
    return head + mask + (int.from_bytes(data, "big") ^ int.from_bytes(cover, "big")).to_bytes(size, "big")
