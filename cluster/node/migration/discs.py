"""Copies an ISO image that a migrating VM needs to the target."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from pathlib import Path

from cluster.node.guests.tasks import Account, Task
from cluster.node.migration.calls import call
from cluster.node.migration.messages import FetchDisc
from cluster.node.migration.outbound import Outbound
from cluster.node.migration.transfers import Transfers
from cluster.node.storage.peer_images import Supply
from cluster.storage import streams

BringDisc = Callable[[Task, str, Supply | None], Awaitable[None]]


async def send(outbound: Outbound, task: Task, volume: str, path: str, size: int) -> None:
    """Only the transfer can stall: the target may first wait for another copy, and afterwards stores the image."""
    transfers, tunnel = outbound.transfers, outbound.tunnel
    task.log(f"Copying {volume} to {outbound.target}.")
    async with outbound.stream() as stream:
        reading = tunnel.start(streams.read(path, stream.sink))
        request = FetchDisc(transfers.node, task.upid, task.user, volume, size, stream.ticket, stream.pickup)
        fetching = tunnel.start(call(transfers.open_line, outbound.target, request))
        claiming = tunnel.start(stream.claimed.wait())
        await asyncio.wait([fetching, claiming], return_when=asyncio.FIRST_COMPLETED)
        await tunnel.run(asyncio.wait([fetching, reading], return_when=asyncio.FIRST_COMPLETED))
        await fetching
        reading.cancel()  # the target had the image already


async def fetch(transfers: Transfers, bring: BringDisc, request: FetchDisc) -> None:
    async def write(path: Path) -> None:
        await transfers.receive(
            request.source, request.ticket, request.pickup, lambda stream: streams.write(str(path), stream)
        )

    await bring(Account(request.task, request.user), request.volume, Supply(request.size, write))
