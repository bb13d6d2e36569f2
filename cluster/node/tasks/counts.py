"""Counts this node's finished tasks by outcome, for the metrics."""

from __future__ import annotations

from cluster.model import TaskState


class TaskCounts:
    def __init__(self) -> None:
        self.ended = {"ok": 0, "warnings": 0, "failed": 0}

    def hear(self, what: TaskState) -> None:
        if what.end_time_s is not None:
            self.ended["failed" if what.failed else "ok" if what.status == "OK" else "warnings"] += 1
