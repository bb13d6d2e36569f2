"""The trash: deleted guests are kept with their disks for a week, and can be restored under their ID.

Deleting is one store change, which renames the config (`trash.py`). The ID is free at once.
"""

from __future__ import annotations

import asyncio
import errno
import logging
import time
from collections.abc import Callable
from dataclasses import dataclass

from cluster.backup import record
from cluster.control.guest_requests import DeletedGuest
from cluster.errors import Conflict, NotFound, QuireError, StoreRefusal
from cluster.guests.config import GuestConfig, parse
from cluster.guests.drives import is_base
from cluster.guests.ownership import own_volumes
from cluster.message import Message
from cluster.node.guests import trash
from cluster.node.guests.address_changes import FULL
from cluster.node.guests.disks import Disks
from cluster.node.guests.files import GuestFiles, Store, firewall_path, path_of
from cluster.node.guests.tasks import Task, Tasks
from cluster.replica.operations import AnyOperation, Expect, Mkdir, Remove, Rename
from cluster.replication import moves

KEPT_S = 7 * 86400
LOOK_EVERY_S = 600.0

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class Deleted:
    guest_id: int
    deleted_s: int
    path: str
    config: GuestConfig


class DeletedGuests:
    def __init__(
        self, files: GuestFiles, store: Store, tasks: Tasks, disks: Disks, now_s: Callable[[], float] = time.time
    ) -> None:
        self._files, self._store, self._tasks, self._disks, self._now_s = files, store, tasks, disks, now_s
        self._entries = files.cached(self._scan)

    async def delete(self, guest_id: int, user: str) -> Deleted:
        """For a stopped guest. Raises if its config has changed meanwhile."""
        found, now_s = self._files.here(guest_id), int(self._now_s())
        while self._store.tree.find(path := trash.path_of(found.node, found.kind, guest_id, now_s)):
            now_s += 1  # the rename would replace a guest with this ID that was deleted in the same second
        await self._files.addresses.commit(
            [
                Mkdir(trash.folder_of(found.node), parents=True),
                Expect(found.path, found.digest),
                Rename(found.path, path),
                *self._moved(firewall_path(guest_id), f"{path}.fw"),
                Remove(record.path_of(guest_id), missing_ok=True),
                *moves.deleted(self._store.tree, guest_id),
            ],
            user,
            {guest_id: None},
        )
        return Deleted(guest_id, now_s, path, found.config)

    async def discard(self, task: Task, guest_id: int, *, for_good: bool) -> None:
        gone = await self.delete(guest_id, task.user)
        if for_good:
            await self.free(task, gone)
        else:
            title = gone.config.kind.title
            task.log(f"{title} {guest_id} stays in the trash for seven days. Its disks use storage space until then.")

    def all(self) -> list[Deleted]:
        """Newest first."""
        return list(map(self._load, self._entries()))

    def _scan(self) -> list[trash.Entry]:
        entries = trash.entries(self._store.tree, self._files.node)
        return sorted(entries, key=lambda each: (-each.deleted_s, each.guest_id))

    def _load(self, entry: trash.Entry) -> Deleted:
        config = parse(self._store.tree.read(entry.path) or b"", entry.kind)
        return Deleted(entry.guest_id, entry.deleted_s, entry.path, config)

    def one(self, guest_id: int) -> Deleted:
        """The most recently deleted guest with this ID. Raises NotFound."""
        found = next((each for each in self.all() if each.guest_id == guest_id), None)
        if found is None:
            raise NotFound(
                Message(
                    "Guest {guest_id} is not in the trash of node '{node}'", guest_id=guest_id, node=self._files.node
                )
            )
        return found

    async def rows(self) -> list[DeletedGuest]:
        return [
            {
                "vmid": each.guest_id,
                "name": each.config.main.get(each.config.kind.name_key, f"VM {each.guest_id}"),
                "deleted": each.deleted_s,
                "until": each.deleted_s + KEPT_S,
                "used": sum([await self._disks.used(volume) for volume in own_volumes(each.config, each.guest_id)]),
            }
            for each in self.all()
        ]

    async def bring_back(self, guest_id: int, user: str) -> None:
        """Raises Conflict if the ID is in use."""
        found = self.one(guest_id)
        path = path_of(self._files.node, found.config.kind, guest_id)
        try:
            await self._files.addresses.commit(
                [
                    Mkdir(path.rpartition("/")[0], parents=True),
                    Expect(path, ""),
                    Rename(found.path, path),
                    *self._moved(f"{found.path}.fw", firewall_path(guest_id)),
                ],
                user,
                {guest_id: found.config},
                refuse=FULL,
            )
        except StoreRefusal as error:
            if error.errno not in (errno.EEXIST, errno.ESTALE):
                raise
            raise Conflict(
                Message("VM {guest_id} already exists. Delete that guest before restoring this one.", guest_id=guest_id)
            ) from None

    def purge(self, guest_id: int, user: str) -> str:
        return self._purge(self.one(guest_id), user)

    def _moved(self, rules: str, to: str) -> list[AnyOperation]:
        """The firewall config moves along, so that the next guest with this ID does not inherit it."""
        return [Mkdir(to.rpartition("/")[0], parents=True), Rename(rules, to)] if self._store.tree.find(rules) else []

    def check_no_clones(self, guest_id: int, config: GuestConfig, *, for_good: bool) -> None:
        """Raises Conflict for a template that a linked clone needs. A clone in the trash only prevents a purge."""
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
        self.check_no_clones(found.guest_id, found.config, for_good=True)
        return self._tasks.start("qmdestroy", str(found.guest_id), user, lambda task: self.free(task, found))

    async def free(self, task: Task, found: Deleted) -> None:
        """Volumes first, so that an interrupted purge can be repeated. A volume in use by another guest is kept."""
        volumes = sorted(own_volumes(found.config, found.guest_id))
        await self._disks.free(found.guest_id, volumes, task.log, ignoring=lambda each: each.trash == found.path)
        await self._store.propose([Remove(found.path + end, missing_ok=True) for end in ("", ".fw")], task.user)

    async def watch(self) -> None:
        while True:
            await asyncio.sleep(LOOK_EVERY_S)
            self.purge_expired()

    def purge_expired(self) -> None:
        for each in self._entries():
            if self._now_s() - each.deleted_s >= KEPT_S:
                try:
                    self._purge(self._load(each), "root@pam")
                except QuireError as error:
                    log.warning("Cannot purge guest %d from the trash yet: %s", each.guest_id, error.message)
