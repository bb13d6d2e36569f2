"""Counts this host's pending security updates for the Summary, as of its last `apt-get update`."""

from __future__ import annotations

import asyncio
import contextlib

from cluster.deadline import wait_for_event
from cluster.errors import QuireError
from cluster.model import SECURITY_UPDATES, TaskState
from cluster.node.host.system import System
from cluster.node.lifecycle import NodeService
from cluster.shielding import shielded

INTERVAL_S = 300.0


class SecurityUpdates(NodeService):
    def __init__(self, system: System) -> None:
        self._system, self._count, self._changed = system, 0, asyncio.Event()

    def values(self) -> dict[str, float]:
        """For the node's samples."""
        return {SECURITY_UPDATES: float(self._count)} if self._count else {}

    def on_task(self, task: TaskState) -> None:
        if task.type in ("aptupdate", "aptupgrade") and task.end_time_s is not None:
            self._changed.set()

    async def watch(self) -> None:
        while True:
            await wait_for_event(self._changed, INTERVAL_S)  # first, so that apt does not slow down the guests' start
            self._changed.clear()
            with contextlib.suppress(QuireError, OSError):
                updates = await shielded(self._system.updates())  # apt-cache must not outlive the daemon
                self._count = sum("Security" in each for each in updates)
