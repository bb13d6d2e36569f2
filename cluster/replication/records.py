"""The records in the store: each complete replica, each job's last run, and the disks left on a failed node.

A replica is valid exactly while its record exists. An unreadable record counts as missing.
"""

from __future__ import annotations

from typing import TypeVar

import msgspec

from cluster import codec
from cluster.replica.operations import AnyOperation, Expect, Mkdir, Write, digest_of
from cluster.replica.tree import Tree
from cluster.replication import jobs
from cluster.replication.jobs import Job

T = TypeVar("T")


class Copied(msgspec.Struct, frozen=True):
    """One disk of a copy: bytes as the guest sees them, and what tells that a file at rest is unchanged since."""

    size: int
    stamp: str = ""


class Copy(msgspec.Struct, frozen=True, omit_defaults=True):
    """Of the guest as it was on `source` at `time_s`. Its files are called by `generation`.

    `states` are the state volumes of its snapshots."""

    generation: str
    time_s: int
    source: str
    disks: dict[str, Copied]
    states: tuple[str, ...] = ()


# The record of a job that was removed with `keep` before its first sync. Its node keeps the guest's former disks.
UNSYNCED = Copy("", 0, "", {})


class Outcome(msgspec.Struct, frozen=True):
    """Of a job's last run; `failures` are those in a row, `sent` is in bytes. `running_s` is when the next one
    began, while that is a long one under way. `was_offline`: it failed while the target was offline."""

    began_s: int = 0
    duration_s: float = 0.0
    failures: int = 0
    error: str = ""
    sent: int = 0
    running_s: int = 0
    was_offline: bool = False


class Stale(msgspec.Struct, frozen=True, omit_defaults=True):
    """Volumes on a node whose guest was recovered elsewhere.

    The next sync may delete the `expendable` snapshots, which are given with their times, and their `states`."""

    volumes: tuple[str, ...]
    expendable: dict[str, str] = {}
    states: tuple[str, ...] = ()


def copy_path(node: str, guest_id: int) -> str:
    return f"nodes/{node}/copies/{guest_id}"


def stale_path(node: str, guest_id: int) -> str:
    return f"nodes/{node}/stale-disks/{guest_id}"


def outcome_path(job: Job) -> str:
    return f"replication-runs/{job.guest_id}-{job.number}"


def all_jobs(tree: Tree) -> tuple[Job, ...]:
    return jobs.read_jobs(tree.read(jobs.PATH) or b"")


def jobs_of(tree: Tree, guest_id: int) -> list[Job]:
    return [job for job in all_jobs(tree) if job.guest_id == guest_id]


def copy_on(tree: Tree, node: str, guest_id: int) -> Copy | None:
    return _read(tree, copy_path(node, guest_id), Copy)


def copy_paths(tree: Tree) -> dict[int, str]:
    """For each guest ID that has replicas, the record of one of them."""
    nodes = (entry.name for entry in tree.listing("nodes") or ())
    return {each: copy_path(node, each) for node in nodes for each in _numbers(tree, f"nodes/{node}/copies")}


def generations_of(tree: Tree, guest_id: int) -> list[str]:
    """The current generation of each of the guest's jobs."""
    return [copy.generation for job in jobs_of(tree, guest_id) if (copy := copy_on(tree, job.target, guest_id))]


def stale_on(tree: Tree, node: str) -> dict[int, Stale]:
    guests = _numbers(tree, f"nodes/{node}/stale-disks")
    return {each: _read(tree, stale_path(node, each), Stale) or Stale(()) for each in guests}


def outcome_of(tree: Tree, job: Job) -> Outcome:
    return _read(tree, outcome_path(job), Outcome) or Outcome()


def writing(path: str, record: Copy | Outcome | Stale) -> list[AnyOperation]:
    return [Mkdir(path.rpartition("/")[0], parents=True), Write(path, codec.pack_json(record) + b"\n")]


def backdating(tree: Tree, job: Job, time_s: int) -> list[AnyOperation]:
    """Dates the guest's other replicas before this job's new one, keeping their order. A failover takes the replica
    with the latest date, and the clock may have been set back."""
    targets = {each.target for each in jobs_of(tree, job.guest_id)} - {job.target}
    copies = [(node, copy) for node in sorted(targets) if (copy := copy_on(tree, node, job.guest_id))]
    operations: list[AnyOperation] = []
    for node, copy in sorted(copies, key=lambda each: -each[1].time_s):
        if copy.time_s <= time_s:
            break
        path, time_s = copy_path(node, job.guest_id), time_s - 1
        operations += [unchanged(tree, path), *writing(path, msgspec.structs.replace(copy, time_s=time_s))]
    return operations


def unchanged(tree: Tree, path: str) -> AnyOperation:
    data = tree.read(path)
    return Expect(path, "" if data is None else digest_of(data))


def _numbers(tree: Tree, folder: str) -> list[int]:
    return [int(entry.name) for entry in tree.listing(folder) or () if entry.name.isdecimal()]


def _read(tree: Tree, path: str, type_: type[T]) -> T | None:
    try:
        return codec.unpack_json(data, type_) if (data := tree.read(path)) else None
    except (msgspec.MsgspecError, ValueError):
        return None
