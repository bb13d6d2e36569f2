"""The free guest IDs that a pool's administrator may not take.

Volumes and backups belong to an ID, so creating a guest gives access to everything that is stored under its ID.
"""

from __future__ import annotations

from cluster.access import user_cfg
from cluster.access.names import ROOT
from cluster.guests.config import parse
from cluster.guests.ownership import own_volumes
from cluster.guests.volume_ids import file_of
from cluster.node.access.rights import Rights
from cluster.node.guests.config import trash
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.volumes.disks import Disks
from cluster.store_files.guest_lifecycle import held_in_trash

ALLOCATE = "VM.Allocate"


class ForeignIds:
    def __init__(self, files: GuestFiles, disks: Disks, rights: Rights) -> None:
        self._files, self._disks, self._rights = files, disks, rights
        self._users = files.cached(lambda: user_cfg.parse(files.read(user_cfg.PATH) or b""))

    async def of(self, user: str, wanted: int | None = None) -> set[int]:
        """Empty for a user with VM.Allocate on the `wanted` ID, or on all. Raises Unavailable for a silent storage."""
        if self._is_entitled(user, wanted):
            return set()
        stored, users = await self.with_data(user, wanted), self._users()
        reserved = {
            *(path.removeprefix("/vms/") for path in self._rights.paths_below("/vms")),
            *(member for pool in users.pools.values() for member in pool.guests),
        }
        found = {int(each) for each in reserved if each.isdecimal()}
        found |= {each.guest_id for each in self._trash() if not self.is_own(user, each)}
        free = (found | stored) - self._files.ids().keys()
        return {each for each in free if not self._rights.may(user, f"/vms/{each}", ALLOCATE)}

    async def with_data(self, user: str, wanted: int | None) -> set[int]:
        """The IDs with volumes or backups, except those of the user's own guests in the trash."""
        if self._is_entitled(user, wanted):
            return set()
        stored, own_files, owned_until_s = await self._stored(user), set[tuple[int, str]](), dict[int, int]()
        for entry in sorted(self._trash(), key=lambda each: each.deleted_s):
            if self.is_own(user, entry):
                volumes = own_volumes(parse(self._files.read(entry.path) or b"", entry.kind), entry.guest_id)
                own_files |= {(entry.guest_id, file_of(each)) for each in volumes}
                owned_until_s[entry.guest_id] = entry.deleted_s
        return {
            guest_id
            for guest_id, file, made_s in stored
            if (guest_id, file) not in own_files and not 0 < made_s <= owned_until_s.get(guest_id, 0)
        }

    def is_own(self, user: str, entry: trash.Entry) -> bool:
        """Whether the user administers this deleted guest."""
        tree = self._disks.ownership.store.tree
        return user == ROOT or ALLOCATE in held_in_trash(tree, self._users(), entry.guest_id, entry.path, user)

    def _is_entitled(self, user: str, guest_id: int | None) -> bool:
        return user == ROOT or self._rights.may(user, "/vms" if guest_id is None else f"/vms/{guest_id}", ALLOCATE)

    def _trash(self) -> list[trash.Entry]:
        return trash.all_entries(self._disks.ownership.store.tree)

    async def _stored(self, user: str) -> list[tuple[int, str, int]]:
        """What is on those of this node's storages where the user's access depends on the ID."""
        found = []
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
                found += await self._disks.owned_on(storage.name)
        return found
