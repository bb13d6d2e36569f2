"""Changes of links as this node runs them: begun as a task, confirmed or taken back, and ended when their time is over.

The guard runs on every node. When a trial is over it is the store's to go back while it can be written; the node with
the lowest id does that. A node without quorum writes the agreed fallback to its own disk and has its corosync read it,
so that nodes which do not hear each other over the new links meet again on the old ones.
"""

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
from cluster.membership.links.plan import LinkPlan, plan_links, read_wish, way_back
from cluster.membership.links.trial import Trial
from cluster.membership.workflow.clock import SystemClock
from cluster.membership.workflow.journal import Journal
from cluster.membership.workflow.steps import take_back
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

LOOK_EVERY_S = 0.25
OTHERS_S = 15.0  # how much later another node than the first one goes back, for the case that it cannot
ALONE_AGAIN_S = 3.0
BACK_TOLD_S = 600.0  # how long pages say that a change went back

log = logging.getLogger(__name__)


class LinkChanges(NodeService):
    """`host` is also what confirms and goes back on request. `news` is called when `shown` has changed."""

    def __init__(
        self,
        options: Options,
        local_store: LocalStore,
        board: Board,
        host: NodeLinkHost,
        workflows: Workflows,
        tasks: TaskRunner,
        news: Callable[[], None],
    ) -> None:
        self.host = host
        self._options, self._local_store, self._board = options, local_store, board
        self._workflows, self._tasks, self._news = workflows, tasks, news
        self._journal = Journal(options.state_dir / "links.json")
        self._heard: tuple[Trial, float] | None = None  # the trial, and when it is over on this node's clock
        self._back: LinkTrialState | None = None
        self._alone_s = 0.0

    # --- asked by users -----------------------------------------------------------------------------------------------

    def plan(self, wishes: dict[int, str]) -> LinkPlan | Move:
        """Raises InvalidInput, NotInCluster, NotFound, Conflict."""
        document = cluster_document(self._local_store)
        loopback = self._options.engine != "corosync"
        wanted = [read_wish(number, text, allow_loopback=loopback) for number, text in sorted(wishes.items())]
        online = {node.name for node in document.nodes() if node.node_id in self._board.members}
        return plan_move(document, wanted, online | {self._options.name}) or plan_links(document, wanted)

    def begin(self, request: ChangeLinks) -> str:
        """→ the task's UPID. Raises what `plan` raises, Busy."""
        plan = self.plan(request.links)
        if isinstance(plan, Move):
            return self._workflows.move(plan, request.user)
        link_trial.check_none(link_trial.decode(self._local_store.tree.read(link_trial.PATH)))
        wanted, fallback = conf.render(plan.steps[-1].document), conf.render(plan.fallback)
        lasts_s = link_trial.lasts_s(request.confirm_s, len(plan.steps))
        trial = Trial(uuid.uuid4().hex, request.user, time.time() + lasts_s, lasts_s, fallback, wanted)

        async def work(context: TaskContext) -> None:
            await change_links(self.host, plan, trial, request.at_once, self._journal, context, SystemClock())

        return self._tasks.start("clusterlinks", "", request.user, work)

    # --- the guard ----------------------------------------------------------------------------------------------------

    async def watch(self) -> None:
        await self._conclude_interrupted()
        while True:
            await asyncio.sleep(LOOK_EVERY_S)
            try:
                await self._look(time.monotonic())
            except QuireError as error:
                log.warning("The former links could not be put back yet: %s", error.message)

    async def _look(self, now_s: float) -> None:
        local_store = self._local_store
        if not (local_store.is_open and local_store.clustered):
            self._heard = self._back = None
            return
        trial = link_trial.decode(local_store.tree.read(link_trial.PATH))
        if trial is None:
            self._is_over(time.time())
            return
        if self._heard is None or self._heard[0].id != trial.id:
            left_s = min(float(trial.lasts_s), max(0.0, trial.deadline_s - time.time()))
            self._heard, self._back = (trial, now_s + left_s), None
        late_s = now_s - self._heard[1]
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
        """Nothing is on trial. Of what did not stay pages tell for a while."""
        heard, self._heard = self._heard, None
        if heard is not None and self._local_store.tree.read(CONFIGURATION) != heard[0].wanted.encode():
            self._back = LinkTrialState(heard[0].user, heard[0].deadline_s, unix_s)
            self._news()
        elif self._back is not None and unix_s > (self._back.back_s or 0.0) + BACK_TOLD_S:
            self._back = None
            self._news()

    async def _go_back_alone(self, trial: Trial) -> None:
        """Without quorum. The store follows as soon as it can be written again."""
        path = self._options.configuration
        if not path.exists() or path.read_bytes() == trial.fallback.encode():
            return
        log.warning("The change of links was not confirmed and this node has no quorum: it goes back by itself.")
        for document in way_back(conf.parse(path.read_bytes()), conf.parse(trial.fallback)):
            write_durably(path, conf.render(document).encode(), 0o644)
            await self._local_store.connection.engine.reload()

    async def _conclude_interrupted(self) -> None:
        record = self._journal.read()
        if record is not None:
            back = await take_back(undo_steps(self.host, at_start=True), record, self._journal)
            said = "The daemon stopped during this task. " + back.outcome
            self._tasks.conclude(record.upid, back.lines, said)

    def shown(self) -> LinkTrialState | None:
        """The trial under way, or one that went back lately, for pages."""
        local_store = self._local_store
        trial = link_trial.decode(local_store.tree.read(link_trial.PATH)) if local_store.is_open else None
        return LinkTrialState(trial.user, trial.deadline_s) if trial is not None else self._back
