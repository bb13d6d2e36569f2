"""Holds a running VM's disks still while a backup, snapshot, clone or replication captures them."""

from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping

from cluster.errors import NotFound
from cluster.guests.agent import may_freeze
from cluster.hypervisor.base import Hypervisor, Run
from cluster.hypervisor.freezing import FOUND_FROZEN, NO_AGENT, NO_FREEZE, STILL_FREEZING
from cluster.node.guests.tasks import Task
from cluster.shielding import shielded

NotePause = Callable[[], Awaitable[None]]


@contextlib.asynccontextmanager
async def quiesced(
    hypervisor: Hypervisor,
    guest_id: int,
    values: Mapping[str, str],
    warn: Callable[[str], None],
    note_pause: NotePause | None = None,
) -> AsyncIterator[None]:
    """Freeze the file systems if the VM's settings allow it. A VM that is paused or stopped is left alone.

    Disks that are captured one by one also need a pause, because a freeze covers only mounted file systems.
    `note_pause` requests one, and records it for `resume_interrupted`."""
    async with contextlib.AsyncExitStack() as afterwards:
        if (may_freeze(values) or note_pause) and (await hypervisor.running()).get(guest_id) is Run.RUNNING:
            if note_pause:
                await note_pause()  # a frozen guest must not wait for the store
            if may_freeze(values):
                await afterwards.enter_async_context(hypervisor.backups.frozen(guest_id, warn))
            if note_pause:
                afterwards.push_async_callback(lambda: shielded(_resume(hypervisor, guest_id)))
                await shielded(hypervisor.pause(guest_id))
        yield


def reporter(task: Task) -> Callable[[str], None]:
    """Clients expect the status OK from a snapshot or clone of a VM whose agent is not running or cannot freeze, or
    that they have frozen themselves."""
    only_logged = (NO_AGENT, NO_FREEZE, FOUND_FROZEN, STILL_FREEZING)
    return lambda line: task.log(line) if line in only_logged else task.warn(line)


def backup_reporter(task: Task) -> Callable[[str], None]:
    return lambda line: task.log(line) if line == STILL_FREEZING else task.warn(line)


async def resume_interrupted(hypervisor: Hypervisor, guest_id: int, values: Mapping[str, str]) -> None:
    """End a recorded pause. The thaw timer cannot reach the agent of a paused VM, and may have given up."""
    if await _resume(hypervisor, guest_id) and may_freeze(values):
        await hypervisor.backups.thaw(guest_id)


async def _resume(hypervisor: Hypervisor, guest_id: int) -> bool:
    with contextlib.suppress(NotFound):  # it has just stopped
        if (await hypervisor.running()).get(guest_id) is Run.PAUSED:
            await hypervisor.resume(guest_id)
            return True
    return False
