"""The tasks of all nodes; the window that follows one, as a dialog over any page or as a page; and stopping a task.

Who may see and stop which is decided by the API's own endpoints. This node's own tasks are told live; those of other
nodes are asked for there, again and again while they run.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext
from django.views.decorators.http import require_GET, require_POST

from cluster.control.task_requests import TaskLog, TaskStatus
from cluster.errors import NotFound
from datacenter import gateway
from datacenter.api import internal_call
from datacenter.pages import cluster_context, fragment, load_snapshot, show
from datacenter.session.page import page
from datacenter.sheets.context import etag_of
from datacenter.tasks import receipts
from datacenter.tasks.listing import FILTERS, STATUSES, chosen, task_of, types_of
from datacenter.tasks.log import read_log
from datacenter.tasks.names import named

FILTER_CHARS_MAX = 64
ONE = "/nodes/{node}/tasks/{upid}"


@require_GET
@page
async def tasks_page(request: Any) -> HttpResponse:
    """Nothing when the page shows that already."""
    every = [task_of(row) for row in await internal_call.ask(request, "GET", "/cluster/tasks")]
    wanted = {name: request.GET.get(name, "")[:FILTER_CHARS_MAX] for name in FILTERS}
    found = chosen(every, wanted)
    etag = etag_of(found)
    if request.GET.get("mark") == etag:
        return HttpResponse(status=204)
    offered: dict[str, Any] = {
        "nodes": sorted({task.node for task in every}),
        "types": types_of(every),
        "statuses": STATUSES,
    }
    context: dict[str, Any] = {
        "found": found,
        "chosen": wanted,
        "any": bool(every),
        "etag": etag,
        **offered,
    }
    return await show(request, "tasks/tasks.html", await load_snapshot(), holds_no_secret=True, **context)


@require_GET
@page
async def task(request: Any, upid: str) -> HttpResponse:
    """htmx opens a dialog; the same address by itself is a page."""
    if request.htmx and not request.htmx.history_restore_request:
        return await task_window(request, upid)
    return await show(request, "tasks/task.html", await load_snapshot(), **await _task_and_log(request, upid))


@require_POST
@page
async def stop(request: Any, upid: str) -> HttpResponse:
    """What the task has done is undone; its window tells how that goes."""
    await internal_call.ask(request, "DELETE", ONE, {"node": _node_of(upid), "upid": upid})
    return HttpResponse(status=204)


@require_GET
@page
async def follow(request: Any, upid: str) -> HttpResponse:
    """Inside the window of another node's task: how it stands now."""
    return fragment(request, "tasks/_follow.html", is_poll=True, **await _task_and_log(request, upid))


async def task_window(request: Any, upid: str, replaces_dialog: bool = False) -> HttpResponse:
    """The window as it is now; from then on the live socket keeps it up to date."""
    context = {**cluster_context(await load_snapshot()), **await _task_and_log(request, upid)}
    response = fragment(request, "tasks/_window.html", **context)
    shown = context["task"]
    if replaces_dialog or (shown.end_time_s is None and shown.user == request.quire_user.username):
        receipts.note(request, shown.upid)  # the user may close the window before the task ends
    if replaces_dialog:
        response.headers["HX-Retarget"] = "#dialog-slot"
        response.headers["HX-Reswap"] = "innerHTML"
    return response


async def _task_and_log(request: Any, upid: str) -> dict[str, Any]:
    """Raises NotFound, Forbidden, and PeerError for a node that does not answer."""
    try:
        task = await gateway.call(TaskStatus(upid, request.quire_user.username))
    except NotFound:
        return await _elsewhere(request, upid)
    asked = {"node": task.node, "upid": upid}
    await internal_call.ask(request, "GET", f"{ONE}/status", asked)  # says whether the caller may see it
    return {
        "task": (await named([task], request.quire_user.username))[0],
        "lines": read_log(await gateway.call(TaskLog(upid, limit=0, user=request.quire_user.username))),
        "elsewhere": False,
    }


async def _elsewhere(request: Any, upid: str) -> dict[str, Any]:
    node = _node_of(upid)
    snapshot = await load_snapshot()
    if snapshot.cluster.node(node) is None or node == snapshot.cluster.local_node:
        raise NotFound(gettext("This task does not exist."))
    asked = {"node": node, "upid": upid}
    row = await internal_call.ask(request, "GET", f"{ONE}/status", asked)
    task = task_of(row)
    if row.get("exitstatus"):
        task = replace(task, end_time_s=task.end_time_s or task.start_time_s, progress=1.0)
    lines = await internal_call.ask(request, "GET", f"{ONE}/log", {**asked, "limit": "0"})
    return {"task": task, "lines": read_log({"total": len(lines), "lines": lines}), "elsewhere": True}


def _node_of(upid: str) -> str:
    return upid.split(":")[1] if upid.count(":") > 1 else ""
