"""Requests about backup jobs."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from itertools import islice
from typing import TYPE_CHECKING, Any

from cluster.backup.calendar import read_event
from cluster.control import job_requests as ask
from cluster.control.conversation import Handler
from cluster.control.request import Request
from cluster.errors import wrong_field
from cluster.message import Message
from cluster.node.backup.jobs import overview

if TYPE_CHECKING:
    from cluster.node.parts import Parts

ITERATIONS_MAX, DAYS_MAX = 100, 31


def handlers(node: Parts) -> dict[type[Request], Handler]:
    jobs, rights = node.jobs, node.access.rights

    def seen_by(user: str) -> Callable[[int], bool]:
        return lambda guest_id: bool(rights.held(user, f"/vms/{guest_id}").keys() & {"VM.Audit", "VM.Backup"})

    def changing(handler: Handler) -> Handler:
        async def change(request: Any) -> Any:
            answer = await handler(request)
            jobs.look_soon()
            return answer

        return change

    async def listing(_request: ask.BackupJobs) -> Any:
        return jobs.overview.jobs()

    async def add(request: ask.AddBackupJob) -> Any:
        return await jobs.changes.add(request.job_id, request.values, request.user)

    async def change(request: ask.ChangeBackupJob) -> None:
        await jobs.changes.change(request.job_id, request.values, request.delete, request.digest, request.user)

    async def remove(request: ask.RemoveBackupJob) -> None:
        await jobs.changes.remove(request.job_id, request.user)

    async def run(request: ask.RunBackupJob) -> Any:
        return await jobs.run_everywhere(request.job_id, request.user)

    async def volumes(request: ask.JobVolumes) -> Any:
        return jobs.overview.volumes(jobs.files.job(request.job_id), seen_by(request.user))

    async def change_drill(request: ask.ChangeDrill) -> None:
        await jobs.changes.change_drill(request.values, request.user)

    async def coverage(request: ask.BackupCoverage) -> Any:
        may_see = seen_by(request.user)
        return jobs.overview.coverage(lambda guest_id: request.vmid in (0, guest_id) and may_see(guest_id))

    async def excuse(request: ask.ExcuseGuest) -> None:
        if request.reason is not None:
            node.guests.files.settings(request.vmid)  # there is such a guest
        await jobs.changes.excuse(request.vmid, request.reason, request.user)

    async def schedule(request: ask.AnalyzeSchedule) -> Any:
        _within("iterations", request.iterations, ITERATIONS_MAX)
        after_s = int(time.time()) if request.after_s is None else max(0, request.after_s)
        moments = read_event(request.schedule).moments_after(after_s, None)
        return await asyncio.to_thread(list, islice(moments, request.iterations))

    async def retention(request: ask.AnalyzeRetention) -> Any:
        return await asyncio.to_thread(overview.kept_days, request.schedule, request.keep, time.time())

    async def calendar(request: ask.JobCalendar) -> Any:
        _within("days", request.days, DAYS_MAX)
        return await asyncio.to_thread(overview.calendar, jobs.overview.work(), time.time(), request.days)

    return {
        ask.BackupJobs: listing, ask.AddBackupJob: changing(add), ask.ChangeBackupJob: changing(change),
        ask.RemoveBackupJob: changing(remove), ask.RunBackupJob: run, ask.JobVolumes: volumes,
        ask.ChangeDrill: changing(change_drill), ask.BackupCoverage: coverage, ask.ExcuseGuest: changing(excuse),
        ask.AnalyzeSchedule: schedule, ask.AnalyzeRetention: retention, ask.JobCalendar: calendar,
    }  # fmt: skip


def _within(name: str, count: int, count_max: int) -> None:
    if not 1 <= count <= count_max:
        raise wrong_field(name, Message("must be a number from 1 to {count_max}", count_max=count_max))
