"""Requests about what is: version, snapshot, changes as they come, the engine's own report, interfaces."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator
from typing import TYPE_CHECKING, Any

from cluster import version
from cluster.control.conversation import Handler, StreamHandler
from cluster.control.request import Request, as_plain
from cluster.control.status_requests import (
    ClusterLog,
    EngineReport,
    Interfaces,
    KeyRead,
    KeyWrite,
    NodeFacts,
    Status,
    Subscribe,
    Version,
)
from cluster.errors import Busy, NotFound
from cluster.health.advice import advice
from cluster.health.summary import health
from cluster.model import Change
from cluster.node.host.facts import read_facts
from cluster.node.host.interfaces import list_interfaces

if TYPE_CHECKING:
    from cluster.node.parts import Parts

TASKS_MAX = 50
BACKLOG_MAX = 1000  # changes a subscriber may be behind


def handlers(node: Parts) -> dict[type[Request], Handler]:
    async def tell_version(request: Version) -> Any:
        return version.api_version()

    async def snapshot(request: Status) -> Any:
        return _snapshot(node)

    async def cluster_log(request: ClusterLog) -> Any:
        return node.cluster_log.rows(max(0, request.max), request.user)

    async def write_key(request: KeyWrite) -> Any:
        node.status_keys.set(request.name, request.data)

    async def read_key(request: KeyRead) -> Any:
        state = node.publisher.state
        named = state.node(request.node or state.local_node) if state is not None else None
        own = request.node in ("", node.options.name)
        node_id = named.node_id if named is not None else node.local_store.replica.node_id if own else None
        data = node.status_keys.get(node_id, request.name) if node_id is not None else None
        if data is None:
            raise NotFound(f"Node {request.node or node.options.name} has said nothing under the key {request.name}.")
        return {"data": data}

    async def engine_report(request: EngineReport) -> Any:
        state = node.publisher.state
        lagging = state.store.lagging if state is not None and state.store is not None else ()
        said = {**as_plain(await node.local_store.connection.engine.status()), "lagging": list(lagging)}
        if state is not None:
            now_s = time.time()
            said |= {"reasons": as_plain(health(state, now_s).reasons), "advice": as_plain(advice(state, now_s))}
        return said

    async def tell_interfaces(request: Interfaces) -> Any:
        own = node.options.address if node.options.engine == "loopback" else ""
        return await asyncio.to_thread(list_interfaces, own)

    async def node_facts(request: NodeFacts) -> Any:
        return await asyncio.to_thread(read_facts)

    return {
        Version: tell_version,
        Status: snapshot,
        ClusterLog: cluster_log,
        KeyWrite: write_key,
        KeyRead: read_key,
        EngineReport: engine_report,
        Interfaces: tell_interfaces,
        NodeFacts: node_facts,
    }


def streams(node: Parts) -> dict[type[Request], StreamHandler]:
    async def subscribe(request: Subscribe) -> AsyncIterator[Any]:
        waiting: asyncio.Queue[Change | None] = asyncio.Queue(BACKLOG_MAX)

        def hear(change: Change) -> None:
            if waiting.full():
                end()
                waiting.get_nowait()
                waiting.put_nowait(None)
            else:
                waiting.put_nowait(change)

        end = node.publisher.subscribe(hear)
        try:
            yield _snapshot(node)
            while (change := await waiting.get()) is not None:
                yield as_plain(change)
            raise Busy("This subscriber reads too slowly; subscribe again for a new snapshot.")
        finally:
            end()

    return {Subscribe: subscribe}


def _snapshot(node: Parts) -> dict[str, Any]:
    node.refresh.now()
    publisher = node.publisher
    return {
        "number": publisher.number,
        "source": publisher.source,
        "cluster": as_plain(publisher.state),
        "tasks": as_plain(node.task_board.rows()[:TASKS_MAX]),
    }
