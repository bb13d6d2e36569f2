"""A file as the answer: fetched piece by piece from the node that has it, and handed on as the client takes it."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import AsyncIterator
from itertools import islice
from typing import Any

import msgspec
from django.http import StreamingHttpResponse
from django.utils.http import content_disposition_header

from cluster.errors import Busy, Changed, PeerError, QuireError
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
    """Raises QuireError if the first piece fails. A later failure ends the response short of its Content-Length."""
    shown_by = gateway.shown_by.get()

    async def ask(offset: int) -> Any:
        return await internal_call.ask(request, "GET", pieces.path, {**pieces.given, "offset": offset})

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
        offsets = range(len(data), first["size"], max(len(data), 1))
        tasks = (asyncio.create_task(piece(offset)) for offset in offsets)
        ahead = deque(islice(tasks, PIECES_AHEAD))
        try:
            while ahead:
                current = await ahead.popleft()
                if (current["size"], current.get("version")) != (first["size"], first.get("version")):
                    raise Changed(Message("The backup changed while it was being read."))
                ahead.extend(islice(tasks, 1))
                yield msgspec.convert(current["data"], bytes)
        finally:
            for task in ahead:
                task.cancel()
            await asyncio.gather(*ahead, return_exceptions=True)

    told = await piece(0)
    name = "".join(char if char.isprintable() else "_" for char in told["name"])
    headers = {
        "Content-Length": told["size"], "Content-Disposition": content_disposition_header(True, name),
        "Cache-Control": "no-store, no-transform",
    }  # fmt: skip
    return StreamingHttpResponse(content(told), content_type="application/octet-stream", headers=headers)
