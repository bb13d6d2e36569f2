"""Reports on backup jobs: their status, the guests' coverage, and forecasts from their schedules."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator
from datetime import date

from cluster.backup import coverage, forecast
from cluster.backup.calendar import read_event
from cluster.backup.coverage import Guest
from cluster.backup.forecast import Work
from cluster.backup.job_file import STORE, Job
from cluster.backup.job_runs import next_run_s
from cluster.backup.retention import read_retention
from cluster.control.job_requests import BusyHour, Coverage, Exclusion, JobGuest, JobList, JobRow, LastRun, RetainedDay
from cluster.node.backup.jobs.files import JobFiles
from cluster.node.backup.jobs.scheduler import window_s
from cluster.node.backup.records import parts_of
from cluster.replica.operations import digest_of
from cluster.replication import records as replications

# Estimates for work that has not run yet.
DRILL_GUESSED_S, REPLICATION_GUESSED_S, STORE_GUESSED_S = 60, 10, 1


class Overview:
    """`nodes` lists all members."""

    def __init__(self, files: JobFiles, nodes: Callable[[], list[str]], now_s: Callable[[], float]) -> None:
        self._files, self._nodes, self._now_s = files, nodes, now_s

    def jobs(self) -> JobList:
        file, guests = self._files.read(), self._files.guests()
        outcomes = {node: self._files.outcomes(node) for node in self._nodes()}

        def row(job: Job) -> JobRow:
            runs = [
                LastRun(node=node, upid=run.upid, start_s=run.start_s, end_s=run.end_s, status=run.status)
                for node, last in outcomes.items()
                if job is not file.drill and (run := last.get(job.name))
            ]
            next_s, count = next_run_s(job, int(self._now_s()), None), len(coverage.selected(job, guests, file.excuses))
            return JobRow(id=job.name, values=dict(job.values), next_s=next_s, guests=count, runs=runs)

        jobs = [row(job) for job in file.jobs.values()]
        return JobList(jobs=jobs, drill=row(file.drill), notes=list(file.notes), digest=digest_of(self._files.text()))

    def nodes_of(self, job: Job) -> list[str]:
        busy = {each.node for each in coverage.selected(job, self._files.guests(), self._files.read().excuses)}
        return [node for node in self._nodes() if node in busy or (job.is_on(STORE) and job.is_for(node))]

    def volumes(self, job: Job, may_see: Callable[[int], bool]) -> list[JobGuest]:
        guests = self._files.guests()
        rows = [
            JobGuest(id=each.guest_id, name=each.name, type=each.kind, children=coverage.volumes(each))
            for each in coverage.selected(job, guests, self._files.read().excuses)
            if may_see(each.guest_id)
        ]
        deleted = sorted(job.ids("vmid") - {each.guest_id for each in guests})
        return [*rows, *(JobGuest(id=guest_id, type="unknown") for guest_id in deleted)]

    def coverage(self, wanted: Callable[[int], bool], only: int = 0) -> Iterator[Coverage]:
        file, guests = self._files.read(), self._files.guests(lambda guest_id, _node: wanted(guest_id), only=only)
        jobs = coverage.jobs_by_guest(file, guests)
        for guest in guests:
            standing = coverage.standing(guest, jobs[guest.guest_id], file, self._now_s())
            yield {
                "vmid": guest.guest_id,
                "name": guest.name,
                "type": guest.kind,
                "node": guest.node,
                "jobs": [job.name for job in jobs[guest.guest_id]],
                "standing": standing,
                "sound": int(standing in coverage.SOUND),
                **parts_of(guest.record),
                **(Exclusion(excuse=file.excuses[guest.guest_id]) if guest.guest_id in file.excuses else Exclusion()),
            }

    def work(self) -> list[Work]:
        """The expected work of backups, restore tests and replication."""
        guests = self._files.guests()
        return [
            Work(job.kind, job.name, node, event, lasts_s)
            for job, parts in (*self._backups(guests), *self._replications(guests))
            if job.enabled and (event := job.event) is not None
            for node, lasts_s in parts.items()
        ]

    def _backups(self, guests: list[Guest]) -> Iterator[tuple[Job, dict[str, float]]]:
        file = self._files.read()
        saved = {each.guest_id: each for each in guests if each.record.good is not None}
        for job in file.jobs.values():
            parts: dict[str, float] = dict.fromkeys(self.nodes_of(job) if job.is_on(STORE) else (), STORE_GUESSED_S)
            for guest in coverage.selected(job, guests, file.excuses):
                parts[guest.node] = parts.get(guest.node, 0) + coverage.backup_lasts_s(guest)
                saved[guest.guest_id] = guest
            yield job, parts
        restore_tests: Counter[str] = Counter()
        for guest in saved.values():
            if not guest.is_template and guest.guest_id not in file.excuses:
                restore_tests[guest.node] += guest.record.drill.seconds if guest.record.drill else DRILL_GUESSED_S
        yield file.drill, {node: min(lasts_s, window_s(file.drill)) for node, lasts_s in restore_tests.items()}

    def _replications(self, guests: list[Guest]) -> Iterator[tuple[Job, dict[str, float]]]:
        tree, nodes = self._files.store.tree, {each.guest_id: each.node for each in guests}
        for each in replications.all_jobs(tree):
            if each.guest_id in nodes and not each.is_disabled and not each.removal:
                lasts_s = replications.outcome_of(tree, each).duration_s or REPLICATION_GUESSED_S
                job = Job("replication", each.name, {"schedule": each.schedule})
                yield job, dict.fromkeys((nodes[each.guest_id], each.target), lasts_s)


def calendar(work: list[Work], now_s: float, days: int) -> list[BusyHour]:
    """From today on, in this host's time zone."""
    return [
        BusyHour(
            day=day.isoformat(),
            hour=hour,
            busy={node: round(seconds) for node, seconds in sorted(load.busy_s.items())},
            jobs=[{"type": kind, "id": name} for kind, name in sorted(load.jobs)],
        )
        for (day, hour), load in sorted(forecast.busy_hours(work, date.fromtimestamp(now_s), days, None).items())
    ]


def kept_days(schedule: str, keep: str, now_s: float) -> list[RetainedDay]:
    event, retention = read_event(schedule), read_retention(keep)
    days: dict[str, RetainedDay] = {}
    for time_s, option in forecast.left_by(event, retention, int(now_s), None) if retention else ():
        day = date.fromtimestamp(time_s).isoformat()
        row = days.setdefault(day, RetainedDay(day=day, made=0, kept=0, by=""))
        row.update({"made": row["made"] + 1, "kept": row["kept"] + bool(option), "by": option or row["by"]})
    return list(days.values())
