"""The services and permission checks that the handlers share."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any

from cluster.ceph import config, safety
from cluster.errors import Conflict, NoQuorum, Unavailable
from cluster.message import Message
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.ceph.assembly import Ceph
from cluster.node.ceph.client import CephClient, CephRefusal
from cluster.node.tasks.task_runner import TaskContext, TaskRunner
from cluster.replica.tree import Tree

may_modify = require.privilege("Sys.Modify", "/")


def may_audit(rights: Rights, request: require.ForUser) -> None:
    rights.demand(request.user, "/", "Sys.Audit", "Datastore.Audit", one_is_enough=True)


@dataclass(frozen=True)
class CephHandlers:
    ceph: Ceph
    tasks: TaskRunner

    @property
    def tree(self) -> Tree:
        return self.ceph.context.store.tree

    def client(self) -> CephClient:
        """Raises Conflict unless Quire has deployed Ceph."""
        if not config.check_deployed(self.tree).is_established:
            raise Conflict(Message("Ceph has no monitor yet. Create one first."))
        return self.ceph.client

    def client_for_change(self) -> CephClient:
        """Refuses a former member before a task starts."""
        safety.refuse(self.ceph.lockout.reason())
        return self.client()

    def check_quorum(self) -> None:
        """For changes that depend on the current storages and guests. Repairs, such as flags, need no quorum."""
        self.client_for_change()
        if not self.ceph.has_quorum():
            raise NoQuorum(Message("The cluster has no quorum."))

    async def optional(self, prefix: str) -> Any:
        """None if the manager or its module is missing."""
        try:
            return await self.client().command(prefix)
        except (CephRefusal, Unavailable):
            return None

    def start(self, type_: str, id_: str, user: str, work: Callable[[TaskContext], Awaitable[object]]) -> str:
        async def run(task: TaskContext) -> None:
            try:
                await work(task)
            finally:
                self.ceph.watch.refresh_soon()

        return self.tasks.start(type_, id_, user, run)
