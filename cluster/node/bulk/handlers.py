"""Runs a bulk action as one task, which has each guest's node carry out its step (`steps.py`)."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from cluster.control.bulk_requests import BulkAction
from cluster.control.responses import TaskStarted
from cluster.errors import QuireError, TaskFailed
from cluster.node.access.rights import Rights
from cluster.node.bulk.steps import GuestSteps
from cluster.node.dispatch import handles
from cluster.node.forwarding import Forwarding
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.runtime.bulk_actions import configured_workers, run_groups, start_delay_s, start_order
from cluster.node.guests.tasks import Task
from cluster.node.migration.calls import call
from cluster.node.peer_lines import GuestStep, OpenLine
from cluster.node.tasks import details
from cluster.node.tasks.task_runner import RUNNING_MAX, TaskRunner

POWER_WORKERS, MIGRATION_WORKERS = 4, 1
WORKERS_MAX = RUNNING_MAX // 2  # all guests may be on one node, which limits its tasks
VERBS = {"start": "Starting", "shutdown": "Shutting down", "suspend": "Suspending", "migrate": "Migrating"}


def _may_act(rights: Rights, request: BulkAction) -> None:
    rights.demand_active(request.user)
    operation = request.operation
    privileges = ["VM.Migrate" if operation.action == "migrate" else "VM.PowerMgmt"]
    if operation.to_disk:
        privileges.append("VM.Config.Disk")
    for path in [f"/vms/{each}" for each in request.vmids or ()] or ["/"]:
        rights.demand(request.user, path, *privileges)
    if operation.storage:
        rights.demand(request.user, f"/storage/{operation.storage}", "Datastore.AllocateSpace")


@dataclass(frozen=True)
class BulkHandlers:
    files: GuestFiles
    steps: GuestSteps
    has_ha: Callable[[int], bool]
    tasks: TaskRunner
    forwarding: Forwarding
    open_line: OpenLine
    rights: Rights

    @handles(BulkAction, _may_act)
    async def start(self, request: BulkAction) -> TaskStarted:
        operation = request.operation
        if operation.action == "migrate":
            self.files.check_role(self.forwarding.locate(operation.target).name)
        return {"upid": self.tasks.start(f"bulk-{operation.action}", "", request.user, partial(self._run, request))}

    async def _run(self, request: BulkAction, task: Task) -> None:
        action, groups = request.operation.action, self._groups(request, task)
        default = MIGRATION_WORKERS if action == "migrate" else POWER_WORKERS
        workers = request.workers or configured_workers(self.files) or default
        total = sum(map(len, groups))
        succeeded: dict[int, bool] = {}

        async def attempt(guest_id: int) -> None:
            task.step(f"{VERBS[action]} {guest_id}", len(succeeded) / total)
            succeeded[guest_id] = await self._attempt(request, task, guest_id)

        await run_groups(groups, attempt, min(workers, WORKERS_MAX))
        if failed := [str(guest_id) for guest_id in sorted(succeeded) if not succeeded[guest_id]]:
            raise TaskFailed(f"Some guests failed to {action}{':' if action == 'start' else ''} {', '.join(failed)}")

    def _groups(self, request: BulkAction, task: Task) -> list[list[int]]:
        """The guests of one group may be processed at the same time."""
        action, existing = request.operation.action, self.files.ids()
        groups: dict[int, list[int]] = {}
        for guest_id in existing if request.vmids is None else sorted(set(request.vmids)):
            if guest_id not in existing:
                task.warn(f"Skipping guest {guest_id}, does not exist.")
            elif action == "migrate":
                groups.setdefault(0, []).append(guest_id)
            elif (config := self.files.find(guest_id).config).main.get("template") == "1":
                task.log(f"Skipping {config.kind.title} {guest_id}, a template.")
            elif request.vmids is None and self.has_ha(guest_id):
                task.log(f"Skipping {config.kind.title} {guest_id}, managed by HA.")
            else:
                groups.setdefault(start_order(config), []).append(guest_id)
        return [groups[order] for order in sorted(groups, reverse=action != "start")]

    async def _attempt(self, request: BulkAction, task: Task, guest_id: int) -> bool:
        """A failure is logged, and does not stop the other guests."""
        operation, name = request.operation, f"guest {guest_id}"
        step = GuestStep(guest_id, operation, request.user, details.current().cause)
        try:
            # Before anything reveals the guest's state: a privilege on / does not always reach it.
            _may_act(self.rights, BulkAction(operation, [guest_id], user=request.user))
            found = self.files.find(guest_id)
            name = f"{found.kind.title} {guest_id}"
            if found.node == operation.target:
                skipped = f"already on {found.node}"
            else:
                task.log(f"{VERBS[operation.action]} {name}")
                is_here = found.node == self.files.node
                skipped = await (self.steps.run(step) if is_here else call(self.open_line, found.node, step))
        except QuireError as error:
            task.warn(f"{VERBS[operation.action]} {name} failed: {error.message}")
            return False
        if skipped:
            task.warn(f"Skipping {name}, {skipped}.")
        elif operation.action == "start" and (delay_s := start_delay_s(found.config)):
            task.log(f"Waiting for {delay_s} seconds (startup delay of {name})")
            await asyncio.sleep(delay_s)
        return True
