"""Requests about backup jobs, the restore test schedule, backup coverage, and restoring the cluster configuration."""

from __future__ import annotations

from typing import NotRequired, TypedDict

from cluster.control.backup_requests import RecordParts
from cluster.control.request import Request
from cluster.control.store_requests import Rescued


class LastRun(TypedDict):
    node: str
    upid: str
    start_s: int
    end_s: int  # 0 while it runs
    status: str


class JobRow(TypedDict):
    id: str
    values: dict[str, str]  # as in jobs.cfg
    next_s: int | None
    guests: int
    runs: list[LastRun]


class JobList(TypedDict):
    jobs: list[JobRow]
    drill: JobRow  # the restore test schedule
    notes: list[str]
    digest: str


class BackupJobs(Request[JobList], tag="jobs"):
    user: str = "root@pam"


class AddBackupJob(Request[str], tag="jobs.add"):
    """Returns the job's ID, which is generated if `job_id` is empty."""

    values: dict[str, str]
    job_id: str = ""
    user: str = "root@pam"


class ChangeBackupJob(Request[None], tag="jobs.change"):
    job_id: str
    values: dict[str, str] = {}
    delete: list[str] = []
    digest: str = ""
    user: str = "root@pam"


class RemoveBackupJob(Request[None], tag="jobs.remove"):
    job_id: str
    user: str = "root@pam"


class NodeRun(TypedDict):
    node: str
    upid: NotRequired[str]
    error: NotRequired[str]


class RunBackupJob(Request[list[NodeRun]], tag="jobs.run"):
    job_id: str
    user: str = "root@pam"


class JobGuest(TypedDict):
    id: int
    type: str  # `unknown` if the guest no longer exists
    name: NotRequired[str]
    children: NotRequired[list[dict[str, str | int]]]  # from `cluster.backup.coverage.volumes`


class JobVolumes(Request[list[JobGuest]], tag="jobs.volumes"):
    job_id: str
    user: str = "root@pam"


class ScheduleRestoreTests(Request[None], tag="jobs.drill"):
    """`values` are schedule, enabled and window (minutes)."""

    values: dict[str, str]
    user: str = "root@pam"


class Exclusion(TypedDict, total=False):
    excuse: str  # why the guest needs no backups


class Coverage(RecordParts, Exclusion):
    vmid: int
    name: str
    type: str
    node: str
    jobs: list[str]
    standing: str
    sound: int


class BackupCoverage(Request[list[Coverage]], tag="jobs.coverage"):
    """Of the guests that `user` may see, or only of `vmid`."""

    vmid: int = 0
    user: str = "root@pam"


class ExcludeGuest(Request[None], tag="jobs.excuse"):
    """Marks a guest as not requiring backups. Without a reason, the mark is removed."""

    vmid: int
    reason: str | None = None
    user: str = "root@pam"


class AnalyzeSchedule(Request[list[int]], tag="jobs.schedule"):
    """The next run times after `after_s` (default: now), in this node's time zone."""

    schedule: str
    iterations: int = 10
    after_s: int | None = None
    user: str = "root@pam"


class RetainedDay(TypedDict):
    """Backup retention for one day. `by` is the retention option that keeps the newest backup of that day."""

    day: str
    made: int
    kept: int
    by: str


class AnalyzeRetention(Request[list[RetainedDay]], tag="jobs.retention"):
    """Simulates a job that has always run on `schedule`, from its oldest kept backup on. Empty if all are kept."""

    schedule: str
    keep: str
    user: str = "root@pam"


class BusyHour(TypedDict):
    """The scheduled jobs forecast for one hour. `busy` is the expected run time on each node, in seconds."""

    day: str
    hour: int
    busy: dict[str, int]
    jobs: list[dict[str, str]]


class JobCalendar(Request[list[BusyHour]], tag="jobs.calendar"):
    days: int = 7
    user: str = "root@pam"


class Rescue(Request[Rescued], tag="store.rescue"):
    """Restores the cluster configuration from the backup `name` in the exchange directory."""

    name: str
    force: bool = False
    dry_run: bool = False
    user: str = "root@pam"
