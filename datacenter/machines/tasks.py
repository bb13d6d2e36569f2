"""The Tasks section of a guest's page: its tasks on all nodes, newest first."""

from __future__ import annotations

import contextlib
from typing import Any

from cluster.errors import QuireError
from datacenter.api import internal_call
from datacenter.sheets.fields import Values
from datacenter.sheets.privileges import Privileges
from datacenter.tasks.listing import task_of

TASKS_SHOWN = 100


async def content(request: Any, guest: Values, _privs: Privileges) -> dict[str, Any]:
    """The guest's node has a longer history than the cluster's task list, but it may be offline."""
    vmid = guest["vmid"]
    rows = [row for row in await internal_call.ask(request, "GET", "/cluster/tasks") if row["id"] == str(vmid)]
    params = {"node": guest["node"], "vmid": vmid, "limit": TASKS_SHOWN, "source": "all"}
    with contextlib.suppress(QuireError):
        rows += await internal_call.ask(request, "GET", "/nodes/{node}/tasks", params)
    tasks = {row["upid"]: task_of(row) for row in rows}
    return {"tasks": sorted(tasks.values(), key=lambda task: -task.start_time_s)[:TASKS_SHOWN]}
