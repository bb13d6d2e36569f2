"""Words a task for notifications, alerts and the activity log: "Start of build-runner (100) failed". Pure.

The texts contain `TaskState.guest_name`. Clear it first for a reader without VM.Audit on the guest.
"""

from __future__ import annotations

import re
from urllib.parse import unquote

from cluster.events.task_types import GUEST_ACTIONS, TITLES
from cluster.message import Message, joined
from cluster.model import TaskState

_GUEST_ID = re.compile(r"([0-9]{1,9})(-|$)")  # the ID of a disk's reassignment is 100-scsi0>101-scsi1
# These statuses keep their wording in the API.
_REASONS = {
    "stopped": Message("The task was stopped."),
    "unexpected status": Message("The Quire service ended while the task was running."),
}


def from_upid(upid: str) -> TaskState | None:
    """The running task, without its process. None for a malformed UPID."""
    found = re.fullmatch(r"UPID:([^:]+):[0-9A-F]+:[0-9A-F]+:([0-9A-F]{1,8}):([^:]+):([^:]*):([^:]+):", upid)
    return TaskState(upid, found[1], 0, 0, int(found[2], 16), found[3], found[4], found[5]) if found else None


def guest_id(task: TaskState) -> int:
    """0 unless the task is about one guest."""
    found = _GUEST_ID.match(task.id) if task.type in GUEST_ACTIONS else None
    return int(found[1]) if found else 0


def action(task: TaskState) -> str:
    """`start` for qmstart, vzstart and hastart. Empty unless the task is about one guest."""
    return GUEST_ACTIONS[task.type].name if guest_id(task) else ""


def guest_label(vmid: int, name: str) -> str:
    return f"{name} ({vmid})" if name else Message("guest {vmid}", vmid=vmid)


def title(task: TaskState) -> str:
    if task.type == "imgcopy" and task.target:
        return Message("Upload of {file}", file=task.target)
    return TITLES.get(task.type, task.type)


def headline(task: TaskState) -> str:
    """`Start of web (100)` while it runs, then `Started web (100)` or `Start of web (100) failed`."""
    if vmid := guest_id(task):
        words, params = GUEST_ACTIONS[task.type], {"guest": _with_target(task, guest_label(vmid, task.guest_name))}
        running, done = (Message.from_template(each.template, params) for each in (words.running, words.done))
    else:
        name = joined([title(task), task.id and f"({unquote(task.id)})"])
        running = Message("{task} on {node}", task=name, node=task.node)
        done = Message("{task} finished", task=running)
    if task.end_time_s is None:
        return running
    if task.failed:
        return Message("{task} failed", task=running)
    return done if task.status == "OK" else Message("{result}, with warnings", result=done)


def reason(task: TaskState) -> str:
    """Empty unless the task has failed."""
    return _REASONS.get(task.status, task.status) if task.failed else ""


def sentence(task: TaskState) -> str:
    """The headline, and the reason for a failure."""
    return joined([headline(task), reason(task)], ": ")


def _with_target(task: TaskState, guest: str) -> str:
    if task.target and action(task) == "migrate":
        return Message("{guest} from {source} to {target}", guest=guest, source=task.node, target=task.target)
    if task.target and action(task) == "clone":
        return Message("{guest} to {target}", guest=guest, target=task.target)
    return guest
