"""Runs the ordinary snapshot tasks of a VM or container, and waits for their results."""

from __future__ import annotations

from dataclasses import dataclass

from cluster.errors import TaskFailed
from cluster.events import task_text
from cluster.node.containers.snapshots import ContainerSnapshots
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.lifecycle.snapshots import GuestSnapshots, Precondition
from cluster.node.tasks.task_runner import TaskRunner
from cluster.snapshots.schedules import Schedule

TASK_S = 6 * 3600.0


@dataclass(frozen=True)
class SnapshotTasks:
    """Both methods raise QuireError."""

    files: GuestFiles
    vms: GuestSnapshots
    containers: ContainerSnapshots
    runner: TaskRunner

    async def take(self, guest_id: int, name: str, schedule: Schedule) -> None:
        await self._finish(self._service(guest_id).take(guest_id, name, schedule.owner, schedule=schedule.identity))

    async def delete(self, guest_id: int, name: str, user: str, precondition: Precondition) -> None:
        await self._finish(self._service(guest_id).delete(guest_id, name, user, precondition=precondition))

    def _service(self, guest_id: int) -> GuestSnapshots | ContainerSnapshots:
        return self.containers if self.files.is_container(guest_id) else self.vms

    async def _finish(self, upid: str) -> None:
        if (state := await self.runner.wait(upid, TASK_S)).failed:
            raise TaskFailed(task_text.reason(state))
