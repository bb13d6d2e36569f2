"""Chooses new targets for the replication jobs that would end with a node's removal."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping

from cluster.guests.volume_ids import storage_of
from cluster.model import NodeState
from cluster.node.replication.replicas import present_disks
from cluster.replica.tree import Tree
from cluster.replication import records
from cluster.replication.jobs import Job


def new_targets(
    tree: Tree, leaving: str, nodes: Iterable[NodeState], moves: Mapping[int, str]
) -> Iterator[tuple[Job, str]]:
    """`moves` are planned migrations: a job turns around when its guest migrates to the job's target."""
    jobs = [each for each in records.all_jobs(tree) if not each.removal and each.guest_id in tree.guests]
    counts = Counter(each.target for each in jobs)
    candidates = [each for each in nodes if each.name != leaving and each.online]
    for job in jobs:
        if job.target not in (leaving, moves.get(job.guest_id)):
            continue
        home = moves.get(job.guest_id) or tree.guests[job.guest_id].node
        taken = {home, *(each.target for each in records.jobs_of(tree, job.guest_id))}
        storages = {storage_of(each.volume) for each in present_disks(tree, job.guest_id)}
        able = (
            node.name
            for node in candidates
            if node.name not in taken and storages <= {each.name for each in node.storages if each.active}
        )
        target = min(able, key=lambda name: (counts[name], name), default="")
        counts[target] += 1
        yield job, target
