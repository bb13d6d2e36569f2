"""A file as the answer: fetched piece by piece from the node that has it, and handed on as the client takes it."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import AsyncIterator
from typing import Any

import msgspec
from django.http import StreamingHttpResponse
from django.utils.http import content_disposition_header

from cluster.errors import Busy, Changed, InvalidInput, PeerError, QuireError
from cluster.message import Message
from datacenter import gateway
from datacenter.api import internal_call
from datacenter.api.endpoint import Pieces

TRIES, AGAIN_S = 360, 1.0  # each also waits at the node
PIECES_AHEAD = 2  # all pieces but the last have the same length
WAIT = "Try again in a moment."


def is_pending(error: QuireError) -> bool:
    """Whether this node, or the one that the request was forwarded to, is still preparing the result."""
    return isinstance(error, Busy | PeerError) and error.message.endswith(WAIT)


async def answer(request: Any, pieces: Pieces) -> StreamingHttpResponse:
    """Raises QuireError if the first piece fails.

    A later failure closes the connection, short of the Content-Length or without the last chunk of the chunked
    encoding. HTTP/1.0, which some proxies use, has no such encoding, so its download waits until the size is known."""
    shown_by, given = gateway.shown_by.get(), dict(pieces.given)
    if request.scope.get("http_version") != "1.0":
        given["stream"] = "1"

    async def ask(offset: int) -> Any:
        return await internal_call.ask(request, "GET", pieces.path, {**given, "offset": offset})

    async def piece(offset: int) -> Any:
        for _ in range(TRIES):
            try:
                return await ask(offset)
            except QuireError as error:
                if not is_pending(error):
                    raise
            await asyncio.sleep(AGAIN_S)
        return await ask(offset)

    async def content(first: Any) -> AsyncIterator[bytes]:
        gateway.shown_by.set(shown_by)  # the middleware has left by now
        yield (data := msgspec.convert(first["data"], bytes))  # decodes base64 faster than the standard library
        length, latest = len(data), first
        offset = length
        ahead: deque[asyncio.Task[Any]] = deque()

        def request_more() -> None:
            nonlocal offset
            while len(ahead) < PIECES_AHEAD and (latest.get("growing") or offset < latest["size"]):
                ahead.append(asyncio.create_task(piece(offset)))
                offset += length

        try:
            request_more()
            while ahead:
                current = await ahead.popleft()
                if not _belong_together(latest, current):
                    raise Changed(Message("The backup changed while it was being read."))
                latest = current if latest.get("growing") else latest
                request_more()
                yield msgspec.convert(current["data"], bytes)
        finally:
            for task in ahead:
                task.cancel()
            await asyncio.gather(*ahead, return_exceptions=True)

    try:
        told = await piece(0)
    except InvalidInput as error:
        if "stream" not in error.fields:
            raise
        del given["stream"]  # the node runs 0.4.0
        told = await piece(0)
    name = "".join(char if char.isprintable() else "_" for char in told["name"])
    headers = {"Content-Disposition": content_disposition_header(True, name), "Cache-Control": "no-store, no-transform"}
    if not told.get("growing"):
        headers["Content-Length"] = told["size"]
    return StreamingHttpResponse(content(told), content_type="application/octet-stream", headers=headers)


def _belong_together(one: Any, other: Any) -> bool:
    is_size_final = not one.get("growing") and not other.get("growing")
    return one.get("version") == other.get("version") and (not is_size_final or one["size"] == other["size"])
