"""Turns a member into a witness node, or back into a full node."""

from __future__ import annotations

from dataclasses import dataclass

from cluster.control.membership_requests import SetRole
from cluster.errors import Conflict, NotFound
from cluster.membership import ceph, roles
from cluster.message import Message
from cluster.node.access import require
from cluster.node.dispatch import handles
from cluster.node.guests.config import trash
from cluster.node.membership.preconditions import cluster_document
from cluster.node.store.api_store import ApiStore
from cluster.node.store.local_store import LocalStore
from cluster.node.store.operations import writes
from cluster.replica.operations import Remove
from cluster.replication import records


@dataclass(frozen=True)
class RoleHandlers:
    store: LocalStore

    @handles(SetRole, require.root)
    async def set_role(self, request: SetRole) -> None:
        name, path = request.node, roles.witness_path(request.node)
        if cluster_document(self.store).node(name) is None:
            raise NotFound(Message("No node named {name} is part of the cluster.", name=name))
        if request.witness:
            self._check_unused(name)
        await ApiStore(self.store).propose(
            writes({path: b""}) if request.witness else [Remove(path, missing_ok=True)], request.user
        )

    def _check_unused(self, name: str) -> None:
        tree = self.store.tree
        if obstacle := ceph.obstacle_in(tree, name):
            raise Conflict(obstacle)
        if any(guest.node == name for guest in tree.guests.values()) or tree.listing(trash.folder_of(name)):
            raise Conflict(Message("{name} has guests. Migrate them, and empty its trash.", name=name))
        if job := next((each for each in records.all_jobs(tree) if each.target == name), None):
            raise Conflict(
                Message("{name} is the target of replication job {job}. Remove the job first.", name=name, job=job.name)
            )
