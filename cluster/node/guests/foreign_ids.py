"""The free guest IDs that a pool's administrator may not take.

Volumes and backups belong to an ID, so creating a guest gives access to everything that is stored under its ID.
"""

from __future__ import annotations

from cluster.access import user_cfg
from cluster.access.names import ROOT
from cluster.node.access.rights import Rights
from cluster.node.guests import trash
from cluster.node.guests.disks import Disks
from cluster.node.guests.files import GuestFiles
from cluster.store_files.guest_lifecycle import held_in_trash

ALLOCATE = "VM.Allocate"


class ForeignIds:
    def __init__(self, files: GuestFiles, disks: Disks, rights: Rights) -> None:
        self._files, self._disks, self._rights = files, disks, rights
        self._users = files.cached(lambda: user_cfg.parse(files.read(user_cfg.PATH) or b""))

    async def of(self, user: str, wanted: int | None = None) -> set[int]:
        """Empty for a user with VM.Allocate on the `wanted` ID, or on all. Raises Unavailable for a silent storage."""
        if user == ROOT or self._rights.may(user, "/vms" if wanted is None else f"/vms/{wanted}", ALLOCATE):
            return set()
        stored = await self._stored(user)
        users, tree = self._users(), self._disks.ownership.store.tree
        reserved = {
            *(path.removeprefix("/vms/") for path in self._rights.paths_below("/vms")),
            *(member for pool in users.pools.values() for member in pool.guests),
        }
        found = {int(each) for each in reserved if each.isdecimal()}
        for entry in (each for node in tree.listing("nodes") or () for each in trash.entries(tree, node.name)):
            if self.is_own(user, entry):
                stored.discard(entry.guest_id)
            else:
                found.add(entry.guest_id)
        free = (found | stored) - self._files.ids().keys()
        return {each for each in free if not self._rights.may(user, f"/vms/{each}", ALLOCATE)}

    def is_own(self, user: str, entry: trash.Entry) -> bool:
        """Whether the user administers this deleted guest."""
        tree = self._disks.ownership.store.tree
        return user == ROOT or ALLOCATE in held_in_trash(tree, self._users(), entry.guest_id, entry.path, user)

    async def _stored(self, user: str) -> set[int]:
        """The IDs with data on those of this node's storages where the user's access depends on the ID."""
        found = set[int]()
        for storage in self._disks.ownership.storages():
            held = self._rights.held(user, f"/storage/{storage.name}").keys()
            is_limited = held & {"Datastore.Audit", "Datastore.AllocateSpace"} and "Datastore.Allocate" not in held
            has_guests = {"images", "rootdir", "backup"}.intersection(storage.content)
            if (
                is_limited
                and has_guests
                and storage.is_used
                and not storage.disabled
                and storage.is_for(self._files.node)
            ):
                found |= await self._disks.guests_on(storage.name)
        return found
