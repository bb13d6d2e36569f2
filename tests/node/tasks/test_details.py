"""A cause reaches the tasks that it starts, and no others."""

from __future__ import annotations

import asyncio
import time
from pathlib import Path

from cluster.node.tasks.details import because
from cluster.node.tasks.task_runner import TaskContext, TaskRunner


async def test_a_cause_reaches_subtasks_but_not_work_that_outlives_it(tmp_path: Path) -> None:
    runner = TaskRunner(tmp_path, "alpha", time.time)

    async def nothing(_task: TaskContext) -> None:
        return

    async def start(vmid: str) -> None:
        await runner.wait(runner.start("qmstart", vmid, "root@pam", nothing), 30)

    with because("Start at boot", target="beta"):
        parent = runner.start("startall", "", "root@pam", lambda _task: start("100"))
        background = asyncio.create_task(start("101"))
    await asyncio.gather(runner.wait(parent, 30), background)
    assert {task.id: (task.cause, task.target) for task in runner.list()} == {
        "": ("Start at boot", "beta"),
        "100": ("Start at boot", ""),
        "101": ("", ""),
    }
