"""Handlers and permission checks for backup jobs. `changes.py` checks the privileges that a job's settings require."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from itertools import islice

from cluster.backup import age
from cluster.backup.calendar import read_event
from cluster.backup.job_file import RECIPIENTS
from cluster.control import job_requests as requests
from cluster.errors import NotFound, QuireError, wrong_field
from cluster.health.releases import ENCRYPTS_CONFIG_BACKUPS, is_before
from cluster.message import Message
from cluster.model import ClusterState
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.backup.jobs import overview
from cluster.node.backup.jobs.assembly import Jobs
from cluster.node.backup.permissions import may_see_backups
from cluster.node.dispatch import handles
from cluster.node.guests.config.files import GuestFiles

ITERATIONS_MAX, DAYS_MAX = 100, 31
_MODIFY = require.privilege("Sys.Modify", "/")


@dataclass(frozen=True)
class JobHandlers:
    jobs: Jobs
    guest_files: GuestFiles
    rights: Rights
    state: Callable[[], ClusterState | None]

    @handles(requests.BackupJobs, require.audit)
    async def list_jobs(self, request: requests.BackupJobs) -> requests.JobList:
        return self.jobs.overview.jobs()

    @handles(requests.AddBackupJob, _MODIFY)
    async def add(self, request: requests.AddBackupJob) -> str:
        await self._check_encryption(request.values)
        job_id = await self.jobs.changes.add(request.job_id, request.values, request.user)
        self.jobs.look_soon()
        return job_id

    @handles(requests.ChangeBackupJob, _MODIFY)
    async def change(self, request: requests.ChangeBackupJob) -> None:
        if request.job_id not in self.jobs.files.read().jobs:  # here, API clients match other words than elsewhere
            raise NotFound(f"no such vzdump job '{request.job_id}'")
        await self._check_encryption(request.values)
        await self.jobs.changes.change(request.job_id, request.values, request.delete, request.digest, request.user)
        self.jobs.look_soon()

    async def _check_encryption(self, values: Mapping[str, str]) -> None:
        if not (recipients := values.get(RECIPIENTS, "").strip()):
            return
        # An older node would no longer back up the configuration.
        nodes = state.nodes if (state := self.state()) else ()
        if older := ", ".join(each.name for each in nodes if is_before(each.version, ENCRYPTS_CONFIG_BACKUPS)):
            raise wrong_field(RECIPIENTS, Message("Upgrade Quire on {names} first.", names=older))
        try:
            await asyncio.to_thread(age.encrypt, b"test", recipients)
        except QuireError as error:
            raise wrong_field(RECIPIENTS, error.message) from None

    @handles(requests.RemoveBackupJob, _MODIFY)
    async def remove(self, request: requests.RemoveBackupJob) -> None:
        await self.jobs.changes.remove(request.job_id, request.user)
        self.jobs.look_soon()

    @handles(requests.RunBackupJob, _MODIFY)
    async def run(self, request: requests.RunBackupJob) -> list[requests.NodeRun]:
        return await self.jobs.run_everywhere(request.job_id, request.user)

    @handles(requests.JobVolumes, require.audit)
    async def volumes(self, request: requests.JobVolumes) -> list[requests.JobGuest]:
        may_see = partial(may_see_backups, self.rights, request.user)
        return self.jobs.overview.volumes(self.jobs.files.job(request.job_id), may_see)

    @handles(requests.ScheduleRestoreTests, _MODIFY)
    async def schedule_restore_tests(self, request: requests.ScheduleRestoreTests) -> None:
        await self.jobs.changes.schedule_restore_tests(request.values, request.user)
        self.jobs.look_soon()

    @handles(requests.BackupCoverage, require.active_user)
    async def coverage(self, request: requests.BackupCoverage) -> list[requests.Coverage]:
        may_see = partial(may_see_backups, self.rights, request.user)
        return list(self.jobs.overview.coverage(may_see, request.vmid))

    @handles(requests.ExcludeGuest, _MODIFY)
    async def exclude(self, request: requests.ExcludeGuest) -> None:
        if request.reason is not None:
            self.guest_files.settings(request.vmid)  # raises NotFound
        await self.jobs.changes.excuse(request.vmid, request.reason, request.user)
        self.jobs.look_soon()

    @handles(requests.AnalyzeSchedule, require.active_user)
    async def analyze_schedule(self, request: requests.AnalyzeSchedule) -> list[int]:
        _check_count("iterations", request.iterations, ITERATIONS_MAX)
        after_s = int(time.time()) if request.after_s is None else max(0, request.after_s)
        times = read_event(request.schedule).moments_after(after_s, None)
        return await asyncio.to_thread(list, islice(times, request.iterations))

    @handles(requests.AnalyzeRetention, require.active_user)
    async def analyze_retention(self, request: requests.AnalyzeRetention) -> list[requests.RetainedDay]:
        return await asyncio.to_thread(overview.kept_days, request.schedule, request.keep, time.time())

    @handles(requests.JobCalendar, require.audit)
    async def calendar(self, request: requests.JobCalendar) -> list[requests.BusyHour]:
        _check_count("days", request.days, DAYS_MAX)
        return await asyncio.to_thread(overview.calendar, self.jobs.overview.work(), time.time(), request.days)


def _check_count(name: str, count: int, count_max: int) -> None:
    if not 1 <= count <= count_max:
        raise wrong_field(name, Message("must be a number from 1 to {count_max}", count_max=count_max))
