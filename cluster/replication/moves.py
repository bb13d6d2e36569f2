"""What becomes of a guest's jobs and copies when it moves or goes: operations for the same change of the store."""

from __future__ import annotations

from collections.abc import Iterable

from cluster.replica.operations import AnyOperation, Remove, Write
from cluster.replica.tree import Tree
from cluster.replication import jobs, records
from cluster.replication.jobs import Job


def moved(tree: Tree, guest_id: int, source: str, target: str) -> list[AnyOperation]:
    """The guest's disks are on `target` from now on, so a copy there is none any more. The job that made it turns
    round; the others stay. All run at once. Without `source`, each job knows where the guest was."""
    edited, forgotten = [], [records.copy_path(target, guest_id)]
    for job in records.jobs_of(tree, guest_id):
        to = job.target if job.target != target else source or job.source
        edited.append(job.with_(source=target, target=to or target))
        forgotten.append(records.outcome_path(job))
    return [*rewriting(tree, edited), *_removing(tree, forgotten)]


def swapped(tree: Tree, guest_id: int, source: str, target: str) -> list[AnyOperation]:
    """As `moved`, for a migration over the replica. The source's disks are a valid replica from the same change on."""
    operations = moved(tree, guest_id, source, target)
    if copy := records.copy_on(tree, target, guest_id):
        disks = {volume: records.Copied(disk.size) for volume, disk in copy.disks.items()}
        former = records.Copy(copy.generation, copy.time_s, target, disks, copy.states)
        operations += records.writing(records.copy_path(source, guest_id), former)
    return operations


def removed(tree: Tree, gone: list[Job], *, keep: bool) -> list[AnyOperation]:
    """Of jobs. A target deletes the files of a copy when it finds its record gone.

    The replica of a guest that has failed over and not activated it yet is kept: it is the guest's only data."""
    operations = [*rewriting(tree, [], gone), *_removing(tree, map(records.outcome_path, gone))]
    for job in gone:
        path, guest = records.copy_path(job.target, job.guest_id), tree.guests.get(job.guest_id)
        if guest is not None and guest.node == job.target:
            continue
        if not keep:
            operations += _removing(tree, [path])
        elif tree.find(f"nodes/{job.target}") and not tree.find(path):
            operations += [records.unchanged(tree, path), *records.writing(path, records.UNSYNCED)]
    return operations


def rewriting(tree: Tree, edited: Iterable[Job], gone: Iterable[Job] = ()) -> list[AnyOperation]:
    """The store refuses them where the file has changed meanwhile."""
    data = before = tree.read(jobs.PATH) or b""
    for job in edited:
        data = jobs.with_job(data, job)
    for job in gone:
        data = jobs.without_job(data, job)
    return [] if data == before else [records.unchanged(tree, jobs.PATH), Write(jobs.PATH, data)]


def copy_dropped(tree: Tree, node: str, guest_id: int) -> list[AnyOperation]:
    return _removing(tree, [records.copy_path(node, guest_id)])


def _removing(tree: Tree, paths: Iterable[str]) -> list[AnyOperation]:
    return [Remove(path, missing_ok=True) for path in paths if tree.find(path)]
