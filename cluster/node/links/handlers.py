"""Handlers that report link measurements and change links."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from itertools import product

from cluster.control import link_requests as requests
from cluster.control.link_requests import LinkRow
from cluster.control.responses import TaskStarted
from cluster.corosync.conf import Document
from cluster.errors import InvalidInput, NotFound
from cluster.membership.links.move_node import Move
from cluster.message import Message
from cluster.model import LinkState, LinkTrialState, Node
from cluster.node.access import require
from cluster.node.dispatch import handles
from cluster.node.links.changes import LinkChanges
from cluster.node.links.history import FRAMES, LinkHistoryRings
from cluster.node.links.repair import LinkRepair
from cluster.node.links.watch import LinkWatch
from cluster.node.membership.preconditions import cluster_document
from cluster.node.status.board import Board
from cluster.node.store.local_store import LocalStore


@dataclass(frozen=True)
class LinkHandlers:
    name: str
    store: LocalStore
    board: Board
    monitor: LinkWatch
    history: LinkHistoryRings
    changes: LinkChanges
    link_repair: LinkRepair

    @handles(requests.Links, require.no_user)
    async def list_links(self, request: requests.Links) -> list[LinkRow]:
        document = cluster_document(self.store)
        states = {node.node_id: self.board.card(node.node_id).link_states for node in document.nodes()}
        if (own := document.node(self.name)) is not None:
            states[own.node_id] = (await self.monitor.measure())[0]
        return list(_link_rows(document, states))

    @handles(requests.LinkHistory, require.no_user)
    async def latency_history(self, request: requests.LinkHistory) -> requests.LatencyHistory:
        document = cluster_document(self.store)
        if request.frame not in FRAMES:
            raise InvalidInput("Invalid time frame.", fields={"frame": Message("must be hour or day")})
        node, peer = document.node(request.node), document.node(request.peer)
        if node is None or peer is None or node is peer:
            raise NotFound(Message("Specify two different nodes of the cluster."))
        return {
            "step_s": FRAMES[request.frame].step_s,
            "there": self.history.rows(node.node_id, peer.node_id, request.link, request.frame),
            "back": self.history.rows(peer.node_id, node.node_id, request.link, request.frame),
        }

    @handles(requests.PlanLinks, require.no_user)
    async def preview(self, request: requests.PlanLinks) -> requests.LinkChangePreview:
        plan = self.changes.plan(request.links)
        if isinstance(plan, Move):
            return {"steps": list(plan.steps), "warnings": []}
        return {"steps": [step.title for step in plan.steps], "warnings": list(plan.warnings)}

    @handles(requests.ChangeLinks, require.root)
    async def change(self, request: requests.ChangeLinks) -> TaskStarted:
        return {"upid": self.changes.begin(request)}

    @handles(requests.HostNodeList, require.no_user)
    async def host_node_list(self, request: requests.HostNodeList) -> list[Node]:
        return list(self.link_repair.current().nodes())

    @handles(requests.RepairLinks, require.root)
    async def repair(self, request: requests.RepairLinks) -> requests.LinkChangePreview:
        if request.dry_run:
            await self.link_repair.plan(request.links)
        else:
            await self.link_repair.repair(request.links, request.user)
        steps: list[str] = [
            Message("Write the addresses to this host's corosync.conf, and restart corosync"),
            Message("Commit the file once the nodes have quorum"),
        ]
        return {"steps": steps, "warnings": []}

    @handles(requests.ConfirmLinks, require.root)
    async def confirm(self, request: requests.ConfirmLinks) -> None:
        await self.changes.host.confirm()

    @handles(requests.RevertLinks, require.root)
    async def revert(self, request: requests.RevertLinks) -> None:
        if await self.changes.host.trial() is None:
            raise NotFound(Message("No link change is pending."))
        await self.changes.host.go_back()

    @handles(requests.LinkTrial, require.no_user)
    async def pending_change(self, request: requests.LinkTrial) -> LinkTrialState | None:
        return self.changes.shown()


def _link_rows(document: Document, states: Mapping[int, tuple[LinkState, ...]]) -> Iterator[LinkRow]:
    nodes = document.nodes()
    addresses = {(node.node_id, link.number): link.address for node in nodes for link in node.links}
    for node in nodes:
        measured = {(state.peer_id, state.link): state for state in states[node.node_id]}
        for link, peer in product(node.links, (each for each in nodes if each is not node)):
            state = measured.get((peer.node_id, link.number))
            yield {
                "node": node.name,
                "peer": peer.name,
                "link": link.number,
                "address": link.address,
                "peer_address": (state.peer_address if state else "") or addresses.get((peer.node_id, link.number), ""),
                "connected": state.connected if state else None,
                "latency_us": state.latency_us if state else None,
                "latency_ave_us": state.latency_ave_us if state else None,
                "latency_max_us": state.latency_max_us if state else None,
                "loss": state.loss if state else None,
                "retries": state.retries if state else None,
                "flaps": state.flaps if state else None,
                "mtu": state.mtu if state else None,
            }
