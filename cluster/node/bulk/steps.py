"""Carries out a bulk action for one guest of this node, with the request that the API would send for that guest.

The user's permissions, locks and HA therefore apply as they do to a single guest.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from cluster.control import guest_requests as requests
from cluster.control.conversation import Handler
from cluster.control.migration_requests import MigrateGuest, PlanMigration
from cluster.control.request import Request
from cluster.errors import Conflict, TaskFailed
from cluster.hypervisor.base import Hypervisor, Run
from cluster.hypervisor.containers.base import ContainerHost
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.runtime.bulk_actions import startup_seconds
from cluster.node.peer_lines import GuestStep
from cluster.node.tasks.details import because
from cluster.node.tasks.task_runner import TaskRunner

SHUTDOWN_S = 180
TASK_S = 7 * 24 * 3600.0  # each task has a shorter limit of its own


@dataclass(frozen=True)
class GuestSteps:
    files: GuestFiles
    hypervisor: Hypervisor
    containers: ContainerHost
    tasks: TaskRunner
    handlers: Mapping[type[Request], Handler]

    async def run(self, step: GuestStep) -> str:
        """Waits for the guest's task. Returns why the guest was skipped, or "". Raises QuireError."""
        request = await self._request(step)
        if isinstance(request, str):
            return request
        with because(step.cause):
            started = await self.handlers[type(request)](request)
        if (ended := await self.tasks.wait(started["upid"], TASK_S)).failed:
            raise TaskFailed(ended.status)
        return ""

    async def _request(self, step: GuestStep) -> Request | str:
        vmid, user, operation = step.vmid, step.user, step.operation
        config, is_vm = self.files.here(vmid).config, not self.files.is_container(vmid)
        run = (await (self.hypervisor if is_vm else self.containers).running()).get(vmid, Run.STOPPED)
        match operation.action:
            case "migrate":
                if is_vm and run is not Run.STOPPED and not operation.local_disks:
                    await self._check_no_local_disks(step)
                return MigrateGuest(vmid, operation.target, operation.online, user=user)
            case "start" if run is Run.STOPPED:
                return requests.StartGuest(vmid, operation.timeout_s if is_vm else None, user)
            case "start":
                return requests.ResumeGuest(vmid, user) if run is Run.PAUSED else "already running"
            case "suspend" if not is_vm:
                return "only VMs can be suspended"
            case _ if run is Run.STOPPED:
                return "not running"
            case "suspend":
                return requests.SuspendGuest(vmid, operation.to_disk, operation.storage, user)
            case _ if run is Run.PAUSED:  # it cannot react to a shutdown request
                return requests.EndGuest(vmid, "stop", user=user) if operation.force else "paused; resume it first"
        timeout_s = startup_seconds(config, "down") or operation.timeout_s
        if timeout_s == 0 and operation.force is not False:
            return requests.EndGuest(vmid, "stop", user=user)
        wait_s = SHUTDOWN_S if timeout_s is None else max(timeout_s, 1)  # 0 would select the default
        return requests.EndGuest(vmid, "shutdown", wait_s, operation.force is not False, user)

    async def _check_no_local_disks(self, step: GuestStep) -> None:
        plan = await self.handlers[PlanMigration](PlanMigration(step.vmid, step.operation.target, user=step.user))
        if disks := [each["volid"] for each in plan["local_disks"] if not (each["cdrom"] or each["is_unused"])]:
            raise Conflict(f"The VM runs on local disks ({', '.join(disks)}). Set with-local-disks.")
