"""Handlers for the state of the cluster and of this node."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncGenerator, Mapping
from dataclasses import dataclass
from typing import cast

from cluster import version
from cluster.control import status_requests as requests
from cluster.control.request import as_plain
from cluster.errors import Busy, NotFound
from cluster.formats.key_values import read_key_values
from cluster.health.advice import advice
from cluster.health.summary import health
from cluster.model import Change
from cluster.node.access import require
from cluster.node.dispatch import handles
from cluster.node.events.cluster_log import ClusterLog
from cluster.node.host.facts import read_facts
from cluster.node.host.interfaces import list_interfaces
from cluster.node.options import Options
from cluster.node.status.guest_states import with_state_of
from cluster.node.status.keys import StatusKeys
from cluster.node.status.publisher import Publisher
from cluster.node.status.refresh import StateRefresh
from cluster.node.store.local_store import LocalStore
from cluster.node.tasks.board import TaskBoard

TASKS_MAX = 50
BACKLOG_MAX = 1000  # how many changes a subscriber may lag behind


@dataclass(frozen=True)
class StatusHandlers:
    options: Options
    store: LocalStore
    publisher: Publisher
    refresh: StateRefresh
    task_board: TaskBoard
    cluster_log: ClusterLog
    keys: StatusKeys

    @handles(requests.Version, require.no_user)
    async def get_version(self, request: requests.Version) -> requests.NodeVersion:
        found = cast(requests.NodeVersion, version.api_version())
        if "console" in (options := read_key_values(self.store.tree.read("datacenter.cfg") or b"").values):
            found["console"] = options["console"]
        return found

    @handles(requests.Status, require.no_user)
    async def status(self, request: requests.Status) -> requests.Snapshot:
        return self._snapshot(request.states_of)

    @handles(requests.Subscribe, require.no_user)
    async def subscribe(self, request: requests.Subscribe) -> AsyncGenerator[Mapping[str, object], None]:
        return self._stream()

    @handles(requests.ClusterLog, require.no_user)
    async def log(self, request: requests.ClusterLog) -> list[dict[str, str | int]]:
        return self.cluster_log.rows(max(0, request.max), request.user)

    @handles(requests.KeyWrite, require.root)
    async def write_key(self, request: requests.KeyWrite) -> None:
        self.keys.set(request.name, request.data)

    @handles(requests.KeyRead, require.audit)
    async def read_key(self, request: requests.KeyRead) -> requests.KeyValue:
        state = self.publisher.state
        node = state.node(request.node or state.local_node) if state is not None else None
        is_local = request.node in ("", self.options.name)
        node_id = node.node_id if node is not None else self.store.replica.node_id if is_local else None
        data = self.keys.get(node_id, request.name) if node_id is not None else None
        if data is None:
            raise NotFound(f"Node {request.node or self.options.name} has no status key {request.name}.")
        return {"data": data}

    @handles(requests.EngineReport, require.no_user)
    async def engine_report(self, request: requests.EngineReport) -> dict[str, object]:
        state = self.publisher.state
        lagging = state.store.lagging if state is not None and state.store is not None else ()
        report = {**as_plain(await self.store.connection.engine.status()), "lagging": list(lagging)}
        if state is not None:
            now_s = time.time()
            report |= {"reasons": as_plain(health(state, now_s).reasons), "advice": as_plain(advice(state, now_s))}
        return report

    @handles(requests.Interfaces, require.no_user)
    async def interfaces(self, request: requests.Interfaces) -> list[dict[str, str | int]]:
        loopback_address = self.options.address if self.options.engine == "loopback" else ""
        return await asyncio.to_thread(list_interfaces, loopback_address)

    @handles(requests.NodeFacts, require.no_user)
    async def facts(self, request: requests.NodeFacts) -> dict[str, object]:
        return await asyncio.to_thread(read_facts)

    def _snapshot(self, states_of: int | None) -> requests.Snapshot:
        self.refresh.now()
        state = self.publisher.state
        if state is not None and states_of != requests.EVERY_GUEST:
            state = with_state_of(state, states_of)
        return {
            "number": self.publisher.number,
            "source": self.publisher.source,
            "cluster": as_plain(state),
            "tasks": as_plain(self.task_board.rows()[:TASKS_MAX]),
        }

    async def _stream(self) -> AsyncGenerator[Mapping[str, object], None]:
        backlog: asyncio.Queue[Change | None] = asyncio.Queue(BACKLOG_MAX)

        def on_change(change: Change) -> None:
            if backlog.full():
                unsubscribe()
                backlog.get_nowait()
                backlog.put_nowait(None)
            else:
                backlog.put_nowait(change)

        unsubscribe = self.publisher.subscribe(on_change)
        try:
            yield self._snapshot(requests.EVERY_GUEST)
            while (change := await backlog.get()) is not None:
                yield as_plain(change)
            raise Busy("This subscriber reads too slowly; subscribe again for a new snapshot.")
        finally:
            unsubscribe()
