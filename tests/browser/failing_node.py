"""Runs a node whose tasks fail on request: `python -m tests.browser.failing_node FILE manage.py runnode ...`.

While FILE names a type of task, the work of such tasks is replaced. The checks before a task, and everything that
reports it, are the real ones.
"""

from __future__ import annotations

import runpy
import sys
from pathlib import Path
from typing import Any

from cluster.errors import TaskFailed
from cluster.node.guests.tasks import GuestTasks
from cluster.node.polling import until
from cluster.node.tasks.task_runner import TaskContext, TaskRunner

STEP = "Copying the disk"


def reason(type_: str) -> str:
    return f"The <b>disk</b> broke during {type_}."


def inject(starter: Any, switch: Path) -> None:
    start = starter.start

    def start_failing(self: Any, type_: str, id_: str, user: str, work: Any, *more: Any) -> Any:
        async def fail(task: TaskContext) -> None:
            task.step(STEP, 0.4)
            await until(lambda: "later" not in switch.read_text(), 60, "The test did not continue.")
            raise TaskFailed(reason(type_))

        is_replaced = type_ in switch.read_text().split() and not getattr(work, "__qualname__", "").startswith(
            "GuestTasks."
        )
        return start(self, type_, id_, user, fail if is_replaced else work, *more)

    starter.start = start_failing


if __name__ == "__main__":
    # GuestTasks wraps the work in order to release the guest, so its wrapper must still run.
    for each in (GuestTasks, TaskRunner):
        inject(each, Path(sys.argv[1]))
    sys.argv = sys.argv[2:]
    runpy.run_path(sys.argv[0], run_name="__main__")
