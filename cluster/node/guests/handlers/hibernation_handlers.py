"""Hibernates several VMs of a node in reverse startup order, each in a task of its own."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from cluster.availability.settings import MAX_WORKERS
from cluster.control.hibernation_requests import HibernateGuests
from cluster.control.responses import TaskStarted
from cluster.errors import QuireError, TaskFailed
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.runtime.bulk_actions import configured_workers, run_groups, start_order
from cluster.node.guests.runtime.power import PowerControl
from cluster.node.guests.tasks import Task
from cluster.node.tasks.task_runner import TaskRunner

SAVE_S = 6 * 3600.0


@dataclass(frozen=True)
class BulkHibernation:
    files: GuestFiles
    power: PowerControl
    has_ha: Callable[[int], bool]
    tasks: TaskRunner
    rights: Rights

    @handles(HibernateGuests, require.on_guests("VM.PowerMgmt"))
    async def start(self, request: HibernateGuests) -> TaskStarted:
        return {"upid": self.tasks.start("suspendall", "", request.user, partial(self._run, request))}

    async def _run(self, request: HibernateGuests, task: Task) -> None:
        workers = request.workers or configured_workers(self.files) or MAX_WORKERS
        failed: list[int] = []

        async def attempt(guest_id: int) -> None:
            try:
                await self._hibernate(task, guest_id)
            except QuireError as error:
                task.log(f"VM {guest_id}: {error.message}")
                failed.append(guest_id)

        await run_groups(self._groups(task, set(request.vmids)), attempt, workers)
        if failed:
            raise TaskFailed(f"Not hibernated: VM {', '.join(map(str, sorted(failed)))}. See the task log.")

    def _groups(self, task: Task, named: set[int]) -> list[list[int]]:
        """VMs with the same startup order may be saved at the same time."""
        groups: dict[int, list[int]] = {}
        for guest_id in sorted(self.files.own_ids(), reverse=True):
            if (named and guest_id not in named) or not self.rights.may(task.user, f"/vms/{guest_id}", "VM.PowerMgmt"):
                continue
            if self.files.is_container(guest_id):
                (task.warn if named else task.log)(f"CT {guest_id} is skipped: only VMs can be hibernated.")
            else:
                groups.setdefault(start_order(self.files.here(guest_id).config), []).append(guest_id)
        return [groups[order] for order in sorted(groups, reverse=True)]

    async def _hibernate(self, task: Task, guest_id: int) -> None:
        if not await self.power.is_up(guest_id):
            return
        if self.has_ha(guest_id):
            task.warn(f"VM {guest_id} is skipped: HA would restart it.")
            return
        self.rights.demand(task.user, f"/vms/{guest_id}", "VM.Config.Disk")
        self.files.check_native(guest_id)
        ended = await self.tasks.wait(self.power.hibernate(guest_id, task.user), SAVE_S)
        if not self.power.hibernation.holds(guest_id):
            raise TaskFailed(ended.status)
        task.log(f"VM {guest_id}: done")
