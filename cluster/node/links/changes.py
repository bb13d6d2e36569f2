"""Starts link changes, and reverts those that are not confirmed in time.

While the store is writable, the member with the lowest ID reverts. A node without quorum writes the fallback to its own
disk and reloads corosync, so that nodes that the new links have separated meet again on the old ones."""

from __future__ import annotations

import asyncio
import logging
import time
import uuid
from collections.abc import Callable

from cluster.control.link_requests import ChangeLinks
from cluster.corosync import conf
from cluster.errors import QuireError
from cluster.membership.links import trial as link_trial
from cluster.membership.links.change import change_links, undo_steps
from cluster.membership.links.move_node import Move, plan_move
from cluster.membership.links.plan import LinkPlan, parse_link_spec, plan_links, way_back
from cluster.membership.links.trial import Trial
from cluster.membership.workflow.clock import SystemClock
from cluster.membership.workflow.journal import Journal
from cluster.membership.workflow.steps import INTERRUPTED, roll_back
from cluster.message import joined
from cluster.model import LinkTrialState
from cluster.node.engine.corosync_files import write_durably
from cluster.node.lifecycle import NodeService
from cluster.node.links.host import NodeLinkHost
from cluster.node.membership.preconditions import cluster_document
from cluster.node.membership.workflows import Workflows
from cluster.node.options import Options
from cluster.node.status.board import Board
from cluster.node.store.local_store import LocalStore
from cluster.node.tasks.task_runner import TaskContext, TaskRunner
from cluster.replica.machine import CONFIGURATION

POLL_S = 0.25
OTHERS_S = 15.0  # how long the other members wait before they revert in the first one's place
ALONE_AGAIN_S = 3.0
REPORT_REVERT_S = 600.0  # how long a revert is reported

log = logging.getLogger(__name__)


class LinkChanges(NodeService):
    """`on_change` is called when the result of `shown` changes."""

    def __init__(
        self,
        options: Options,
        local_store: LocalStore,
        board: Board,
        host: NodeLinkHost,
        workflows: Workflows,
        tasks: TaskRunner,
        on_change: Callable[[], None],
    ) -> None:
        self.host = host
        self._options, self._local_store, self._board = options, local_store, board
        self._workflows, self._tasks, self._on_change = workflows, tasks, on_change
        self._journal = Journal(options.state_dir / "links.json")
        self._pending: tuple[Trial, float] | None = None  # the trial, and when it is over on this node's clock
        self._reverted: LinkTrialState | None = None
        self._alone_s = 0.0

    def plan(self, links: dict[int, str]) -> LinkPlan | Move:
        """Raises InvalidInput, NotInCluster, NotFound, Conflict."""
        document = cluster_document(self._local_store)
        loopback = self._options.engine != "corosync"
        wanted = [parse_link_spec(number, text, allow_loopback=loopback) for number, text in sorted(links.items())]
        online = {node.name for node in document.nodes() if node.node_id in self._board.members}
        return plan_move(document, wanted, online | {self._options.name}) or plan_links(document, wanted)

    def begin(self, request: ChangeLinks) -> str:
        """Returns the task's UPID."""
        plan = self.plan(request.links)
        if isinstance(plan, Move):
            return self._workflows.move(plan, request.user)
        link_trial.check_none(self._local_store.tree)
        wanted, fallback = conf.render(plan.steps[-1].document), conf.render(plan.fallback)
        lasts_s = link_trial.lasts_s(request.confirm_s, len(plan.steps))
        trial = Trial(uuid.uuid4().hex, request.user, time.time() + lasts_s, lasts_s, fallback, wanted)

        async def work(context: TaskContext) -> None:
            await change_links(self.host, plan, trial, request.at_once, self._journal, context, SystemClock())

        return self._tasks.start("clusterlinks", "", request.user, work)

    async def watch(self) -> None:
        await self._conclude_interrupted()
        while True:
            await asyncio.sleep(POLL_S)
            try:
                await self._enforce_timeout(time.monotonic())
            except QuireError as error:
                log.warning("Could not restore the previous links yet: %s", error.message)

    async def _enforce_timeout(self, now_s: float) -> None:
        local_store = self._local_store
        if not (local_store.is_open and local_store.clustered):
            self._pending = self._reverted = None
            return
        trial = link_trial.decode(local_store.tree.read(link_trial.PATH))
        if trial is None:
            self._is_over(time.time())
            return
        if self._pending is None or self._pending[0].id != trial.id:
            self._pending, self._reverted = (trial.from_now(time.time()), now_s + trial.lasts_s), None
            self._on_change()
        late_s = now_s - self._pending[1]
        if late_s < 0:
            return
        if local_store.replica.writable:
            first = min(self._board.members, default=0) == local_store.replica.node_id
            if first or late_s > OTHERS_S:
                await self.host.go_back()
        elif now_s >= self._alone_s:
            self._alone_s = now_s + ALONE_AGAIN_S
            await self._go_back_alone(trial)

    def _is_over(self, unix_s: float) -> None:
        """Reports a reverted change for a while."""
        pending, self._pending = self._pending, None
        if pending is not None and self._local_store.tree.read(CONFIGURATION) == pending[0].fallback.encode():
            self._reverted = LinkTrialState(pending[0].user, pending[0].deadline_s, unix_s)
            self._on_change()
        elif self._reverted is not None and unix_s > (self._reverted.back_s or 0.0) + REPORT_REVERT_S:
            self._reverted = None
            self._on_change()

    async def _go_back_alone(self, trial: Trial) -> None:
        """The store is reverted later, once it is writable."""
        path, local, fallback = self._options.configuration, self._local_store.own_copy(), conf.parse(trial.fallback)
        if local is None or not link_trial.is_on_trial(trial, local):
            return
        log.warning("The link change was not confirmed and this node has no quorum; reverting locally.")
        for document in way_back(local, fallback):
            write_durably(path, conf.render(document).encode(), 0o644)
            await self._local_store.connection.engine.reload()

    async def _conclude_interrupted(self) -> None:
        record = self._journal.read()
        if record is not None:
            rollback = await roll_back(undo_steps(self.host, at_start=True), record, self._journal)
            self._tasks.conclude(record.upid, rollback.lines, joined([INTERRUPTED, rollback.outcome]))

    def shown(self) -> LinkTrialState | None:
        """The pending change, or one that was reverted recently."""
        local_store = self._local_store
        trial = link_trial.decode(local_store.tree.read(link_trial.PATH)) if local_store.is_open else None
        if trial is not None and self._pending is not None and self._pending[0].id == trial.id:
            trial = self._pending[0]  # with the deadline by this node's clock
        return LinkTrialState(trial.user, trial.deadline_s) if trial is not None else self._reverted
