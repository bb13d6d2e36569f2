"""The names of the guests that tasks are about, as far as a user may see them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from cluster.control.task_requests import GuestNames
from cluster.events import task_text
from cluster.model import TaskState
from datacenter import gateway


async def named(tasks: Sequence[TaskState], user: str) -> list[TaskState]:
    """Fills in each missing `guest_name`, and clears those of guests on which the user lacks VM.Audit."""
    guests = {task.upid: (vmid, task.guest_name) for task in tasks if (vmid := task_text.guest_id(task))}
    found = await gateway.call(GuestNames(list(guests.values()), user)) if guests else []
    names = dict(zip(guests, found, strict=True))
    return [replace(task, guest_name=names.get(task.upid, "")) for task in tasks]
