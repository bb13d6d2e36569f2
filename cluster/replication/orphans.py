"""Jobs and replicas whose guest has no config, for example because its node was removed.

They reserve the guest's ID: a new guest would start from the replica, or overwrite it.
"""

from __future__ import annotations

from cluster.errors import Conflict
from cluster.message import Message
from cluster.replica.tree import Tree
from cluster.replication import records


def reserved_ids(tree: Tree) -> set[int]:
    return {*records.copy_paths(tree), *(job.guest_id for job in records.all_jobs(tree))} - tree.guests.keys()


def check_unreserved(tree: Tree, guest_id: int) -> None:
    """Raises Conflict."""
    if guest_id in tree.guests:
        return
    if jobs := records.jobs_of(tree, guest_id):
        raise Conflict(
            Message(
                "ID {id} belongs to replication job {job}. Use another ID, or remove the job and its replica.",
                id=guest_id,
                job=jobs[0].name,
            )
        )
    if path := records.copy_paths(tree).get(guest_id):
        raise Conflict(
            Message(
                "ID {id} belongs to a replica. Use another ID, or delete {path} to discard the replica.",
                id=guest_id,
                path=f"/etc/pve/{path}",
            )
        )
