"""Runs the workflows of `cluster/membership/` as tasks, one at a time. Methods that start a task return its UPID."""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Awaitable, Callable, Mapping
from functools import partial

from msgspec.structs import asdict

from cluster.access.names import ROOT
from cluster.control.check_requests import CheckJoin
from cluster.control.membership_requests import (
    AddedNode,
    AddNode,
    CreateCluster,
    JoinCluster,
    LeaveCluster,
    Preview,
    RemovalResult,
    RemoveNode,
    Rename,
    RetireNode,
    UndoableJoin,
    UndoAddNode,
    UndoJoin,
    UndoRemoval,
)
from cluster.control.peer import Peer
from cluster.control.token_requests import TokenAdd
from cluster.corosync import conf
from cluster.errors import Conflict, NoQuorum, NotInCluster, QuireError
from cluster.membership import ceph
from cluster.membership.configuration import read_configuration
from cluster.membership.create import CreatePlan, create, plan_create, preview_create
from cluster.membership.host import Host
from cluster.membership.join.add_node import Additions
from cluster.membership.join.plan import JoinPlan, plan_join
from cluster.membership.join.tokens import JoinToken, JoinTokens
from cluster.membership.join.undo import JoinMemory
from cluster.membership.join.workflow import join, preview_join
from cluster.membership.links.move_node import Move, move_node
from cluster.membership.removal.leave import leave, preview_leave, undo_join
from cluster.membership.removal.remove_node import read_plan, remove_node
from cluster.membership.removal.retire import retire_node
from cluster.membership.removal.retired import predecessor
from cluster.membership.removal.undo import undo_removal
from cluster.membership.rename.workflow import plan_rename, preview_rename, rename
from cluster.membership.resume import resume_or_undo
from cluster.membership.workflow.clock import Clock, SystemClock
from cluster.membership.workflow.journal import Journal, replace_durably
from cluster.message import Message
from cluster.model import Link
from cluster.node.lifecycle import NodeService
from cluster.node.options import Options
from cluster.node.signals import AsyncSignal
from cluster.node.tasks.task_runner import TaskContext, TaskRunner
from cluster.replica.machine import CONFIGURATION

WATCH_EVERY_S = 1.0
RESUME_AGAIN_S = 30.0  # between attempts to notify a peer
CHECKED_NAME = "checked"  # a placeholder: a preflight check has no cluster name yet
BUSY = Message("This node is creating, joining or leaving a cluster right now. Wait for that task to end.")

Planned = CreateCluster | JoinCluster | LeaveCluster | AddNode | Rename
Work = Callable[[TaskContext, Clock], Awaitable[None]]
Prepare = Callable[[TaskContext], Awaitable[None]]  # runs first in the task, and may take hours

log = logging.getLogger(__name__)


class Workflows(NodeService):
    """`running` is set while a workflow changes this node's own membership."""

    def __init__(self, options: Options, host: Host, tasks: TaskRunner, running: asyncio.Event) -> None:
        self._running = running
        self._options, self._host, self._tasks = options, host, tasks
        self._clock = SystemClock()
        self._journal = Journal(options.journal)
        self._memory = JoinMemory(options.state_dir / "joined.json", options.backup_dir)
        self._additions = Additions(host, options.state_dir / "pending.json", self._clock)
        self._replacing = options.state_dir / "replacing"  # exists until a replacement's disks are checked
        self.after_replacement: list[Callable[[TaskContext], Awaitable[None]]] = []
        self.joining: AsyncSignal[[TaskContext]] = AsyncSignal()  # the checks of a join have passed
        self.entered: AsyncSignal[[TaskContext, bool]] = AsyncSignal()  # True after a join, False after a creation

    @property
    def busy(self) -> bool:
        return self._running.is_set()

    @property
    def has_unfinished(self) -> bool:
        """Whether a workflow is running, or its rollback has yet to reach the peer."""
        return self._journal.read() is not None

    def create(self, request: CreateCluster) -> str:
        plan = self._checked_create(request)

        async def work(context: TaskContext, clock: Clock) -> None:
            await create(self._host, plan, self._journal, context, clock)
            await self.entered.emit(context, False)

        return self._begin("clustercreate", plan.cluster_name, request.user, work)

    def join(self, request: JoinCluster) -> str:
        plan = self.checked_join(request)

        async def work(context: TaskContext, clock: Clock) -> None:
            if plan.replaces:
                replace_durably(self._replacing, b"")
            prepare = partial(self.joining.emit, context)
            await join(self._host, plan, self.peer, self._memory, self._journal, context, clock, prepare)
            await self.entered.emit(context, True)
            if plan.replaces:
                await self._finish_replacement(context, clock)

        return self._begin("clusterjoin", self._host.name if plan.replaces else "", request.user, work)

    async def _finish_replacement(self, context: TaskContext, _clock: Clock) -> None:
        if warning := await ceph.left_behind(self._host, self._host.name):
            context.warn(warning)
        try:
            for step in self.after_replacement:
                await step(context)
        except QuireError as error:
            context.warn(f"The disks were not checked: {error.message} See Guests → Missing disks.")
        self._replacing.unlink(missing_ok=True)

    async def _resume_replacement(self) -> None:
        if await self._host.store_read(CONFIGURATION) is None:  # the join was rolled back
            self._replacing.unlink(missing_ok=True)
        else:
            self._begin("clusterjoin", self._host.name, ROOT, self._finish_replacement)

    def leave(self, request: LeaveCluster, prepare: Prepare | None = None) -> str:
        work = partial(leave, self._host, request.force, self._journal, even_if_alive=request.even_if_alive)
        if prepare is None:
            return self._begin("clusterleave", "", request.user, work)

        async def prepared(context: TaskContext) -> None:
            await prepare(context)
            self._claim()
            await self._exclusively(work, context)

        return self._tasks.start("clusterleave", "", request.user, prepared)

    async def preview(self, request: Planned) -> Preview:
        if self.busy:
            return Preview((), obstacle=BUSY)
        if isinstance(request, CreateCluster):
            return await preview_create(self._host, self._checked_create(request), request.user, self._clock)
        if isinstance(request, JoinCluster):
            return await preview_join(self._host, self.checked_join(request), self.peer, request.user, self._clock)
        if isinstance(request, LeaveCluster):
            return await preview_leave(self._host, request.force, request.user, self._clock, request.even_if_alive)
        if isinstance(request, Rename):
            plan = plan_rename(request.node, request.name)
            return await preview_rename(self._host, plan, request.user, self._clock)
        try:
            planned = await self.add_node(request, request.user, dry_run=True)
        except (Conflict, NoQuorum, NotInCluster) as error:
            return Preview((), obstacle=error.message)
        return Preview((f"Add {request.node} to corosync.conf, pending its join.",), planned.warnings)

    def _checked_create(self, request: CreateCluster) -> CreatePlan:
        return plan_create(
            self._host, request.clustername, request.links, request.nodeid, request.votes, request.token_coefficient
        )

    def checked_create_links(self, links: Mapping[int, str]) -> tuple[Link, ...]:
        return plan_create(self._host, CHECKED_NAME, links).links

    def checked_join(self, request: CheckJoin | JoinCluster) -> JoinPlan:
        full = request if isinstance(request, JoinCluster) else JoinCluster(**asdict(request))
        return plan_join(
            self._host,
            hostname=full.hostname,
            fingerprint=full.fingerprint,
            password=full.password,
            links=full.links,
            nodeid=full.nodeid,
            votes=full.votes,
            force=full.force,
            token=full.token,
            cluster_uuid=full.cluster_uuid,
            brings=full.brings,
            witness=full.witness,
            replaces=full.replace,
        )

    async def undo_join(self, request: UndoJoin) -> str:
        joined = await self._memory.to_undo(self._host, self._clock.unix_s())
        await ceph.check_unused(self._host, self._host.name)
        work = partial(undo_join, self._host, joined, self._memory, request.force, self._journal)
        return self._begin("clusterundojoin", joined.cluster, request.user, work)

    async def joined(self) -> UndoableJoin | None:
        """The join that can still be undone."""
        last = await self._memory.joined(self._host, self._clock.unix_s())
        if last is None:
            return None
        return {
            "cluster": last.cluster,
            "time_s": last.time_s,
            "backup": last.backup,
            "undo_until_s": last.undo_until_s,
        }

    def rename(self, request: Rename) -> str:
        plan = plan_rename(request.node, request.name)
        work = partial(rename, self._host, plan, self._journal)
        return self._begin("clusterrename", plan.name, request.user, work)

    async def remove_node(
        self, request: RemoveNode, rotate_keys: Callable[[], Awaitable[None]], prepare: Prepare | None = None
    ) -> RemovalResult:
        if self.busy:
            raise Conflict(BUSY)
        remove = partial(
            remove_node, self._host, self._additions, self._clock, request.node, request.user, gone=request.gone
        )

        async def work(context: TaskContext) -> None:
            if prepare:
                await prepare(context)
            context.step(Message("Remove the node"), 0.2)
            for warning in await remove(context.log):
                context.warn(warning)
            context.step(Message("Rotate the keys"), 0.8)
            await rotate_keys()
            context.log("Rotate the ticket key: OK")
            context.log("If someone else gets the node's disks, use Rotate keys on the Cluster page.")
            context.log(f"{request.node} was removed from the cluster. The removal can be undone within 24 hours.")

        if request.task:
            await read_plan(self._host, request.node)
            return {"upid": self._tasks.start("clusterremove", request.node, request.user, work)}
        warnings = await remove()
        await rotate_keys()
        return {"warnings": list(warnings)}

    async def retire_node(self, request: RetireNode, *, may_declare_lost: bool) -> None:
        if self.busy:
            raise Conflict(BUSY)
        await retire_node(
            self._host,
            self._additions,
            self._clock,
            request.node,
            request.user,
            links=request.links,
            address=request.address,
            dry_run=request.dry_run,
            may_declare_lost=may_declare_lost,
        )

    def move(self, move: Move, user: str) -> str:
        async def work(context: TaskContext) -> None:
            await move_node(self._host, self._additions, self._clock, move, user, context.log)

        return self._tasks.start("clusterlinks", move.node.name, user, work)

    async def undo_removal(self, request: UndoRemoval) -> tuple[str, ...]:
        if self.busy:
            raise Conflict(BUSY)
        return await undo_removal(self._host, self._additions, self._clock, request.node, request.user)

    async def add_node(
        self, request: AddNode | TokenAdd, user: str, token: JoinToken | None = None, *, dry_run: bool = False
    ) -> AddedNode:
        return await self._additions.add(
            request.node,
            links=request.links,
            nodeid=request.nodeid,
            votes=request.votes,
            force=request.force,
            new_node_ip=request.new_node_ip,
            apiversion=request.apiversion,
            user=user,
            token=token,
            dry_run=dry_run,
        )

    async def installation_id(self, name: str) -> int:
        """The node ID that a replacement of `name` succeeds, or 0. A successor that is still joining does not count."""
        await self._additions.check()
        node = conf.parse((await read_configuration(self._host)).data).node(name)
        if (node is None or name in self._additions.pending) and (retired := await predecessor(self._host, name)):
            return retired.node_id
        return node.node_id if node else 0

    @property
    def tokens(self) -> JoinTokens:
        return self._additions.tokens

    async def undo_add_node(self, request: UndoAddNode) -> None:
        await self._additions.withdraw(request.node, request.undo_token.reveal())

    async def startup(self) -> None:
        """Rolls back an interrupted workflow."""
        await self._resume()
        self._tasks.abandon_interrupted()

    async def watch(self) -> None:
        """Tracks pending additions and reinstallation tokens, and retries notifying the peer of a failed join."""
        again_s = 0.0
        while True:
            await asyncio.sleep(WATCH_EVERY_S)
            await self._additions.check()
            if not self.busy:
                with contextlib.suppress(QuireError):  # retried
                    await self.tokens.revoke_obsolete()
            if not self.busy and self._journal.read() is not None and self._clock.monotonic_s() >= again_s:
                again_s = self._clock.monotonic_s() + RESUME_AGAIN_S
                await self._resume()
            if not self.busy and self._replacing.exists() and self._clock.monotonic_s() >= again_s:
                with contextlib.suppress(QuireError):  # retried
                    if (await self._host.store_state()).writable:
                        again_s = self._clock.monotonic_s() + RESUME_AGAIN_S
                        await self._resume_replacement()

    async def _resume(self) -> None:
        try:
            resumed = await resume_or_undo(self._journal, self._host, self.peer)
        except QuireError as error:
            log.error("Could not roll back an interrupted workflow: %s", error.message)
            return
        if resumed is not None:
            log.warning("An interrupted workflow: %s", " ".join((*resumed.lines, resumed.status)))
            self._tasks.conclude(resumed.upid, resumed.lines, resumed.status)

    def _begin(self, type_: str, id_: str, user: str, work: Work) -> str:
        self._claim()
        try:
            return self._tasks.start(type_, id_, user, partial(self._exclusively, work))
        except QuireError:
            self._running.clear()
            raise

    def _claim(self) -> None:
        if self.busy:
            raise Conflict(BUSY)
        self._running.set()

    async def _exclusively(self, work: Work, context: TaskContext) -> None:
        try:
            await work(context, self._clock)
        finally:
            self._running.clear()

    def peer(self, address: str, fingerprint: str) -> Peer:
        return Peer(address, self._options.port, fingerprint)
