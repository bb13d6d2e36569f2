"""The daemon of one node: its services, behind the control socket."""

from __future__ import annotations

from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import aclosing
from functools import partial
from typing import Any, get_origin

from cluster.control.conversation import Handler
from cluster.control.line import Line
from cluster.control.protocol import REQUESTS
from cluster.control.request import Request
from cluster.control.responses import Stamp, response_type
from cluster.control.server import ControlServer
from cluster.node import state_folder
from cluster.node.api_handlers import ApiHandlers, LocalApi
from cluster.node.options import Options
from cluster.node.wiring.router import Router
from cluster.node.wiring.services import Services

__all__ = ["Daemon", "Options"]


class Daemon(Services):
    """`start`, then `wait` until the node should exit, then `stop`."""

    control: ControlServer | None = None

    def __init__(self, given: Options, api: LocalApi | None = None) -> None:
        super().__init__(given)
        self._api = ApiHandlers(self.options.socket, api)

    async def start(self) -> None:
        """Raises QuireError if, for example, the store is damaged."""
        await self.background.start(self.in_start_order())
        self.cluster_log.write("this node has started")
        self.router = router = Router(self, self._api)
        self.acceptance.attach(router.handle)
        self.handlers: dict[type[Request], Handler] = {kind: partial(router.handle, kind) for kind in REQUESTS.values()}
        calls, streams, lines = {}, {}, {}
        for kind, handler in self.handlers.items():
            if response_type(kind) is Line:
                lines[kind] = handler
            elif get_origin(response_type(kind)) is AsyncGenerator:
                streams[kind] = partial(_stream, handler)
            else:
                calls[kind] = handler
        web = self.options.web_user
        control = ControlServer(
            state_folder.place_socket(self.options),
            calls,
            streams,
            () if web is None else (web.user_id,),
            group_id=None if web is None else web.group_id,
            admit=self.access.callers.admit,
            lines=lines,
            stamp=lambda: Stamp(self.options.name, self.local_store.driver.readers.point()),
        )
        await control.start()
        self.control = control

    async def wait(self) -> None:
        await self.background.ended.wait()

    async def stop(self) -> None:
        """Finishes or rolls back running operations; corosync and guests keep running. Safe after a failed start."""
        if self.control is not None:
            await self.control.stop()
            self.control = None
        await self.background.stop()
        self.claim.close()


async def _stream(handler: Handler, request: Request) -> AsyncIterator[Any]:
    async with aclosing(await handler(request)) as items:
        async for item in items:
            yield item
