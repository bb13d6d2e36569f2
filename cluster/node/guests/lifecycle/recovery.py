"""Recover guest operations that a killed daemon or a lost quorum interrupted.

An operation records its progress in the config (`cluster/guests/unfinished.py`). If its task is gone, an incomplete
guest or snapshot is deleted, a rollback is repeated, and a moved disk stays where the config says.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable

from cluster.errors import QuireError
from cluster.guests import unfinished
from cluster.guests.keys import Kind
from cluster.node.guests.config.files import Found, GuestFiles
from cluster.node.guests.lifecycle.deleted import DeletedGuests
from cluster.node.guests.lifecycle.disk_moves import DiskMoves
from cluster.node.guests.lifecycle.provisioning import Provisioning
from cluster.node.guests.lifecycle.snapshots import GuestSnapshots
from cluster.node.guests.runtime.hibernation import SUSPENDING, Hibernation
from cluster.node.guests.tasks import Account, Task
from cluster.node.tasks.task_runner import TaskRunner
from cluster.node.tasks.upid import parse_upid

LOOK_EVERY_S, LOOK_SOON_S = 5.0, 0.2
TYPES = (
    "qmclone", "qmcreate", "qmdelsnapshot", "qmdestroy", "qmigrate", "qmmove", "qmrollback", "qmsnapshot", "qmsuspend",
    "qmtemplate", "vzclone", "vzcreate", "vzdelsnapshot", "vzdestroy", "vzmigrate", "vzrollback", "vzsnapshot",
    "move_volume", "qmrestore", "vzdump", "vzrestore", "qmconfig", "resize",
)  # fmt: skip
CUT_OFF = "The daemon stopped while this task was running."

log = logging.getLogger(__name__)


class Recovery:
    """`is_held`: whether a task works on a guest. `is_ready`: whether the store is writable."""

    def __init__(
        self,
        files: GuestFiles,
        runner: TaskRunner,
        provisioning: Provisioning,
        snapshots: GuestSnapshots,
        moves: DiskMoves,
        hibernation: Hibernation,
        trash: DeletedGuests,
        is_held: Callable[[int], bool],
        is_ready: Callable[[], bool],
        settle_migration: Callable[[Task, int], Awaitable[str]],
        settle_container: Callable[[Task, int], Awaitable[None]],
    ) -> None:
        self._files, self._runner, self._snapshots, self._moves = files, runner, snapshots, moves
        self._provisioning, self._hibernation, self._trash = provisioning, hibernation, trash
        self._is_held, self._is_ready = is_held, is_ready
        self._settle_migration, self._settle_container = settle_migration, settle_container
        self._registered: dict[str, Callable[[Task, int], Awaitable[str]]] = {}
        self._unfinished = files.cached(self._scan)
        runner.spare(TYPES)

    def register(self, key: str, settle: Callable[[Task, int], Awaitable[str]]) -> None:
        """`settle` recovers guests whose pending operation has this key, and returns the outcome."""
        self._registered[key] = settle

    async def watch(self) -> None:
        while True:
            if self._is_ready():
                await self.look()
            await asyncio.sleep(LOOK_SOON_S if self._runner.interrupted and not self._is_ready() else LOOK_EVERY_S)

    async def look(self) -> None:
        is_whole = True
        for guest_id in self._unfinished():
            if self._is_held(guest_id):
                continue
            try:
                found = self._files.here(guest_id)  # it may have left while another guest was recovered
                if self._files.is_contested(found.config):
                    is_whole = False
                elif unfinished.read(found.config) is not None:
                    await self._settle(found)
            except QuireError as error:
                is_whole = False
                log.warning(
                    "The interrupted operation on guest %d cannot be recovered yet: %s", guest_id, error.message
                )
        await self._trash.finish_purges(self._is_held)
        if is_whole:
            self._conclude_the_rest()
        await self._trash.volumes.release_all()

    def _scan(self) -> list[int]:
        """A guest that is locked on behalf of another comes last, so that it stays locked during that cleanup."""
        guest_ids = self._files.containing(f"special:{unfinished.SECTION}")
        secondary = self._files.containing(unfinished.FOR_GUEST) if guest_ids else []
        return sorted(guest_ids, key=secondary.__contains__)

    async def _settle(self, found: Found) -> None:
        guest_id, note = found.guest_id, unfinished.read(found.config) or {}
        lock, snapshot = found.config.main.get("lock", ""), note.get(unfinished.SNAPSHOT, "")
        account = Account(note.get(unfinished.TASK, ""))
        if settle := next((each for key, each in self._registered.items() if key in note), None):
            outcome = await settle(account, guest_id)
        elif lock in ("create", "clone"):
            await self._provisioning.take_back(account, guest_id)
            outcome = f"{found.kind.title} {guest_id} was incomplete and has been deleted."
        elif lock == "template":
            await self._provisioning.finish_template(account, guest_id)
            outcome = f"{found.kind.title} {guest_id} is a template."
        elif found.kind is Kind.CONTAINER and lock != "migrate" and not unfinished.copies(found.config):
            await self._settle_container(account, guest_id)
            outcome = f"The volumes and snapshots of CT {guest_id} match its config."
        elif lock in ("snapshot", "snapshot-delete"):
            await self._snapshots.forget(account, guest_id, snapshot, force=True)
            outcome = f"The snapshot {snapshot} of VM {guest_id} is deleted."
        elif lock == SUSPENDING:
            await self._hibernation.finish(account, guest_id)
            outcome = f"VM {guest_id} is hibernated."
        elif lock == "migrate":
            outcome = await self._settle_migration(account, guest_id)
        elif snapshot:
            await self._snapshots.go_back(account, guest_id, snapshot)
            outcome = f"VM {guest_id} was rolled back to snapshot {snapshot}."
        else:
            await self._moves.settle(account, guest_id)
            outcome = f"The disks of {found.kind.title} {guest_id} match its config."
        log.warning("Recovered an interrupted guest operation. %s", outcome)
        upid = account.upid or self._task_of("qmcreate" if found.kind is Kind.MACHINE else "vzcreate", guest_id)
        status = "OK" if self._has_left(guest_id) else f"{CUT_OFF} {outcome}"
        self._runner.conclude(upid, [CUT_OFF, *account.lines], status)

    def _has_left(self, guest_id: int) -> bool:
        return self._files.ids().get(guest_id, (self._files.node,))[0] != self._files.node

    def _task_of(self, type_: str, guest_id: int) -> str:
        tasks = {upid: parse_upid(upid) for upid in self._runner.interrupted}
        return next((upid for upid, task in tasks.items() if (task.type, task.id) == (type_, str(guest_id))), "")

    def _conclude_the_rest(self) -> None:
        """An interrupted task without a record had either not started or already finished its work."""
        for upid in self._runner.interrupted:
            task = parse_upid(upid)
            if task.type not in TYPES:
                continue
            is_there = task.id.isdecimal() and self._files.kind(int(task.id)) is not None
            if (task.type[2:], is_there) in (("create", True), ("destroy", False)):
                line = "The guest was created, but may not have been started." if is_there else "The guest was deleted."
                self._runner.conclude(upid, [CUT_OFF, line], "OK")
            elif task.type.endswith("migrate") and is_there and self._has_left(int(task.id)):
                self._runner.conclude(upid, [CUT_OFF, "The guest had already migrated."], "OK")
            else:
                self._runner.conclude(upid, [CUT_OFF], f"{CUT_OFF} No cleanup was needed.")
