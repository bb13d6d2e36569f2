"""Removes a deleted guest from the shared files. Each function returns its input if the guest is not in it."""

from __future__ import annotations

from cluster.availability import resources, rules
from cluster.backup import job_file
from cluster.replication import jobs


def without_backup_exclusion(data: bytes, guest_id: int) -> bytes:
    return job_file.with_excuse(data, guest_id, None) if guest_id in job_file.read(data).excuses else data


def without_replication_jobs(data: bytes, guest_id: int) -> bytes:
    for job in jobs.read_jobs(data):
        if job.guest_id == guest_id:
            data = jobs.without_job(data, job)
    return data


def without_ha_resource(data: bytes, guest_id: int) -> bytes:
    """Other resources no longer wait for the guest to start."""
    for sid, resource in resources.parse(data)[0].items():
        after = tuple(each for each in resource.after if each[0] != guest_id)
        if resources.guest_of(sid) == guest_id:
            data = resources.changed(data, sid, None)
        elif after != resource.after:
            data = resources.changed(data, sid, {"after": resources.after_text(resources.Resource(after=after))})
    return data


def without_ha_rules(data: bytes, guest_id: int) -> bytes:
    for kind in resources.KINDS:
        data = rules.without_resource(data, f"{kind}:{guest_id}")
    return data
