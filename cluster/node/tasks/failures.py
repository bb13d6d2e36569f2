"""Remembers each guest's last failed task, until the same action succeeds."""

from __future__ import annotations

from collections import OrderedDict

from cluster.events import task_text
from cluster.message import Message
from cluster.model import TaskState

GUESTS_MAX = 5000
REPLACING = ("create", "delete", "release", "restore")  # afterwards, the ID's earlier failures are another guest's


class GuestFailures:
    """Tasks may arrive in any order and more than once, because each node repeats its recent ones."""

    def __init__(self) -> None:
        self._latest: OrderedDict[int, dict[str, TaskState]] = OrderedDict()  # by guest, then by action

    def add(self, task: TaskState) -> None:
        action = task_text.action(task)
        if task.end_time_s is None or action in ("", "console"):
            return
        self._keep(task_text.guest_id(task), action, task)
        if action == "clone" and not task.failed and task.target.isdecimal():
            self._keep(int(task.target), "create", task)

    def last(self, vmid: int) -> TaskState | None:
        failure = None
        for action, task in sorted(self._latest.get(vmid, {}).items(), key=lambda item: _ended(item[1])):
            if task.failed:
                failure = task
            elif action in REPLACING:
                failure = None
        return failure

    def _keep(self, vmid: int, action: str, task: TaskState) -> None:
        by_action = self._latest.setdefault(vmid, {})
        if action not in by_action or _ended(by_action[action]) <= _ended(task):
            by_action.pop(action, None)  # within one second, the order of arrival decides
            by_action[action] = task
        self._latest.move_to_end(vmid)
        if len(self._latest) > GUESTS_MAX:
            self._latest.popitem(last=False)


def redacted(task: TaskState) -> TaskState:
    """Only which action failed, and when. A UPID contains the user, so another identifier replaces it."""
    status = Message("The task was started by HA, a job or another user. Its details require Sys.Audit on the node.")
    identifier = f"{task.type}:{task.id}:{task.end_time_s}"
    return TaskState(identifier, task.node, 0, 0, task.start_time_s, task.type, task.id, "", task.end_time_s, status)


def _ended(task: TaskState) -> int:
    return task.end_time_s or 0
