"""The event service: this node's recorder, the events of the other nodes, and the timeline of all of them."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Sequence

from cluster.control import peer
from cluster.control.event_requests import ClusterEvents, NodeView, Timeline
from cluster.errors import PeerError, wrong_field
from cluster.events import activity, timeline
from cluster.events.causes import Placed
from cluster.events.partitions import partitions
from cluster.events.recorded import KINDS, Recorded
from cluster.message import Message
from cluster.model import ClusterState, NodeState, TaskState
from cluster.node.events import peer_events
from cluster.node.events.recorder import KEPT, Recorder
from cluster.node.lifecycle import NodeService
from cluster.node.options import Options
from cluster.node.status.board import Board
from cluster.node.status.messages import Sampled
from cluster.node.status.publisher import Publisher
from cluster.node.store.local_store import LocalStore
from cluster.node.tasks.guest_names import guest_name
from cluster.replica.effects import Committed

CONNECT_S = 0.8
FORMS = ("", "csv", "json")


class EventTimeline(NodeService):
    """`name_of` maps a node ID to its name, or to None if it is not a member."""

    def __init__(
        self,
        options: Options,
        local_store: LocalStore,
        board: Board,
        publisher: Publisher,
        name_of: Callable[[int], str | None],
        corosync_key: Callable[[], bytes],
        monotonic_s: Callable[[], float] = time.monotonic,
    ) -> None:
        self._name, self._local_store, self._board, self._publisher = options.name, local_store, board, publisher
        self._name_of, self._corosync_key = name_of, corosync_key
        self.recorder = Recorder(options.name, options.state_dir / "flight", time.time, monotonic_s, self._recorded)
        self.others = peer_events.PeerEvents(self._ask, time.time, monotonic_s)
        board.subscribe(Sampled, lambda node_id, sample: self._hear(node_id, sample.recorded))

    # --- what happens -----------------------------------------------------------------------------------------------

    def shown(self, state: ClusterState) -> None:
        self.recorder.shown(state)

    def committed(self, changes: tuple[Committed, ...]) -> None:
        state = self._publisher.state
        names = {node.node_id: node.name for node in state.nodes} if state is not None else {}
        self.recorder.committed(changes, {self._local_store.replica.node_id: self._name} | names)

    def task(self, state: TaskState) -> None:
        self.recorder.task(state)

    async def startup(self) -> None:
        self.recorder.begin()

    async def close(self) -> None:
        await self.recorder.close()

    async def watch(self) -> None:
        await self.recorder.watch()

    def _recorded(self, event: Recorded) -> None:
        self._publish(self._name, event.number)

    def _hear(self, node_id: int, number: int) -> None:
        name = self._name_of(node_id)
        if number and name is not None and name != self._name and self.others.hear(name, number):
            self._publish(name, number)

    def _publish(self, name: str, number: int) -> None:
        self._publisher.publish("event", {"node": name, "number": number})

    # --- asking -----------------------------------------------------------------------------------------------------

    async def _ask(self, node_id: int, body: bytes) -> bytes:
        announcement = self._board.card(node_id).announcement
        if announcement is None:
            raise PeerError(Message("The node has not announced its address yet."))
        return await peer.fetch(
            announcement.address,
            announcement.port,
            announcement.fingerprint,
            self._local_store.replica.node_id,
            self._corosync_key(),
            body,
            path=peer.EVENTS_PATH,
            deadline_s=peer_events.ASK_S,
            size_max=peer_events.ANSWER_BYTES_MAX,
            connect_s=CONNECT_S,
        )

    async def events(
        self, request: ClusterEvents, may_audit: Callable[[int], bool], logged: Sequence[Placed]
    ) -> Timeline:
        """`may_audit` takes a guest's ID, and `logged` are entries of the cluster log. Raises InvalidInput."""
        if request.severity not in ("", *activity.SEVERITIES):
            raise wrong_field("severity", "must be info, warning or error")
        if unknown := sorted(set(request.kinds).difference(KINDS)):
            raise wrong_field("kind", f"there is no kind {unknown[0][:40]!r}; use one of {', '.join(KINDS)}")
        if request.form not in FORMS:
            raise wrong_field("form", "must be csv or json")
        state = self._publisher.state
        nodes = state.nodes if state is not None else ()
        await self.others.refresh(nodes)
        views = {self._name: tuple(self.recorder.events)}
        views |= {node.name: tuple(self.others.of(node.name).events) for node in nodes if not node.local}
        placed = timeline.place(views)
        limit = min(request.limit, KEPT)
        chosen = timeline.Chosen(
            frozenset(request.kinds),
            frozenset(request.nodes),
            request.since_s,
            request.until_s,
            limit,
            request.severity,
            request.vmid,
            request.search,
            request.activity,
        )
        guests = {activity.guest_id(one.event) for one in placed} - {0}
        names = {vmid: guest_name(self._local_store.tree, vmid) for vmid in guests if may_audit(vmid)}

        def visible_name(vmid: int, recorded: str) -> str:
            return (recorded or names[vmid]) if vmid in names else ""

        # A search words every event of every node.
        rows = await asyncio.to_thread(timeline.rows, [*placed, *logged], chosen, visible_name)
        result = Timeline(
            now_s=time.time(),
            nodes=[self._view(node) for node in nodes],
            events=rows,
            partings=partitions(placed)[:20],
        )
        if request.form:
            text = timeline.as_csv(result["events"]) if request.form == "csv" else timeline.as_json(result)
            return {**result, "events": [], "text": text}
        return result

    def _view(self, node: NodeState) -> NodeView:
        if node.local:
            return NodeView(name=node.name, online=True, known=True, since_s=None, reason="")
        log = self.others.of(node.name)
        since_s = None if log.answers else log.heard_s or node.since_s
        return NodeView(name=node.name, online=bool(node.online), known=log.answers, since_s=since_s, reason=log.reason)
