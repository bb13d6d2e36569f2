"""Requests about tasks."""

from __future__ import annotations

from typing import TypedDict

from cluster.control.request import Request
from cluster.control.responses import TaskStarted
from cluster.model import TaskState


class LogLine(TypedDict):
    n: int  # counted from 1
    t: str


class LogPage(TypedDict):
    total: int
    lines: list[LogLine]


class TaskList(Request[list[TaskState]], tag="task.list"):
    """This node's tasks: running ones first, then the newest."""

    limit: int = 50


class TaskStatus(Request[TaskState], tag="task.status"):
    upid: str
    user: str = "root@pam"


class TaskLog(Request[LogPage], tag="task.log"):
    """A `limit` of 0 returns all lines."""

    upid: str
    start: int = 0
    limit: int = 50
    user: str = "root@pam"


class TaskStop(Request[None], tag="task.stop"):
    """Cancels the task's current step and rolls it back."""

    upid: str
    user: str = "root@pam"


class HostShutdown(Request[TaskStarted], tag="host.shutdown"):
    """If the host is shutting down, migrates or shuts down its guests. Otherwise the UPID is empty."""

    user: str = "root@pam"


class ClusterTasks(Request[list[TaskState]], tag="task.cluster"):
    """The recent tasks of all nodes, newest first. For an offline node, the last known state."""


class LastFailure(Request[list[TaskState]], tag="task.failure"):
    """The guest's last failed task on any node. Empty once that action has succeeded.

    If the user may not read the task, it has no user, reason or valid UPID."""

    vmid: int
    user: str = "root@pam"


class GuestNames(Request[list[str]], tag="task.names"):
    """For each of `guests`, an ID with the name that a task recorded: that name, or else the guest's current one.

    A name is empty unless the user has VM.Audit on the guest."""

    guests: list[tuple[int, str]]
    user: str = "root@pam"
