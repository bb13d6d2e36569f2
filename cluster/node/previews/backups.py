"""Whether the backup jobs would cover a proposed guest and its volumes."""

from __future__ import annotations

from collections.abc import Iterator

from cluster.backup import coverage
from cluster.backup.coverage import Guest
from cluster.backup.job_file import Job, JobFile
from cluster.control.preview_requests import Consequence
from cluster.message import Message


def of_new_guest(file: JobFile, guest: Guest, *, may_audit: bool) -> Consequence:
    if not (jobs := _jobs(file, guest)):
        return {"level": "warning", "text": Message("No backup job covers the guest.")}
    if not may_audit:
        return {"level": "good", "text": Message("A backup job covers the guest.")}
    text = Message("Backup job {name} covers the guest ({schedule}).", name=jobs[0].name, schedule=jobs[0].schedule)
    return {"level": "good", "text": text}


def of_change(file: JobFile, old: Guest, new: Guest) -> Iterator[Consequence]:
    if _jobs(file, old) and not _jobs(file, new):
        yield {"level": "warning", "text": Message("After this change, no backup job covers the guest.")}
    for key in sorted(_excluded(new) - _excluded(old)):
        yield {"level": "warning", "text": Message("Backups will not include {key}.", key=key)}


def _jobs(file: JobFile, guest: Guest) -> list[Job]:
    return [job for job in coverage.jobs_by_guest(file, [guest])[guest.guest_id] if job.enabled and job.event]


def _excluded(guest: Guest) -> set[str]:
    return {str(row["id"]).partition(":")[2] for row in coverage.volumes(guest) if not row["included"]}
