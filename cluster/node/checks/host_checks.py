"""Run the host checks of any node, for `pvecm check`, the API and the node's page.

Other nodes are reached through the status group. Nothing runs, and nothing is cached, between requests.
"""

from __future__ import annotations

import asyncio
import secrets
from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from cluster.errors import Busy, PeerError, Unavailable
from cluster.health.hosts.checks import check_host, check_simulated, compare_hosts
from cluster.health.hosts.facts import Platform
from cluster.health.hosts.findings import HostFinding, note
from cluster.health.releases import is_before
from cluster.message import Message
from cluster.model import NodeState
from cluster.node.checks.host_facts import HostCollector
from cluster.node.checks.host_messages import HostChecksRequest, HostReport
from cluster.node.options import Options
from cluster.node.status.board import Board
from cluster.node.status.publisher import Publisher
from cluster.node.status.replies import Replies
from cluster.node.store.local_store import LocalStore

FIRST_RELEASE = "0.3.0"  # older nodes ignore the request
RESPONSE_S = 6.0
RUNNING_MAX = 8
SIMULATED_PLATFORM = Platform("GenuineIntel", "7.2.0")


class HostChecks:
    def __init__(
        self,
        options: Options,
        store: LocalStore,
        board: Board,
        publisher: Publisher,
        replies: Replies,
        collector: HostCollector,
    ) -> None:
        self._options, self._store, self._publisher = options, store, publisher
        self._replies, self._collector = replies, collector
        self._pending: dict[str, dict[int, asyncio.Future[HostReport]]] = {}  # by request ID and node ID
        board.subscribe(HostChecksRequest, self._on_message)
        board.subscribe(HostReport, self._on_message)

    async def of_node(self, node: NodeState) -> list[HostFinding]:
        """One node's findings and the comparison of all nodes. Raises PeerError and Busy."""
        reports = {} if _obstacle(node) else await self._collect((node.name,))
        if node.name not in reports:
            raise PeerError(_not_available(node))
        return [*reports[node.name].findings, *_compare(reports)]

    async def of_cluster(self) -> list[HostFinding]:
        """This node's findings, the warnings of the other nodes, and the comparison of all nodes."""
        nodes = self._nodes()
        try:
            reports = await self._collect(tuple(each.name for each in nodes))
        except Busy as error:
            return [note("host-checks", "", error.message)]
        found: list[HostFinding] = []
        for node in sorted(nodes, key=lambda each: not each.local):
            if node.name in reports:
                found += (each for each in reports[node.name].findings if node.local or each.severity == "warning")
            else:
                found.append(note("host-checks", node.name, _not_available(node)))
        return [*found, *_compare(reports)]

    def _nodes(self) -> Sequence[NodeState]:
        state = self._publisher.state
        return state.nodes if state is not None else ()

    async def _collect(self, names: tuple[str, ...]) -> dict[str, HostReport]:
        """The reports of all nodes that respond in time, by name."""
        if len(self._pending) >= RUNNING_MAX:
            raise Busy(Message("Too many host checks are running. Try again in a few seconds."))
        request = HostChecksRequest(secrets.token_hex(8), names)
        if self._options.engine == "simulated":
            return {each.name: _simulated(request, each.name) for each in self._nodes() if not _obstacle(each)}
        others = [each for each in self._nodes() if not each.local and not _obstacle(each)]
        loop = asyncio.get_running_loop()
        futures = self._pending[request.id] = {each.node_id: loop.create_future() for each in others}
        own = asyncio.create_task(self._report(request))
        try:
            awaited = futures.values() if others and self._send(request) else ()
            await asyncio.wait([own, *awaited], timeout=RESPONSE_S)
        finally:
            del self._pending[request.id]
            own.cancel()
        results = {self._options.name: own} | {each.name: futures[each.node_id] for each in others}
        return {name: each.result() for name, each in results.items() if each.done()}

    def _send(self, request: HostChecksRequest) -> bool:
        try:
            self._replies.say(request)
        except Unavailable:
            return False  # the local checks work without corosync
        return True

    def _on_message(self, node_id: int, message: HostChecksRequest | HostReport) -> None:
        if isinstance(message, HostReport):
            future = self._pending.get(message.id, {}).get(node_id)
            if future is not None and not future.done():
                future.set_result(message)
        elif node_id != self._store.replica.node_id:
            self._replies.give(partial(self._report, message))

    async def _report(self, request: HostChecksRequest) -> HostReport:
        if self._options.machines_by == "simulated":
            return _simulated(request, self._options.name)
        if any(each.local and each.is_witness for each in self._nodes()):
            facts = replace(await self._collector.facts(), guests=None)
            return HostReport(request.id, Platform("", ""), tuple(check_host(facts)))
        if self._options.name not in request.nodes:
            return HostReport(request.id, await self._collector.platform())
        platform, facts = await asyncio.gather(self._collector.platform(), self._collector.facts())
        return HostReport(request.id, platform, tuple(await asyncio.to_thread(check_host, facts)))


def _simulated(request: HostChecksRequest, name: str) -> HostReport:
    return HostReport(request.id, SIMULATED_PLATFORM, tuple(check_simulated(name)))


def _compare(reports: dict[str, HostReport]) -> list[HostFinding]:
    return compare_hosts({name: each.platform for name, each in reports.items()})


def _obstacle(node: NodeState) -> str:
    """Why a request to this node is pointless; empty if it is not."""
    if node.local:
        return ""
    if not node.online:
        return Message("the node is offline.")
    if is_before(node.version, FIRST_RELEASE):
        return Message(
            "the node runs Quire {version}. Upgrade it to {first} or later.", version=node.version, first=FIRST_RELEASE
        )
    return ""


def _not_available(node: NodeState) -> str:
    reason = _obstacle(node) or Message("the node did not respond in time.")
    return Message("Host checks are not available for {name}: {reason}", name=node.name, reason=reason)
