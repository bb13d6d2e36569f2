"""Handlers and permission checks for replication jobs."""

from __future__ import annotations

import os
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Protocol

from cluster.control import replication_requests as requests
from cluster.control.replication_requests import JobStatus
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles
from cluster.node.guests.config.files import GuestFiles
from cluster.node.replication import status
from cluster.node.replication.assembly import Replication
from cluster.node.store.local_store import LocalStore
from cluster.replication import records
from cluster.replication.jobs import Job, read_id


class _ForJob(require.ForUser, Protocol):
    job: str


def _on_guest_of_job(privilege: str) -> Callable[[Rights, _ForJob], None]:
    return lambda rights, request: rights.demand(request.user, f"/vms/{read_id(request.job)[0]}", privilege)


@dataclass(frozen=True)
class ReplicationHandlers:
    replication: Replication
    store: LocalStore
    guest_files: GuestFiles
    rights: Rights

    @handles(requests.ReplicationJobs, require.active_user)
    async def list_jobs(self, request: requests.ReplicationJobs) -> list[JobStatus]:
        jobs = records.all_jobs(self.store.tree)
        return [self._status(job) for job in jobs if self.rights.may(request.user, f"/vms/{job.guest_id}", "VM.Audit")]

    @handles(requests.ReplicationJob, _on_guest_of_job("VM.Audit"))
    async def get_job(self, request: requests.ReplicationJob) -> JobStatus:
        edits = self.replication.edits
        return self._status(edits.find(request.job)) | {"digest": edits.digest()}

    @handles(requests.AddReplication, _on_guest_of_job("VM.Replicate"))
    async def add(self, request: requests.AddReplication) -> None:
        await self.replication.edits.add(request.job, request.target, request.values, request.user)
        self.replication.look_soon()

    @handles(requests.ChangeReplication, _on_guest_of_job("VM.Replicate"))
    async def change(self, request: requests.ChangeReplication) -> None:
        await self.replication.edits.change(request.job, request.values, request.delete, request.digest, request.user)
        self.replication.look_soon()

    @handles(requests.RemoveReplication, _on_guest_of_job("VM.Replicate"))
    async def remove(self, request: requests.RemoveReplication) -> None:
        await self.replication.edits.remove(request.job, request.user, keep=request.keep)

    @handles(requests.ReplicationLog, require.active_user)
    async def log(self, request: requests.ReplicationLog) -> list[str]:
        if not self.rights.may(request.user, f"/nodes/{self.guest_files.node}", "Sys.Audit"):
            _on_guest_of_job("VM.Audit")(self.rights, request)
        return self.replication.runs.log_of(self.replication.own_job(request.job))

    @handles(requests.ReplicateNow, _on_guest_of_job("VM.Replicate"))
    async def run_now(self, request: requests.ReplicateNow) -> None:
        self.replication.runs.ask(self.replication.own_job(request.job))
        self.replication.look_soon()

    def _status(self, job: Job) -> JobStatus:
        row, runs = status.row(self.store.tree, job, time.time()), self.replication.runs
        if runs.is_asked(job):
            row["next_sync"] = int(time.time())
        if row.get("vmtype") in ("qemu", "lxc"):
            settings = self.guest_files.settings(job.guest_id)
            row["name"] = settings.get("name") or settings.get("hostname", "")
        if (running := runs.runs(job.guest_id)) and running.name == job.name:
            row["pid"] = os.getpid()
        return row
