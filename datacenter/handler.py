"""Django's ASGI handler, without the thread that it starts and joins for every request."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Iterator
from typing import Any

from django.core.exceptions import RequestAborted
from django.core.handlers.asgi import ASGIHandler

Receive = Callable[[], Awaitable[Any]]


class Handler(ASGIHandler):
    """Django needs that thread for the database connections of `request_started` and `request_finished`. Quire has no
    database, so it does not send the first signal, and sends the second on the event loop."""

    async def handle(self, scope: Any, receive: Receive, send: Any) -> None:
        try:
            body = await self.read_body(receive)
        except RequestAborted:
            return
        with body, _until_disconnect(receive):
            request, refusal = self.create_request(scope, body)
            response = refusal if request is None else await self.run_get_response(request)
            assert response is not None
            with contextlib.closing(response):
                await self.send_response(response, send)


@contextlib.contextmanager
def _until_disconnect(receive: Receive) -> Iterator[None]:
    """Cancels the block when the client leaves. That is the only message that can follow a request's body."""
    task, has_left = asyncio.current_task(), False
    assert task is not None

    async def watch() -> None:
        nonlocal has_left
        await receive()
        has_left = task.cancel()

    watcher = asyncio.create_task(watch())
    try:
        yield
    except asyncio.CancelledError:
        if not has_left or task.uncancel():
            raise
    finally:
        watcher.cancel()
