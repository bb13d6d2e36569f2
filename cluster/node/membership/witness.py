"""Runs corosync-qdevice as the store specifies, publishes its state, and starts the witness tasks.

Each node reconciles once a second, so a node that was offline or joins later catches up on its own."""

from __future__ import annotations

import asyncio
import logging
import time
import uuid
from collections.abc import Awaitable, Callable

from cluster.control.membership_requests import Preview
from cluster.control.witness_requests import PlanWitness, RemoveWitness, SetUpWitness
from cluster.corosync import conf
from cluster.corosync.conf.device_edits import device_of
from cluster.corosync.qdevice_service import QdeviceService
from cluster.engine.quorum_options import quorum_options, witness_of
from cluster.errors import Conflict, QuireError, Unavailable
from cluster.health.what_if.quorum import Options as QuorumOptions
from cluster.membership.votes import witness_rule
from cluster.membership.votes.witness_rule import WitnessRecord, read_invitation
from cluster.membership.votes.witness_setup import (
    preview_removal,
    preview_set_up,
    remove_witness,
    set_up_witness,
    undo_steps,
)
from cluster.membership.workflow.clock import SystemClock
from cluster.membership.workflow.journal import Journal
from cluster.membership.workflow.steps import INTERRUPTED, roll_back
from cluster.message import Message, joined
from cluster.model import ClusterState, WitnessSeen, WitnessState
from cluster.node.lifecycle import NodeService
from cluster.node.membership import qdevice
from cluster.node.membership.host import NodeHost
from cluster.node.membership.witness_host import NodeWitnessHost
from cluster.node.options import Options
from cluster.node.status.board import Board
from cluster.node.status.messages import Witnessed, encode
from cluster.node.store.local_store import LocalStore
from cluster.node.tasks.task_runner import TaskContext, TaskRunner

POLL_S = 1.0
PUBLISH_EVERY_POLLS = 60
START_AGAIN_S = (1.0, 2.0, 5.0, 10.0)
BUSY = Message("The witness is being set up or removed right now. Wait for that task to end.")

log = logging.getLogger(__name__)


class Witness(NodeService):
    def __init__(
        self,
        options: Options,
        local_store: LocalStore,
        board: Board,
        host: NodeHost,
        tasks: TaskRunner,
        say: Callable[[bytes], None],
        state: Callable[[], ClusterState | None],
    ) -> None:
        self.host = NodeWitnessHost(host, local_store, board, state)
        self._options, self._local_store, self._board, self._tasks, self._say = options, local_store, board, tasks, say
        self._service = QdeviceService(options.configuration)
        self._journal = Journal(options.state_dir / "witness.json")
        self._seen, self._published = WitnessSeen(), WitnessSeen()
        self._starts, self._start_again_s = 0, 0.0
        self._task_runs = False
        board.member_joined.connect(self._publish)

    def set_up(self, request: SetUpWitness) -> str:
        """Returns the task's UPID."""
        read_invitation(request.invitation)
        if self._options.engine != "corosync":
            raise Conflict(Message("A witness needs real corosync; this node runs another engine."))

        async def work(context: TaskContext) -> None:
            await set_up_witness(
                self.host, request.invitation, request.force, self._journal, context, SystemClock(), uuid.uuid4().hex
            )

        return self._begin("clusterwitness", request.user, work)

    def remove(self, request: RemoveWitness) -> str:
        """Returns the task's UPID."""

        async def work(context: TaskContext) -> None:
            await remove_witness(self.host, self._journal, context, SystemClock())

        return self._begin("witnessremove", request.user, work)

    async def plan(self, request: PlanWitness) -> Preview:
        if request.remove:
            return await preview_removal(self.host, SystemClock(), request.user)
        return await preview_set_up(self.host, request.invitation, request.force, SystemClock(), request.user)

    def _begin(self, type_: str, user: str, work: Callable[[TaskContext], Awaitable[None]]) -> str:
        if self._task_runs:
            raise Conflict(BUSY)

        async def exclusive(context: TaskContext) -> None:
            try:
                await work(context)
            finally:
                self._task_runs = False

        upid = self._tasks.start(type_, "", user, exclusive)
        self._task_runs = True
        return upid

    async def watch(self) -> None:
        turn = 0
        while True:
            turn += 1
            await self._conclude_interrupted()
            trouble = ""
            try:
                await self._reconcile()
            except QuireError as error:
                trouble = error.message
                if trouble != self._seen.trouble:
                    log.warning("The witness: %s", trouble)
            self._seen = await self._read_status(trouble)
            if self._seen != self._published or turn % PUBLISH_EVERY_POLLS == 0:
                self._publish()
            await asyncio.sleep(POLL_S)

    async def _reconcile(self) -> None:
        local_store, service = self._local_store, self._service
        if not local_store.is_open or self._options.engine != "corosync" or local_store.replica.blank:
            return
        record, document = self._record(), self._local_store.document()
        if record is None or document is None or not local_store.is_listed:
            if service.mark:
                await service.stop()
                service.remove()
            return
        if service.mark != record.id:
            await service.stop()
            await service.install(record.id, record.ca, record.bundle)
        if device_of(document) is None or not local_store.connection.connected:
            self._starts = 0
            if device_of(document) is None and service.is_running():
                await service.stop()
        elif not service.is_running() and time.monotonic() >= self._start_again_s:
            self._start_again_s = time.monotonic() + START_AGAIN_S[min(self._starts, len(START_AGAIN_S) - 1)]
            self._starts += 1
            await self._start(document)

    async def _start(self, document: conf.Document) -> None:
        """The QDevice sends corosync's cluster name, which must be the one in its certificate."""
        loaded = await self._local_store.connection.engine.configuration()
        if loaded.cluster_name == document.cluster_name:
            await self._service.start()
        elif loaded.config_version == document.config_version and self._local_store.own_copy() == document:
            log.warning("Restarting corosync, which still has the cluster's former name.")
            await self._local_store.restart_engine()

    async def _read_status(self, trouble: str) -> WitnessSeen:
        before = self._seen
        try:
            status = await qdevice.status()
        except Unavailable as error:
            status, trouble = {}, trouble or error.message
        state = status.get("State", "")
        connected = state == "Connected"
        if connected:
            self._starts = 0
        since_s = before.since_s if connected == before.connected and before.since_s else time.time()
        return WitnessSeen(
            installed=self._service.installed,
            state=state,
            connected=connected,
            since_s=since_s,
            vote="(cast vote)" in status.get("Last poll call", ""),
            algorithm=status.get("Algorithm", ""),
            tie_breaker=status.get("Tie-breaker", ""),
            trouble=trouble,
            tls=status["TLS active"].startswith("Yes") if connected and "TLS active" in status else None,
        )

    def _publish(self) -> None:
        self._published = self._seen
        self._say(encode(Witnessed(self._seen)))

    async def _conclude_interrupted(self) -> None:
        """Rolls back an interrupted task as soon as the store is writable."""
        if self._task_runs or not self._local_store.is_open or not self._local_store.replica.writable:
            return
        record = self._journal.read()
        if record is not None:
            rollback = await roll_back(undo_steps(self.host), record, self._journal)
            outcome = rollback.outcome if record.workflow == "witness" else Message("Check the QDevice status.")
            self._tasks.conclude(record.upid, rollback.lines, joined([INTERRUPTED, outcome]))

    def _record(self) -> WitnessRecord | None:
        return witness_rule.decode(self._local_store.tree.read(witness_rule.PATH))

    def shown(self, state: ClusterState) -> WitnessState | None:
        """None on a stand-alone node."""
        document = self._local_store.document()
        if document is None:
            return None
        seen = {
            node.name: card.witness
            for node in state.nodes
            if node.online and (card := self._board.card(node.node_id)).witness is not None
        }
        return witness_state(document, self._record(), state, seen)


def witness_state(
    document: conf.Document, record: WitnessRecord | None, state: ClusterState, seen: dict[str, WitnessSeen]
) -> WitnessState:
    configured, options = witness_of(document), quorum_options(document)
    advice = witness_rule.advice(document, record)
    if (device := configured or record) is None:
        return WitnessState(advice=advice)
    by_node = tuple(sorted(seen.items()))
    connected = [one for _, one in by_node if one.connected]
    sinces = [one.since_s for _, one in by_node if one.since_s is not None and one.connected == bool(connected)]
    return WitnessState(
        host=device.host,
        algorithm=device.algorithm,
        configured_votes=options.qdevice_votes or 0,
        votes=device_votes(state, options),
        resting=configured is None,
        managed=record is not None,
        connected=bool(connected),
        since_s=max(sinces, default=None),
        seen=by_node,
        advice=advice,
    )


def device_votes(state: ClusterState, options: QuorumOptions) -> int:
    """The votes that corosync counts beyond those of the online nodes."""
    if state.quorum is None or not options.has_qdevice:
        return 0
    present = sum(node.votes for node in state.nodes if node.online)
    return min(max(0, state.quorum.total_votes - present), options.qdevice_votes or 0)
