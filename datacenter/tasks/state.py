"""A task in words: what it does, how it stands, and for which level of attention. Pure."""

from __future__ import annotations

from collections.abc import Iterable

from django.utils.translation import gettext_noop as _

from cluster.events import task_text
from cluster.events.task_types import TITLES
from cluster.model import TaskState


def description(task: TaskState) -> str:
    """`Create Cluster`; a type nobody has named is shown as it is."""
    return TITLES.get(task.type, f"{task.type} {task.id}".strip())


def subject(task: TaskState) -> str:
    """The guest that a task is about, to follow its description; empty for other tasks."""
    return f" {task.id}" if task_text.guest_id(task) else ""


def level(task: TaskState) -> str:
    """One of running, good, warning, bad."""
    if task.end_time_s is None:
        return "running"
    if task.status == "OK":
        return "good"
    return "warning" if task.status.startswith("WARNINGS") else "bad"


def word(task: TaskState) -> str:
    return {"running": _("Running"), "good": "OK", "warning": _("Warnings"), "bad": _("Failed")}[level(task)]


def running(tasks: Iterable[TaskState]) -> list[TaskState]:
    """Tasks that report progress come first, open consoles last."""
    unfinished = [task for task in tasks if task.end_time_s is None]
    return sorted(unfinished, key=lambda task: (task.type == "vncproxy", not task.progress))


def last_finished(tasks: Iterable[TaskState]) -> TaskState:
    return max(tasks, key=lambda task: task.end_time_s or 0)
