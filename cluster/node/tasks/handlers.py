"""Handlers that list, show and stop tasks, and start the task that prepares a host shutdown."""

from __future__ import annotations

from dataclasses import dataclass

from cluster.access.names import is_self_or_token
from cluster.control import task_requests as requests
from cluster.control.responses import TaskStarted
from cluster.model import TaskState
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles
from cluster.node.power.shutdown import HostShutdown
from cluster.node.tasks.board import TaskBoard
from cluster.node.tasks.failures import redacted
from cluster.node.tasks.task_runner import TaskRunner


@dataclass(frozen=True)
class TaskHandlers:
    node_name: str
    tasks: TaskRunner
    board: TaskBoard
    shutdown: HostShutdown
    rights: Rights

    @handles(requests.ClusterTasks, require.no_user)
    async def cluster_tasks(self, request: requests.ClusterTasks) -> list[TaskState]:
        return self.board.rows()

    @handles(requests.TaskList, require.no_user)
    async def node_tasks(self, request: requests.TaskList) -> list[TaskState]:
        return list(self.tasks.list(request.limit))

    @handles(requests.LastFailure, require.on_guest("VM.Audit"))
    async def last_failure(self, request: requests.LastFailure) -> list[TaskState]:
        task, user = self.board.failures.last(request.vmid), request.user
        if task and (is_self_or_token(user, task.user) or self.rights.may(user, f"/nodes/{task.node}", "Sys.Audit")):
            return [task]
        return [redacted(task)] if task else []

    @handles(requests.GuestNames, require.active_user)
    async def guest_names(self, request: requests.GuestNames) -> list[str]:
        return [
            (name or self.tasks.guest_name(vmid)) if self.rights.may(request.user, f"/vms/{vmid}", "VM.Audit") else ""
            for vmid, name in request.guests
        ]

    @handles(requests.TaskStatus, require.active_user)
    async def status(self, request: requests.TaskStatus) -> TaskState:
        return self._authorize(self.tasks.current_upid(request.upid), request.user, "Sys.Audit")

    @handles(requests.TaskLog, require.active_user)
    async def log(self, request: requests.TaskLog) -> requests.LogPage:
        task = self._authorize(self.tasks.current_upid(request.upid), request.user, "Sys.Audit")
        total, lines = self.tasks.log(task.upid, request.start, request.limit)
        return {"total": total, "lines": [{"n": number, "t": text} for number, text in lines]}

    @handles(requests.TaskStop, require.active_user)
    async def stop(self, request: requests.TaskStop) -> None:
        self._authorize(request.upid, request.user, "Sys.Modify")
        self.tasks.stop(request.upid)

    @handles(requests.HostShutdown, require.root)
    async def host_shutdown(self, request: requests.HostShutdown) -> TaskStarted:
        return {"upid": await self.shutdown.begin()}

    def _authorize(self, upid: str, user: str, privilege: str) -> TaskState:
        """Users have access to their own tasks and their tokens'. Other tasks need the privilege on this node."""
        task = self.tasks.status(upid)
        if not is_self_or_token(user, task.user):
            self.rights.demand(user, f"/nodes/{self.node_name}", privilege)
        return task
