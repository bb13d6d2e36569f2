"""Requests about replication jobs. A `job` is an ID like 100-0."""

from __future__ import annotations

from typing import Required, TypedDict

from cluster.control.request import Request


class JobStatus(TypedDict, total=False):
    """A job's settings from `replication.cfg`, and its state."""

    id: Required[str]
    type: Required[str]
    guest: Required[int]
    jobnum: Required[int]
    target: Required[str]
    source: str
    schedule: str
    rate: float
    comment: str
    disable: int
    skip_verify: int
    remove_job: str
    digest: str
    node: str  # where the guest is
    vmtype: str
    name: str
    last_sync: int
    last_try: int
    next_sync: int
    fail_count: int
    duration: float
    sent: int  # bytes, in the last run
    error: str
    running: int  # the start time of the current run
    pid: int  # only on the node that runs it
    lacks: str  # the local disks that are missing from the replica


class ReplicationJobs(Request[list[JobStatus]], tag="replication"):
    """The jobs of the guests that `user` may audit."""

    user: str = "root@pam"


class ReplicationJob(Request[JobStatus], tag="replication.job"):
    job: str
    user: str = "root@pam"


class AddReplication(Request[None], tag="replication.add"):
    job: str
    target: str
    values: dict[str, str] = {}
    user: str = "root@pam"


class ChangeReplication(Request[None], tag="replication.change"):
    job: str
    values: dict[str, str] = {}
    delete: list[str] = []
    digest: str = ""
    user: str = "root@pam"


class RemoveReplication(Request[None], tag="replication.remove"):
    """The target deletes the replica, unless `keep` is set."""

    job: str
    keep: bool = False
    user: str = "root@pam"


class ReplicationLog(Request[list[str]], tag="replication.log"):
    """The log of the current or the last run. Only on the guest's node."""

    job: str
    user: str = "root@pam"


class ReplicateNow(Request[None], tag="replication.now"):
    """Runs the job as soon as possible, even if it is disabled. Only on the guest's node."""

    job: str
    user: str = "root@pam"
