"""The trash: deleted guests are kept with their disks for a week, and can be restored under their ID.

Deleting is one store change, which moves the config and the guest's permissions to the trash (`trash.py`). The ID is
free at once, and `trashed_volumes.py` frees the names of the volumes. The week is measured in the daemon's running
time, so that a wrong clock cannot shorten it.
"""

from __future__ import annotations

import asyncio
import errno
import logging
import time
from collections.abc import Awaitable, Callable, Collection
from dataclasses import dataclass
from posixpath import basename

from cluster.access.names import ROOT
from cluster.conflicts import read_modify_write
from cluster.control.guest_requests import DeletedGuest
from cluster.errors import Conflict, Forbidden, NotFound, QuireError, StoreRefusal
from cluster.guests import snapshots
from cluster.guests.changes import check_removable
from cluster.guests.config import GuestConfig, parse, render
from cluster.guests.drives import is_base, owner_of
from cluster.guests.ownership import named_images, own_volumes
from cluster.guests.restrictions import Origin
from cluster.message import Message
from cluster.node.access.rights import Rights
from cluster.node.ages import Ages
from cluster.node.guests.admission import Proposal
from cluster.node.guests.config import trash
from cluster.node.guests.config.address_changes import FULL, unchanged
from cluster.node.guests.config.files import Found, GuestFiles, Store, path_of
from cluster.node.guests.config.trash import PURGING
from cluster.node.guests.lifecycle.trashed_volumes import TrashedVolumes
from cluster.node.guests.operations import Operations
from cluster.node.guests.tasks import Account, Task
from cluster.node.guests.volumes.disks import Disks
from cluster.node.guests.volumes.foreign_data import log_deletion
from cluster.node.guests.volumes.unreferenced import unreferenced_disks, volume_sizes
from cluster.replica.operations import Write
from cluster.replica.tree import Tree
from cluster.store_files import guest_lifecycle
from cluster.store_files.guest_lifecycle import Change
from cluster.store_files.guest_rights import TRASH_SUFFIX

ALLOCATE = "Datastore.AllocateSpace"
KEPT_S = 7 * 86400
LOOK_EVERY_S = 600.0
SCOPE = "trash"

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class Deleted:
    guest_id: int
    deleted_s: int
    path: str
    config: GuestConfig

    @property
    def is_purging(self) -> bool:
        return trash.is_purging(self.config)

    @property
    def entry(self) -> trash.Entry:
        return trash.Entry(self.guest_id, self.config.kind, self.deleted_s, self.path)


class DeletedGuests:
    def __init__(
        self,
        files: GuestFiles,
        store: Store,
        operations: Operations,
        disks: Disks,
        rights: Rights,
        ages: Ages,
        now_s: Callable[[], float] = time.time,
    ) -> None:
        self._files, self._store, self._operations, self._disks = files, store, operations, disks
        self._rights, self._ages, self._now_s = rights, ages, now_s
        self._entries, self._purging = files.cached(self._scan), files.cached(self._scan_purging)
        self._may_manage = operations.admission.foreign_ids.is_own
        self.volumes = TrashedVolumes(files, store, disks)

    def check_deletable(self, found: Found, *, for_good: bool, despite: str = "") -> None:
        """Raises Conflict."""
        snapshots.check_unlocked(found.config, despite)
        check_removable(found.config, f"{found.kind.title} {found.guest_id}")
        self._check_unneeded(found.guest_id, found.config, for_good=for_good)

    async def delete(
        self,
        guest_id: int,
        user: str,
        *,
        for_good: bool = False,
        purge: bool = False,
        despite: str = "",
        also: Collection[str] = (),
    ) -> Deleted:
        """For a stopped guest. `for_good` marks the entry for `_free`. `purge` removes the ID from backup jobs.

        Those volumes in `also` that nothing refers to become unused disks of the trash entry."""
        # The dates order the entries of one ID, so they must increase even if the clock does not.
        taken_s = (each.deleted_s + 1 for each in self._entries() if each.guest_id == guest_id)
        kind, now_s = self._files.here(guest_id).kind, max([int(self._now_s()), *taken_s])
        path = trash.path_of(self._files.node, kind, guest_id, now_s)

        def plan(tree: Tree) -> Change:
            self.check_deletable(found := self._files.here(guest_id), for_good=for_good, despite=despite)
            # A skipped lock must not reach the trash, where a lock marks an entry for permanent deletion.
            lock = found.config.main.pop("lock", None)
            for volume in (added := unreferenced_disks(self._disks.ownership, also)):
                found.config.main[snapshots.free_unused(found.config.main)] = volume
            edited = [Write(path, render(found.config))] if lock or added else []
            marked = [_marking(path, found.config)] if for_good else edited
            return Change([*guest_lifecycle.deleted(tree, guest_id, trash=path, purge=purge), *marked])

        await self._files.commit(guest_id, None, plan, user)
        self._observe()
        return self._load(trash.Entry(guest_id, kind, now_s, path))

    async def discard(
        self,
        task: Task,
        guest_id: int,
        ensure_stopped: Callable[[], Awaitable[None]],
        *,
        for_good: bool,
        purge: bool,
        despite: str = "",
        unreferenced: bool = False,
    ) -> None:
        also = await self._unlisted_volumes(task, guest_id) if unreferenced else set()
        async with self._operations.mutex(guest_id):
            await ensure_stopped()
            gone = await self.delete(guest_id, task.user, for_good=for_good, purge=purge, despite=despite, also=also)
        for volume in sorted(also & own_volumes(gone.config, guest_id)):
            task.log(f"The unreferenced disk {volume} is deleted with the guest.")
        await log_deletion(task, self._disks, gone.config, own_volumes(gone.config, guest_id))
        if for_good:
            await self._free(task, gone)
        else:
            await self.volumes.release(guest_id, task.log)
            title = gone.config.kind.title
            task.log(f"{title} {guest_id} stays in the trash for seven days. Its disks use storage space until then.")

    async def _unlisted_volumes(self, task: Task, guest_id: int) -> set[str]:
        """The volumes with the guest's ID that its config does not name."""
        found = self._files.here(guest_id)
        enabled = [each for each in self._disks.ownership.storages() if not each.disabled and each.is_for(found.node)]
        # A restore from the trash would give the user these disks, so this needs the privilege to attach them.
        allowed = [each for each in enabled if self._rights.may(task.user, f"/storage/{each.name}", ALLOCATE)]
        if len(allowed) < len(enabled):
            task.log(f"Unreferenced disks are deleted only from the storages on which you have {ALLOCATE}.")
        stored = await volume_sizes(self._disks, allowed, found.kind, guest_id, task.log)
        return {each for each in stored if owner_of(each) == guest_id} - named_images(found.config)

    def all(self) -> list[Deleted]:
        """Newest first."""
        return list(map(self._load, self._entries()))

    def _scan(self) -> list[trash.Entry]:
        entries = trash.entries(self._store.tree, self._files.node)
        return sorted(entries, key=lambda each: (-each.deleted_s, each.guest_id))

    def _scan_purging(self) -> list[Deleted]:
        marked = (each for each in self._entries() if PURGING.encode() in (self._files.read(each.path) or b""))
        return [each for each in map(self._load, marked) if each.is_purging]

    def _load(self, entry: trash.Entry) -> Deleted:
        config = parse(self._store.tree.read(entry.path) or b"", entry.kind)
        return Deleted(entry.guest_id, entry.deleted_s, entry.path, config)

    def one(self, guest_id: int, user: str) -> Deleted:
        """The user's most recently deleted guest with this ID. Raises Forbidden, NotFound."""
        entries = [each for each in self._entries() if each.guest_id == guest_id]
        if entry := next((each for each in entries if self._may_manage(user, each)), None):
            return self._load(entry)
        if user != ROOT:
            self._rights.demand(user, f"/vms/{guest_id}", "VM.Allocate")
        if entries:
            raise Forbidden(
                Message(
                    "Your permissions on /vms/{guest_id} do not apply to the deleted guest that had this ID.",
                    guest_id=guest_id,
                )
            )
        raise NotFound(
            Message("Guest {guest_id} is not in the trash of node '{node}'", guest_id=guest_id, node=self._files.node)
        )

    def _admitted(self, guest_id: int, user: str) -> Deleted:
        """Release 0.3.0 did not record whose guest it was. Permissions on its ID alone count as for a new guest."""
        found = self.one(guest_id, user)
        is_theirs = (
            user == ROOT
            or self._store.tree.find(found.path + TRASH_SUFFIX)
            or self._rights.may(user, "/vms", "VM.Allocate")
        )
        old = found.config if is_theirs else None
        self._operations.admission.admit(Proposal(user, guest_id, old, found.config, Origin.TRASH))
        return found

    async def rows(self, user: str) -> list[DeletedGuest]:
        entries = [self._load(each) for each in self._entries() if self._may_manage(user, each)]
        return [
            {
                "vmid": each.guest_id,
                "name": each.config.main.get(each.config.kind.name_key, f"VM {each.guest_id}"),
                "deleted": each.deleted_s,
                "until": self._until_s(each),
                "used": sum([await self._disks.used(volume) for volume in own_volumes(each.config, each.guest_id)]),
            }
            for each in entries
        ]

    def _until_s(self, entry: Deleted) -> int:
        """Keeps the nominal date while it is accurate, so that repeated requests return the same value."""
        nominal_s, expected_s = entry.deleted_s + KEPT_S, int(self._now_s() + self._left_s(entry.path))
        return nominal_s if abs(expected_s - nominal_s) < LOOK_EVERY_S else expected_s

    def _left_s(self, path: str) -> float:
        return KEPT_S - self._ages.age_s(SCOPE, basename(path))

    def _observe(self) -> None:
        """By file name, because renaming the node changes the path."""
        self._ages.observe(SCOPE, [basename(each.path) for each in self._entries()])

    async def bring_back(self, guest_id: int, user: str) -> list[str]:
        """Returns how its permissions and volume names differ from before. Raises Conflict if the ID is in use."""
        found = self._admitted(guest_id, user)
        is_free = guest_id not in self._files.ids()
        if is_free and guest_id in await self._operations.admission.foreign_ids.with_data(user, guest_id):
            raise Forbidden(
                Message(
                    "ID {guest_id} has the data of a later guest. Ask an administrator to restore this one.",
                    guest_id=guest_id,
                )
            )
        in_use = Conflict(
            Message("VM {guest_id} already exists. Delete that guest before restoring this one.", guest_id=guest_id)
        )

        def check() -> None:
            if guest_id in self._store.tree.guests:
                raise in_use
            if (now := self.one(guest_id, user)).is_purging or now.path != found.path:
                raise Conflict(Message("Guest {guest_id} is being deleted permanently.", guest_id=guest_id))

        def plan(tree: Tree) -> Change:
            check()
            path = path_of(self._files.node, found.config.kind, guest_id)
            change = guest_lifecycle.restored(tree, guest_id, found.path, path, user)
            change.operations[:0] = self.volumes.guards(
                found.entry, own_volumes(self._load(found.entry).config, guest_id)
            )
            return change

        check()
        kept: list[str] = []
        try:
            async with self.volumes.restoring(found.entry, kept.append):
                change = await self._files.commit(guest_id, found.config, plan, user, FULL)
        except StoreRefusal as error:
            raise (in_use if error.errno == errno.EEXIST else error) from None
        return [*dict.fromkeys(kept), *change.warnings, *change.notes]

    def purge(self, guest_id: int, user: str) -> str:
        return self._purge(self._admitted(guest_id, user), user)

    def _check_unneeded(self, guest_id: int, config: GuestConfig, *, for_good: bool) -> None:
        """Raises Conflict if a linked clone or a task needs a disk. A clone in the trash only blocks a purge."""
        for volume in sorted(own_volumes(config, guest_id)):
            if users := self._disks.ownership.in_progress(volume, guest_id):
                raise Conflict(
                    Message("{volume} is in use by {user}. Try again when it has ended.", volume=volume, user=users[0])
                )
        for volume in filter(is_base, sorted(own_volumes(config, guest_id))):
            for each in self._disks.ownership.references(volume):
                if each.as_base and (for_good or not each.trash):
                    raise Conflict(
                        Message(
                            "VM {guest_id} is the base of {clone}: delete the clone first",
                            guest_id=guest_id,
                            clone=each,
                        )
                    )

    def _purge(self, found: Deleted, user: str) -> str:
        self._check_unneeded(found.guest_id, found.config, for_good=True)

        async def mark() -> Deleted:
            if not self._store.tree.find(found.path):
                raise Conflict("The guest was restored or deleted in the meantime.")
            now = self._load(found.entry)
            await self._store.propose([unchanged(self._store.tree, now.path), _marking(now.path, now.config)], user)
            return now

        async def work(task: Task) -> None:
            async with self.volumes.purging(found.entry):
                marked = await read_modify_write(mark)
            await self._free(task, marked)

        return self._operations.tasks.start("qmdestroy", str(found.guest_id), user, work)

    async def finish_purges(self, is_held: Callable[[int], bool]) -> None:
        """Resume the permanent deletions that were interrupted."""
        for each in self._purging():
            if self._files.is_contested(each.config):
                continue
            try:
                if not is_held(each.guest_id) and self._store.tree.find(each.path):
                    await self._free(Account(""), each)
            except QuireError as error:
                log.warning("Cannot purge guest %d from the trash yet: %s", each.guest_id, error.message)

    async def _free(self, task: Task, found: Deleted) -> None:
        """Volumes first, so that an interrupted purge can be repeated. Those of other guests are kept and logged."""
        volumes = sorted(named_images(found.config))
        await self._disks.free(found.guest_id, volumes, task.log, ignoring=lambda each: each.trash == found.path)
        await self._store.propose(guest_lifecycle.purged(found.path), task.user)

    async def watch(self) -> None:
        while True:
            await asyncio.sleep(LOOK_EVERY_S)
            self.purge_expired()

    def purge_expired(self) -> None:
        self._observe()
        for each in self._entries():
            if self._left_s(each.path) <= 0 and not self._files.is_contested(self._load(each).config):
                try:
                    self._purge(self._load(each), "root@pam")
                except QuireError as error:
                    log.warning("Cannot purge guest %d from the trash yet: %s", each.guest_id, error.message)


def _marking(path: str, config: GuestConfig) -> Write:
    marked = config.copy()
    marked.main["lock"] = PURGING
    return Write(path, render(marked))
