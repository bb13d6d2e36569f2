"""The task of one node in one attempt. On the node that started the attempt, it also logs the other nodes' progress."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from collections.abc import Callable
from functools import partial

from cluster.ceph.operations import record
from cluster.ceph.operations.record import LOCK_OWNER, Operation, Step
from cluster.ceph.operations.titles import title
from cluster.deadline import wait_for_event
from cluster.disk_space import disk_fault
from cluster.errors import NoQuorum, OutcomeUnknown, QuireError, TaskFailed
from cluster.message import Message, clipped
from cluster.node.ceph.operations import progress
from cluster.node.ceph.operations.environment import OperationEnvironment
from cluster.node.ceph.operations.journal import Journal
from cluster.node.ceph.operations.steps.run import Run
from cluster.node.ceph.operations.steps.table import ACTIONS
from cluster.node.tasks.task_runner import TaskContext

RECHECK_S, READ_ONLY_S = 1.0, 600.0
LATE_S = 6 * 3600  # the cluster was switched off, or the record comes from a backup
MESSAGE_MAX = 1000

log = logging.getLogger(__name__)


async def release_lock(env: OperationEnvironment) -> None:
    """A failed operation does not keep the lock, because its repair may need a restart or a reboot."""
    operation, holder = record.read(env.store.tree), env.ceph.lock.holder()
    if holder and holder.is_durable and not (operation and operation.is_running):
        await env.ceph.lock.release(LOCK_OWNER)


class Worker:
    def __init__(
        self, env: OperationEnvironment, journal: Journal, operation: Operation, is_exiting: Callable[[], bool]
    ) -> None:
        self._env, self._journal, self._operation, self._is_exiting = env, journal, operation, is_exiting
        self._node, self._follows = env.node, operation.status.node == env.node
        self._step: asyncio.Task[None] | None = None
        self._logged = {node: operation.position(node).done for node in operation.nodes}

    async def run(self, task: TaskContext) -> None:
        try:
            try:
                await self._introduce(task)
                await self._follow(task)
            finally:
                await self._interrupt()
        except asyncio.CancelledError:
            if self._is_exiting() or self._env.is_shutting_down():
                task.log("The operation continues when this node's daemon has started again.")
            else:  # not a cancellation, which may destroy OSDs and requires root@pam
                await self._fail(Message("The task was stopped."))
            raise
        finally:
            with contextlib.suppress(QuireError):
                await release_lock(self._env)
            self._env.ceph.watch.refresh_soon()

    async def _introduce(self, task: TaskContext) -> None:
        if self._operation.status.state == "ended":  # its cleanup was skipped
            task.warn(self._operation.status.message)
        for line in self._operation.plan.notes if self._follows else ():
            task.log(line)
        latest = self._journal.latest(self._operation)
        if latest and time.time() - latest.status.changed > LATE_S:
            await self._fail(Message("The operation was interrupted hours ago. Retry it if it is still wanted."))
        await self._journal.change(self._operation, lambda each: each.with_position(self._node, upid=task.upid))

    async def _follow(self, task: TaskContext) -> None:
        writable_s = time.monotonic()
        while True:
            self._journal.changed.clear()
            if self._step and self._step.done():
                self._step.result()
                self._step = None
            if (operation := self._journal.latest(self._operation)) is None:
                if self._operation.status.state == "ended" or not (self._follows or self._step):
                    return
                raise TaskFailed(Message("The operation was canceled or restarted."))
            self._operation = operation
            self._report(task)
            if self._step is None and self._is_over():
                return
            if self._env.can_work():
                writable_s = time.monotonic()
                if self._step is None and (step := operation.current.get(self._node)):
                    self._step = asyncio.create_task(self._carry_out(task, operation, step))
                    self._step.add_done_callback(lambda _: self._journal.changed.set())
            elif time.monotonic() - writable_s > READ_ONLY_S:
                raise TaskFailed(Message("The operation continues when this node has quorum again."))
            await wait_for_event(self._journal.changed, RECHECK_S)

    def _is_over(self) -> bool:
        """Raises TaskFailed."""
        operation, status = self._operation, self._operation.status
        is_involved = self._follows or bool(operation.remaining(self._node))
        if status.state == "failed" and is_involved:
            raise TaskFailed(status.message)
        return not (is_involved and operation.is_running)

    def _report(self, task: TaskContext) -> None:
        operation = self._operation
        for node in operation.nodes if self._follows else ():
            done = operation.position(node).done
            for step in operation.steps[node][self._logged[node] : done]:
                task.log(f"{node}: {title(step)}: done")
            self._logged[node] = done
        if current := operation.current.get(self._node) or next(iter(operation.current.values()), None):
            shown, state = (title(current), progress.percent(operation) / 100), self._env.tasks.status(task.upid)
            if shown != (state.step, state.progress):
                task.step(*shown)

    async def _carry_out(self, task: TaskContext, operation: Operation, step: Step) -> None:
        outcome = partial(Operation.advanced, node=self._node, done=operation.position(self._node).done + 1)
        try:
            task.log(f"{self._node}: {title(step)}")
            await self._lock(operation)
            await ACTIONS[step.action](Run(self._env, self._journal, operation, step, task.log, task.warn))
        except (NoQuorum, OutcomeUnknown) as error:
            task.log(f"The step will be repeated: {error.message}")
            await asyncio.sleep(RECHECK_S)
            return
        except QuireError as error:
            if self._env.is_shutting_down():
                return
            outcome = partial(Operation.failed, node=self._node, reason=clipped(error.message, MESSAGE_MAX))
        except Exception as error:  # otherwise the step would be repeated forever
            log.exception("A step of the Ceph operation failed unexpectedly")
            reason = disk_fault(error) or f"internal error ({type(error).__name__}), see the daemon's log"
            outcome = partial(Operation.failed, node=self._node, reason=reason)
        with contextlib.suppress(NoQuorum, OutcomeUnknown):
            await self._journal.change(operation, outcome)

    async def _lock(self, operation: Operation) -> None:
        lock = self._env.ceph.lock
        holder = lock.holder()
        if not (holder and holder.owner == LOCK_OWNER and holder.is_durable and holder.node in self._env.online()):
            async with lock.held(LOCK_OWNER, operation.title):  # waits for a single step of the API
                await lock.acquire(LOCK_OWNER, operation.title)

    async def _interrupt(self) -> None:
        if self._step:
            self._step.cancel()
            await asyncio.gather(self._step, return_exceptions=True)

    async def _fail(self, reason: str) -> None:
        await self._journal.change(self._operation, partial(Operation.failed, node=self._node, reason=reason))
