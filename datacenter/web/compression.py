"""ASGI middleware that adds Content-Length, and compresses responses where that is safe.

The compressed size leaks a secret that appears beside attacker-controlled text (BREACH). HTML is therefore compressed
only if its view sets `HOLDS_NO_SECRET`; its CSRF token is masked (`access/masking.py`). Other responses with secrets
opt out with `Cache-Control: no-transform`. Streamed and already encoded responses pass through.
"""

from __future__ import annotations

import gzip
import io
import secrets
from collections.abc import Awaitable, Callable, MutableMapping
from typing import Any

Message = MutableMapping[str, Any]
Send = Callable[[Message], Awaitable[None]]
Application = Callable[[Message, Any, Send], Awaitable[None]]
Headers = list[tuple[bytes, bytes]]

COMPRESS_FROM_BYTES = 1024
COMPRESS_LEVEL = 5  # responses are not cached, so a higher level costs more time than it saves
COMPRESSIBLE = (b"text/plain", b"text/css", b"application/json", b"application/javascript", b"image/svg+xml")
NO_BODY = (204, 304)
HOLDS_NO_SECRET = "Quire-Holds-No-Secret"  # an internal header, stripped here
PADDING_BYTES_MAX = 32


def compression_middleware(application: Application) -> Application:
    """Holds back the headers until the first body chunk shows whether the response is streamed."""

    async def middleware(scope: Message, receive: Any, send: Send) -> None:
        if scope["type"] != "http":
            await application(scope, receive, send)
            return
        accepts_gzip = b"gzip" in _header(scope["headers"], b"accept-encoding").lower()
        head: Message | None = None
        chunks: list[bytes] = []

        async def send_buffered(message: Message) -> None:
            nonlocal head
            if message["type"] == "http.response.start":
                head = message
                return
            if head is not None:
                start, is_safe_html = _strip_marker(head)
                chunks.append(message.get("body", b""))
                has_more = message.get("more_body", False)
                if has_more and is_safe_html:  # Django sends a page in chunks of 64 KiB
                    return
                head, message = None, {**message, "body": b"".join(chunks)}
                if not has_more:
                    start, message = _encode(start, message, accepts_gzip, scope["method"], is_safe_html)
                await send(start)
            await send(message)

        await application(scope, receive, send_buffered)

    return middleware


def _strip_marker(start: Message) -> tuple[Message, bool]:
    headers: Headers = list(start.get("headers", []))
    kept = [pair for pair in headers if pair[0].lower() != HOLDS_NO_SECRET.lower().encode()]
    return {**start, "headers": kept}, len(kept) < len(headers)


def _encode(
    start: Message, body: Message, accepts_gzip: bool, method: str, is_safe_html: bool
) -> tuple[Message, Message]:
    headers: Headers = [(name.lower(), value) for name, value in start.get("headers", [])]
    content = body.get("body", b"")
    if start["status"] in NO_BODY or method == "HEAD":
        return start, body
    if _may_compress(headers, content, is_safe_html):
        vary = _header(headers, b"vary")
        headers = [pair for pair in headers if pair[0] not in (b"content-length", b"vary")]
        headers.append((b"vary", vary + b", Accept-Encoding" if vary else b"Accept-Encoding"))
        if accepts_gzip:
            content = _compress_padded(content) if is_safe_html else gzip.compress(content, COMPRESS_LEVEL, mtime=0)
            headers.append((b"content-encoding", b"gzip"))
    if not any(name == b"content-length" for name, _ in headers):
        headers.append((b"content-length", str(len(content)).encode()))
    return {**start, "headers": headers}, {**body, "body": content}


def _compress_padded(content: bytes) -> bytes:
    """A gzip file name of random length adds noise to the size."""
    name, packed = secrets.token_hex(secrets.randbelow(PADDING_BYTES_MAX) + 1), io.BytesIO()
    with gzip.GzipFile(name, "wb", COMPRESS_LEVEL, packed, mtime=0) as file:
        file.write(content)
    return packed.getvalue()


def _may_compress(headers: Headers, content: bytes, is_safe_html: bool) -> bool:
    types = (*COMPRESSIBLE, b"text/html") if is_safe_html else COMPRESSIBLE
    return (
        len(content) > COMPRESS_FROM_BYTES
        and _header(headers, b"content-type").startswith(types)
        and not _header(headers, b"content-encoding")
        and b"no-transform" not in _header(headers, b"cache-control")
    )


def _header(headers: Headers, name: bytes) -> bytes:
    return next((value for key, value in headers if key == name), b"")
