"""Runs API endpoints for the command line, which must work while the web server is down."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from pathlib import Path

from cluster.control.command_requests import ApiResult, CallApi
from cluster.errors import Unavailable
from cluster.node.access import require
from cluster.node.dispatch import handles

LocalApi = Callable[[Path, CallApi], Awaitable[ApiResult]]


@dataclass(frozen=True)
class ApiHandlers:
    """The endpoints belong to the site, so the program that starts the daemon provides `api`."""

    socket: Path
    api: LocalApi | None

    @handles(CallApi, require.root)
    async def call(self, request: CallApi) -> ApiResult:
        if self.api is None:
            raise Unavailable("This daemon was started without the API.")
        return await self.api(self.socket, request)
