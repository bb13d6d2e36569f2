"""A temporary VM on any node, as the leading node drives it."""

from __future__ import annotations

import asyncio
import contextlib
import secrets
from collections.abc import AsyncIterator
from dataclasses import dataclass
from typing import Any

from cluster import codec
from cluster.acceptance import guest
from cluster.control.console_requests import OpenConsole
from cluster.control.guest_requests import CreateGuest
from cluster.control.line import Line
from cluster.deadline import time_limit
from cluster.errors import TaskFailed
from cluster.message import Message
from cluster.node.acceptance.local import LocalSteps
from cluster.node.acceptance.messages import AcceptanceCall, DeleteVm, RunRequest, Survey, SurveyHost, VmRequest
from cluster.node.acceptance.records import Records, name_of
from cluster.node.migration.calls import call
from cluster.node.peer_lines import OpenLine

REPLY_S, REPEAT_S, OUTPUT_BYTES = 120.0, 1.0, 4096
CALL_S = 900.0  # each call has shorter limits of its own
SETTINGS = {
    "memory": "32",
    "serial0": "socket",
    "tablet": "0",
    "vga": "none",
    "description": "Created by the acceptance test, which also deletes it.",
}


@dataclass(frozen=True)
class Nodes:
    records: Records
    local: LocalSteps
    open_line: OpenLine

    async def call(self, node: str, message: AcceptanceCall) -> Any:
        try:
            async with time_limit(CALL_S):
                if node == self.records.node:
                    return await self.local.respond(message)
                return await call(self.open_line, node, message)
        except TimeoutError:
            raise TaskFailed(Message("The request timed out.")) from None

    async def survey(self, node: str) -> Survey:
        return codec.unpack_json(codec.pack_json(await self.call(node, SurveyHost())), Survey)


@dataclass
class Vm:
    """A simulated VM runs no guest, so its data is not checked."""

    nodes: Nodes
    vmid: int
    is_simulated: bool
    seed: int = 0  # of the pattern on its disk

    @property
    def node(self) -> str:
        return self.nodes.records.owner(self.vmid)

    async def request(self, request: VmRequest) -> None:
        await self.nodes.call(self.node, RunRequest(self.vmid, request))
        await self.nodes.records.catch_up()

    async def create(self, storage: str = "", image: str = "", **settings: str) -> None:
        """Starts the VM, and has its guest write a pattern. Without `storage`, it has no disk and no guest."""
        if storage:
            settings |= {"virtio0": f"{storage}:0,import-from={image}", "boot": "order=virtio0"}
        await self.request(CreateGuest({**SETTINGS, "name": name_of(self.vmid), **settings}, self.vmid, start=True))
        if storage:
            await self.write()

    async def write(self) -> None:
        if not self.is_simulated:
            self.seed = _number()
            async with self._console() as line:
                await _ask_until_answered(line)
                await line.write(guest.command(self.seed, write=True))
                guest.check(await _reply(line, self.seed), self.seed, rebooted=False)

    async def verify(self, *, rebooted: bool) -> None:
        if not self.is_simulated:
            async with self._console() as line:
                guest.check(await _ask_until_answered(line), self.seed, rebooted=rebooted)

    async def delete(self) -> None:
        """Repeats the call, because a migration that was being stopped may still have moved the VM."""
        for _ in range(2):
            if node := self.node:
                await self.nodes.call(node, DeleteVm(self.vmid))
                await self.nodes.records.catch_up()

    @contextlib.asynccontextmanager
    async def _console(self) -> AsyncIterator[Line]:
        try:
            async with time_limit(REPLY_S):
                with contextlib.closing(await self.nodes.records.ask(OpenConsole(self.vmid, text=True))) as line:
                    yield line
        except TimeoutError:
            raise TaskFailed(Message("The guest did not respond within {seconds} s.", seconds=int(REPLY_S))) from None
        except OSError:
            raise TaskFailed(Message("The VM stopped unexpectedly.")) from None


def _number() -> int:
    return 1 + secrets.randbelow(0xFFFFFFFF)


async def _ask_until_answered(line: Line) -> guest.Reply:
    """The firmware discards input. The pauses grow, so that a slow guest gets no backlog."""
    number, pause_s = _number(), REPEAT_S
    reply = asyncio.ensure_future(_reply(line, number))
    try:
        while not reply.done():
            await line.write(guest.command(number, write=False))
            await asyncio.wait([reply], timeout=pause_s)
            pause_s *= 1.2
        return reply.result()
    finally:
        reply.cancel()
        await asyncio.gather(reply, return_exceptions=True)


async def _reply(line: Line, number: int) -> guest.Reply:
    output = b""
    while (reply := guest.reply_to(number, output)) is None:
        if not (received := await line.read()):
            raise ConnectionResetError
        output = output[-OUTPUT_BYTES:] + received
    return reply
