"""Requests about tasks."""

from __future__ import annotations

from cluster.control.request import Request


class TaskList(Request, tag="task.list"):
    """→ [TaskState]: running tasks first, then finished ones newest first."""

    limit: int = 50


class TaskStatus(Request, tag="task.status"):
    """→ TaskState. Raises NotFound, and Forbidden for somebody else's without Sys.Audit on the node, as TaskLog."""

    upid: str
    user: str = "root@pam"


class TaskLog(Request, tag="task.log"):
    """→ {total: int, lines: [{n: 1-based int, t: str}]}. limit 0 means all. Raises NotFound."""

    upid: str
    start: int = 0
    limit: int = 50
    user: str = "root@pam"


class TaskStop(Request, tag="task.stop"):
    """→ null. The task's current step is cancelled and undone. Forbidden for somebody else's without Sys.Modify."""

    upid: str
    user: str = "root@pam"


class HostShutdown(Request, tag="host.shutdown"):
    """If the host is shutting down, migrate or shut down its guests. → {upid}, which is empty otherwise."""

    user: str = "root@pam"


class ClusterTasks(Request, tag="task.cluster"):
    """→ [TaskState]: recent tasks of all nodes, newest first, of nodes that are away as last heard."""
