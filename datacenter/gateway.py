"""The site's one way to the node's daemon: the only module that imports `cluster.control.client`.

Knows the socket's path and the bound on a call, and nothing of what a request means; those are in
`cluster/control/*_requests.py`. Views and consumers call `gateway.call(request)` and catch `QuireError`.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable
from contextlib import asynccontextmanager
from contextvars import ContextVar
from pathlib import Path
from typing import Any

from django.conf import settings

from cluster.control.client import Client
from cluster.control.line import Line
from cluster.control.request import Request
from cluster.control.responses import R, Stamp
from cluster.secret import Secret

# The daemon makes guessers wait their turn; whoever waits longer is told to come again.
PASSWORD_TIMEOUT_S = 45.0
# The ticket or API token that came with what is being answered: the daemon believes no name without it.
shown_by: ContextVar[Secret | None] = ContextVar("shown_by", default=None)

COMMAND_TIMEOUT_S = 60.0  # the daemon's own limit for a request

Exchanges = list[tuple[Request, Any]]
_command: ContextVar[tuple[Client, Exchanges] | None] = ContextVar("command", default=None)
_clients: dict[str, tuple[asyncio.AbstractEventLoop, Client]] = {}


def client() -> Client:
    """This process's one client; made anew when the event loop is another one (tests) or the socket's path changes."""
    loop, path = asyncio.get_running_loop(), str(settings.QUIRE_SOCKET)
    known = _clients.get(path)
    if known is None or known[0] is not loop:
        known = _clients[path] = (loop, Client(path))
    return known[1]


@asynccontextmanager
async def for_command(socket: Path) -> AsyncIterator[Exchanges]:
    """Give the calls of one command-line request their own connection, and collect them with their responses."""
    connection, exchanges = Client(socket), Exchanges()
    token = _command.set((connection, exchanges))
    try:
        yield exchanges
    finally:
        _command.reset(token)
        await connection.close()


def stamp() -> Stamp:
    """As of the daemon's latest response. Empty if there is none."""
    command = _command.get()
    return (client() if command is None else command[0]).stamp


async def line(request: Request) -> Line:
    """A line that the daemon opens, a console's say. Raises as `call`."""
    by = shown_by.get() if getattr(request, "user", None) is not None else None
    return await client().line(request, by, settings.QUIRE_CALL_TIMEOUT_S)


async def call(request: Request[R], timeout_s: float | None = None) -> R:
    """Ask the daemon. Raises the `QuireError` it answered with, `Unavailable` when it does not answer."""
    if (command := _command.get()) is not None:
        connection, exchanges = command
        response = await connection.call(request, COMMAND_TIMEOUT_S)
        exchanges.append((request, response))
        return response
    by = shown_by.get() if getattr(request, "user", None) is not None else None
    return await client().call(request, timeout_s or settings.QUIRE_CALL_TIMEOUT_S, by)


async def together(*works: Awaitable[Any]) -> list[Any]:
    """Runs independent requests concurrently, so that they share one round trip. Raises the first one's error."""
    results = await asyncio.gather(*works, return_exceptions=True)
    for result in results:
        if isinstance(result, BaseException):
            raise result
    return results
