"""Probes the web port of absent nodes, to find out whether they are really down."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Iterable

from cluster.deadline import time_limit
from cluster.model import Node
from cluster.node.options import Options
from cluster.node.status.board import Board

PROBE_S = 2.0


async def answering(nodes: Iterable[Node], board: Board, options: Options) -> dict[str, tuple[str, ...]]:
    """Maps node names to the known addresses that respond. Takes two seconds at most."""
    nodes = tuple(nodes)
    found = await asyncio.gather(*(_probe(node, board, options) for node in nodes))
    return {node.name: addresses for node, addresses in zip(nodes, found, strict=True) if addresses}


async def _probe(node: Node, board: Board, options: Options) -> tuple[str, ...]:
    announcement = board.card(node.node_id).announcement
    port = announcement.port if announcement is not None else options.port
    known = dict.fromkeys(
        [*([announcement.address] if announcement is not None else []), *(link.address for link in node.links)]
    )
    refuses = options.engine == "corosync"  # on one machine, every address refuses
    found = await asyncio.gather(*(answers(address, port, refusal=refuses) for address in known))
    return tuple(address for address, answered in zip(known, found, strict=True) if answered)


async def answers(address: str, port: int, *, refusal: bool = False) -> bool:
    """With `refusal`, a refused connection counts too, because only a running host refuses."""
    try:
        async with time_limit(PROBE_S):
            _, writer = await asyncio.open_connection(address, port)
    except ConnectionRefusedError:
        return refusal
    except (OSError, TimeoutError):
        return False
    writer.close()
    with contextlib.suppress(OSError):
        await writer.wait_closed()
    return True
