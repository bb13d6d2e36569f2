"""The notification for a receipt (`receipts.py`): the progress or the result of one action's tasks.

Each task is read from its own node, because the cluster's task list has no progress and only the newest tasks.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Sequence
from dataclasses import asdict, dataclass, field
from typing import Any

from django.http import HttpResponse, JsonResponse
from django.urls import NoReverseMatch, reverse
from django.utils.translation import gettext
from django.views.decorators.http import require_GET

from cluster.deadline import time_limit
from cluster.errors import NotFound, QuireError
from cluster.events import task_text
from cluster.message import Message
from cluster.model import TaskState
from datacenter.api import internal_call
from datacenter.language.translation import translate
from datacenter.pages import load_snapshot
from datacenter.session.page import page
from datacenter.tasks import receipts
from datacenter.tasks.listing import task_of
from datacenter.tasks.names import named
from datacenter.tasks.state import level

NODE_TIMEOUT_S = 5.0
TASKS_SHOWN, LOG_LINES_SHOWN = 20, 5


@dataclass(frozen=True, slots=True)
class Detail:
    text: str
    log: str = ""  # a URL


@dataclass(slots=True)
class Notice:
    """Rendered by static/notices/panel.js, which requests it again while it is `pending`."""

    level: str
    title: str
    pending: bool
    progress: float = 0.0
    details: list[Detail] = field(default_factory=list)
    log: str = ""  # a URL
    open: str = ""  # the URL of the guest


@require_GET
@page
async def result(request: Any, upid: str) -> HttpResponse:
    """`upid` is a receipt. Responds with 404 once its nodes have been renamed or removed."""
    cluster = (await load_snapshot()).cluster
    if receipts.is_expired(upid):
        return _response(Notice("warning", translate(_expired(cluster.local_node)), pending=False))
    started = [task for task in receipts.unpack(upid) if cluster.node(task.node)]
    if not started:
        raise NotFound(gettext("This task does not exist."))
    nodes = sorted({task.node for task in started})
    since_s = min(task.start_time_s for task in started)
    listed = dict(zip(nodes, await asyncio.gather(*(_tasks_on(request, node, since_s) for node in nodes)), strict=True))
    current = {task.upid: task for tasks in listed.values() for task in tasks or ()}
    tasks = await named([current.get(task.upid, task) for task in started], request.quire_user.username)
    notice = await _of_one(request, tasks[0]) if len(tasks) == 1 else _of_several(tasks)
    forgotten = {task.upid for task in tasks if task.upid not in current and listed[task.node] is not None}
    notice.pending = any(task.end_time_s is None and task.upid not in forgotten for task in tasks)
    for node in sorted({task.node for task in tasks if task.upid not in current}):
        silent = Message("{node} is not responding, so the result is not known yet.", node=node)
        notice.details.append(Detail(translate(silent if listed[node] is None else _expired(node))))
        notice.level, notice.log = "bad" if notice.level == "bad" else "warning", ""
    return _response(notice)


def _expired(node: str) -> str:
    return Message("{node} no longer has the result. See the activity log.", node=node)


def _response(notice: Notice) -> HttpResponse:
    return JsonResponse(asdict(notice), headers={"Cache-Control": "no-store"})


async def _tasks_on(request: Any, node: str, since_s: int) -> list[TaskState] | None:
    """None if the node does not respond."""
    params = {"node": node, "source": "all", "limit": 0, "since": since_s}
    with contextlib.suppress(QuireError, TimeoutError):
        async with time_limit(NODE_TIMEOUT_S):
            return [task_of(row) for row in await internal_call.ask(request, "GET", "/nodes/{node}/tasks", params)]
    return None


async def _of_one(request: Any, task: TaskState) -> Notice:
    is_running = task.end_time_s is None
    texts = [task.step if is_running else task_text.reason(task)]
    if level(task) in ("warning", "bad"):
        texts += await _logged_problems(request, task)
    details = [Detail(translate(text)) for text in texts if text]
    title = translate(task_text.headline(task))
    return Notice(level(task), title, is_running, task.progress, details, _log_url(task), _guest_url(task))


def _of_several(tasks: Sequence[TaskState]) -> Notice:
    ended, failed = [task for task in tasks if task.end_time_s is not None], [task for task in tasks if task.failed]
    problems = failed + [task for task in tasks if level(task) == "warning"]
    names = ", ".join(sorted({translate(task_text.title(task)) for task in tasks}))
    if failed:
        title = Message("{tasks}: {count} of {total} tasks failed", tasks=names, count=len(failed), total=len(tasks))
    else:
        title = Message("{tasks}: {count} of {total} tasks finished", tasks=names, count=len(ended), total=len(tasks))
    details = [Detail(translate(task_text.sentence(task)), _log_url(task)) for task in problems[:TASKS_SHOWN]]
    if len(problems) > TASKS_SHOWN:
        details.append(Detail(translate(Message("and {count} more", count=len(problems) - TASKS_SHOWN))))
    worst = min(map(level, tasks), key=("bad", "warning", "running", "good").index)
    progress = sum(task.progress if task.end_time_s is None else 1 for task in tasks) / len(tasks)
    return Notice(worst, translate(title), len(ended) < len(tasks), progress, details)


async def _logged_problems(request: Any, task: TaskState) -> list[str]:
    """A status only counts the warnings, and that of a backup is just "job errors"."""
    params, rows = {"node": task.node, "upid": task.upid, "limit": 0}, []
    with contextlib.suppress(QuireError, TimeoutError):
        async with time_limit(NODE_TIMEOUT_S):
            rows = await internal_call.ask(request, "GET", "/nodes/{node}/tasks/{upid}/log", params)
    problems = (row["t"].partition(": ")[2] for row in rows if row["t"].startswith(("WARN: ", "ERROR: ")))
    return [text for text in dict.fromkeys(problems) if text not in task.status and task.status not in text][
        -LOG_LINES_SHOWN:
    ]


def _log_url(task: TaskState) -> str:
    try:
        return reverse("task", args=[task.upid])
    except NoReverseMatch:
        return ""


def _guest_url(task: TaskState) -> str:
    """Empty if the guest may not exist."""
    action, succeeded = task_text.action(task), level(task) in ("good", "warning")
    if action in ("", "delete", "release") or (action in ("create", "restore") and not succeeded):
        return ""
    is_clone = action == "clone" and succeeded and task.target.isdecimal()
    return reverse("machine", args=[int(task.target) if is_clone else task_text.guest_id(task)])
