"""Keeps one task running on this node while an operation needs it, and fails the operation if a node stays offline."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Callable
from functools import partial

from cluster.ceph.operations.record import Operation
from cluster.errors import NotFound, QuireError
from cluster.message import Message
from cluster.node.ceph.operations.environment import OperationEnvironment
from cluster.node.ceph.operations.journal import Journal
from cluster.node.ceph.operations.steps.restarts import clear_flag
from cluster.node.ceph.operations.worker import Worker, release_lock

OFFLINE_S, INTERRUPT_S = 600.0, 120.0
TASK_TYPES = {
    "deploy": "cephdeploy",
    "add-disks": "cephadddisks",
    "add-node": "cephaddnode",
    "replace-disk": "cephreplacedisk",
    "retire-node": "cephretirenode",
    "restart": "srvrestart",
}


class Driver:
    def __init__(self, env: OperationEnvironment, journal: Journal, is_exiting: Callable[[], bool]) -> None:
        self._env, self._journal, self._is_exiting = env, journal, is_exiting
        self._upid, self._key, self._starting = "", ("", 0), asyncio.Lock()
        self._offline_since_s: dict[tuple[object, str], float] = {}

    async def tick(self) -> None:
        operation, node = self._journal.read(), self._env.node
        if operation is None or not operation.is_running:
            await release_lock(self._env)
            return
        if (operation.remaining(node) or operation.status.node == node) and not self._is_exiting():
            await self.task_for(operation, renew=True)
        await self._supervise(operation)

    async def task_for(self, operation: Operation, *, renew: bool = False) -> str:
        """The task of an earlier attempt ends first, so a node is never in two steps."""
        async with self._starting:
            if self._key == operation.key and (not renew or self._has_task()):
                return self._upid
            if self._has_task():
                await self._env.tasks.wait(self._upid, INTERRUPT_S)
            plan, work = operation.plan, Worker(self._env, self._journal, operation, self._is_exiting).run
            type_ = "cephcancel" if plan.is_cleanup else TASK_TYPES[plan.kind]
            self._upid, self._key = (
                self._env.tasks.start(type_, plan.subject, operation.status.user, work),
                operation.key,
            )
            return self._upid

    def _has_task(self) -> bool:
        with contextlib.suppress(NotFound):
            return self._env.tasks.status(self._upid).end_time_s is None
        return False

    async def _supervise(self, operation: Operation) -> None:
        now_s, absent = time.monotonic(), sorted(operation.current.keys() - self._env.online())
        keys = [(operation.key, node) for node in absent]
        self._offline_since_s = {key: self._offline_since_s.get(key, now_s) for key in keys}
        for (_, node), since_s in self._offline_since_s.items():
            if now_s - since_s < OFFLINE_S:
                continue
            if (step := operation.current[node]).noout:
                with contextlib.suppress(QuireError):  # a cancellation tries again
                    await clear_flag(self._env.ceph.client, step.daemon)
            reason = Message("The node has been offline for {minutes} minutes.", minutes=round(OFFLINE_S / 60))
            await self._journal.change(operation, partial(Operation.failed, node=node, reason=reason))
