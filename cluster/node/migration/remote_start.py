"""Starts a VM that another node has just cloned for this one. That node has checked the user's permissions."""

from __future__ import annotations

import asyncio
import contextlib

from cluster.deadline import time_limit
from cluster.errors import TaskFailed
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.runtime.power import PowerControl
from cluster.node.migration.messages import StartClone
from cluster.node.tasks.task_runner import TaskRunner

ARRIVAL_S, START_S, POLL_S = 30.0, 3600.0, 0.05


async def start_clone(files: GuestFiles, power: PowerControl, runner: TaskRunner, request: StartClone) -> None:
    with contextlib.suppress(TimeoutError):  # the start then reports where the VM is
        async with time_limit(ARRIVAL_S):
            while not files.is_here(request.guest_id):  # noqa: ASYNC110 - this node's store may lag
                await asyncio.sleep(POLL_S)
    status = (await runner.wait(power.start(request.guest_id, request.user), START_S)).status or ""
    if status != "OK" and not status.startswith("WARNINGS"):
        raise TaskFailed(status)
