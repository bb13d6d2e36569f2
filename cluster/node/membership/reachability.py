"""Probes the web port of absent nodes, to find out whether they are really down."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Iterable
from itertools import compress

from cluster.control.pinned import probe_fingerprint
from cluster.deadline import time_limit
from cluster.errors import QuireError, Unavailable
from cluster.model import Node
from cluster.node.certificates import certificate_authority, first_start
from cluster.node.options import Options
from cluster.node.status.board import Board
from cluster.replica.tree import Tree

PROBE_S = 2.0


async def answering(nodes: Iterable[Node], board: Board, options: Options, tree: Tree) -> dict[str, tuple[str, ...]]:
    """Maps node names to the known addresses that respond. Takes two seconds at most."""
    nodes = tuple(nodes)
    found = await asyncio.gather(*(_probe(node, board, options, tree) for node in nodes))
    return {node.name: addresses for node, addresses in zip(nodes, found, strict=True) if addresses}


async def serving_certificate(node: Node, board: Board, options: Options, tree: Tree) -> tuple[str, ...]:
    """The known addresses that serve one of the node's certificates. A reinstalled host has another one."""
    announcement = board.card(node.node_id).announcement
    fingerprints = {announcement.fingerprint} if announcement is not None else set()
    for file in "pve-ssl.pem", "pveproxy-ssl.pem":
        with contextlib.suppress(Unavailable):
            fingerprints.add(certificate_authority.fingerprint(tree.read(f"nodes/{node.name}/{file}") or b""))
    known, port = _endpoints(node, board, options, tree)

    async def serves(address: str) -> bool:
        try:
            return await asyncio.to_thread(probe_fingerprint, address, port, deadline_s=PROBE_S) in fingerprints
        except QuireError:
            return False

    return tuple(compress(known, await asyncio.gather(*map(serves, known))))


def _endpoints(node: Node, board: Board, options: Options, tree: Tree) -> tuple[list[str], int]:
    """The node's known addresses, and its web port."""
    announcement = board.card(node.node_id).announcement
    management = (announcement.address,) if announcement is not None else _certified(node, tree)
    port = announcement.port if announcement is not None else options.port
    return list(dict.fromkeys([*management, *(link.address for link in node.links)])), port


async def _probe(node: Node, board: Board, options: Options, tree: Tree) -> tuple[str, ...]:
    known, port = _endpoints(node, board, options, tree)
    refuses = options.engine == "corosync"  # on one machine, every address refuses
    found = await asyncio.gather(*(answers(address, port, refusal=refuses) for address in known))
    return tuple(address for address, answered in zip(known, found, strict=True) if answered)


def _certified(node: Node, tree: Tree) -> tuple[str, ...]:
    """After a restart, only its certificate has an absent node's management address."""
    try:
        return certificate_authority.addresses(tree.read(first_start.certificate_paths(node.name)[0]) or b"")
    except Unavailable:
        return ()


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
