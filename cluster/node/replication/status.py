"""The status of replication jobs. It is read from the tree, so every node reports the same."""

from __future__ import annotations

from collections.abc import Iterator
from typing import cast

from cluster.alerts.condition import Condition
from cluster.control.replication_requests import JobStatus
from cluster.events.task_text import guest_label
from cluster.message import Message
from cluster.node.replication.replicas import present_disks
from cluster.replica.tree import Tree
from cluster.replication import jobs, records, schedule
from cluster.replication.jobs import Job

FAILURES_TO_ALERT = 2  # in a row; a single failure may be a reboot


def next_run_s(tree: Tree, job: Job, now_s: float) -> int | None:
    copy = records.copy_on(tree, job.target, job.guest_id)
    wanted = {disk.volume for disk in present_disks(tree, job.guest_id) if disk.is_wanted}
    is_whole = copy is not None and wanted <= copy.disks.keys()
    return schedule.next_run_s(job, records.outcome_of(tree, job), now_s, is_whole=is_whole)


def row(tree: Tree, job: Job, now_s: float) -> JobStatus:
    last, copy = records.outcome_of(tree, job), records.copy_on(tree, job.target, job.guest_id)
    status = cast(JobStatus, jobs.api_settings(job))
    status.update({"last_sync": copy.time_s if copy else 0, "last_try": last.began_s, "fail_count": last.failures})
    status.update({"duration": last.duration_s, "sent": last.sent})
    if (guest := tree.guests.get(job.guest_id)) is not None:
        status.update({"node": guest.node, "vmtype": guest.kind})
        if (at_s := next_run_s(tree, job, now_s)) is not None:
            status["next_sync"] = at_s or int(now_s)
    if last.error:
        status["error"] = last.error
    if last.running_s:
        status["running"] = last.running_s
    if missing := [disk.key for disk in present_disks(tree, job.guest_id) if copy and disk.volume not in copy.disks]:
        status["lacks"] = ",".join(missing)
    return status


def conditions(tree: Tree, node: str) -> Iterator[Condition]:
    for job in records.all_jobs(tree):
        guest = tree.guests.get(job.guest_id)
        if guest is not None and guest.node == node and not job.is_disabled:
            last = records.outcome_of(tree, job)
            if last.failures >= FAILURES_TO_ALERT:
                sentence = Message(
                    "Replication of {guest} to {target} failed: {error}",
                    guest=guest_label(job.guest_id, ""),
                    target=job.target,
                    error=last.error,
                )
                yield Condition(f"replication-failed/{job.name}", "replication-failed", node, sentence)
