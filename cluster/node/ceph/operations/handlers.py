"""Handlers for Ceph's operations. All but a restart create or destroy OSDs, which only root@pam may do."""

from __future__ import annotations

from dataclasses import dataclass

from cluster.control import ceph_operation_requests as requests
from cluster.errors import Conflict
from cluster.message import Message
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.ceph.operations import progress
from cluster.node.ceph.operations.commands import Commands
from cluster.node.ceph.operations.journal import CHANGED
from cluster.node.ceph.operations.service import CephOperations
from cluster.node.dispatch import handles

_may_modify = require.privilege("Sys.Modify", "/")


def _may_read(rights: Rights, request: require.ForUser) -> None:
    rights.demand(request.user, "/", "Sys.Audit", "Datastore.Audit", one_is_enough=True)


@dataclass(frozen=True)
class CephOperationHandlers:
    operations: CephOperations
    rights: Rights

    @handles(requests.ListCephCandidates, require.audit)
    async def candidates(self, request: requests.ListCephCandidates) -> requests.Candidates:
        return await (await self._commands()).candidates()

    @handles(requests.ReviewCephChange, require.root)
    async def review(self, request: requests.ReviewCephChange) -> requests.Review:
        return await self.operations.review(request.change)

    @handles(requests.StartCephChange, require.root)
    async def start(self, request: requests.StartCephChange) -> str:
        return await self.operations.start(request.change, request.user)

    @handles(requests.RestartCephDaemons, _may_modify)
    async def restart(self, request: requests.RestartCephDaemons) -> str:
        return await (await self._commands()).restart(request)

    @handles(requests.ReadCephOperation, _may_read)
    async def read(self, request: requests.ReadCephOperation) -> requests.OperationProgress | None:
        operation = self.operations.read()
        return progress.describe(operation, (await self._commands()).env.online()) if operation else None

    @handles(requests.ControlCephOperation, _may_modify)
    async def control(self, request: requests.ControlCephOperation) -> str:
        commands, operation = await self._commands(), self.operations.read()
        if operation is None or operation.status.state == "ended":
            raise Conflict(Message("No Ceph operation is in progress."))
        if operation.plan.kind != "restart":
            self.rights.demand_root(request.user)
        if request.id not in ("", operation.plan.id):
            raise Conflict(CHANGED)
        return await (commands.retry if request.command == "retry" else commands.cancel)(operation, request.user)

    async def _commands(self) -> Commands:
        return await self.operations.commands()
