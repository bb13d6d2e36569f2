"""Requests about backup jobs, the drill's schedule, how guests stand with them, and the rescue of a cluster."""

from __future__ import annotations

from cluster.control.request import Request


class BackupJobs(Request, tag="jobs"):
    """→ {jobs: [job], drill: job, notes, digest}. A job is {id, values, next_s, guests, runs}: `values` are as in
    `jobs.cfg`, `runs` the last of each node, [{node, upid, start_s, end_s, status}], with `end_s` 0 while it runs."""

    user: str = "root@pam"


class AddBackupJob(Request, tag="jobs.add"):
    """→ its id, which is made up where none is given."""

    values: dict[str, str]
    job_id: str = ""
    user: str = "root@pam"


class ChangeBackupJob(Request, tag="jobs.change"):
    """→ null."""

    job_id: str
    values: dict[str, str] = {}
    delete: list[str] = []
    digest: str = ""
    user: str = "root@pam"


class RemoveBackupJob(Request, tag="jobs.remove"):
    """→ null. Its backups stay."""

    job_id: str
    user: str = "root@pam"


class RunBackupJob(Request, tag="jobs.run"):
    """→ [{node, upid} or {node, error}], for each node that has a part in it."""

    job_id: str
    user: str = "root@pam"


class JobVolumes(Request, tag="jobs.volumes"):
    """→ [{id, name, type, children: [{id, name, included, reason}]}]: the guests of a job, with their volumes."""

    job_id: str
    user: str = "root@pam"


class ChangeDrill(Request, tag="jobs.drill"):
    """→ null. `values` are schedule, enabled and window (minutes)."""

    values: dict[str, str]
    user: str = "root@pam"


class BackupCoverage(Request, tag="jobs.coverage"):
    """→ [{vmid, name, type, node, jobs, standing, sound, excuse?, good?, failure?, drill?, proof?}], of the guests that
    `user` may look at, or of that one."""

    vmid: int = 0
    user: str = "root@pam"


class ExcuseGuest(Request, tag="jobs.excuse"):
    """→ null. Without a reason it is excused no longer."""

    vmid: int
    reason: str | None = None
    user: str = "root@pam"


class AnalyzeSchedule(Request, tag="jobs.schedule"):
    """→ the next moments of a calendar event, in this node's time zone. `after_s` is now unless given."""

    schedule: str
    iterations: int = 10
    after_s: int | None = None
    user: str = "root@pam"


class AnalyzeRetention(Request, tag="jobs.retention"):
    """→ [{day, made, kept, by}]: had a job always run by `schedule`, the days of its backups from the oldest that is
    kept on, with how many were made and kept, and by which option. Nothing where all are kept."""

    schedule: str
    keep: str
    user: str = "root@pam"


class JobCalendar(Request, tag="jobs.calendar"):
    """→ [{day, hour, busy: {node: seconds}, jobs: [{type, id}]}]: the hours of the next days in which jobs work."""

    days: int = 7
    user: str = "root@pam"


class Rescue(Request, tag="store.rescue"):
    """→ as StoreImport, with guests: {id: the node it was on}. `name` is a store's copy in the folder of exchange."""

    name: str
    force: bool = False
    dry_run: bool = False
    user: str = "root@pam"
