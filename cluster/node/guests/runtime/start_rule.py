"""Applies the rule for starts without quorum to every start, resume and reboot of a guest."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from pathlib import Path

from cluster.access.names import ROOT
from cluster.errors import Conflict, NoQuorum, QuireError
from cluster.guests import without_quorum
from cluster.guests.config import GuestConfig, parse
from cluster.message import Message
from cluster.node.guests.config.files import Found, GuestFiles
from cluster.node.guests.tasks import Task
from cluster.node.store.quorum import StoreQuorum
from cluster.replica.operations import AnyOperation, Remove, Rename, Write
from cluster.replication import jobs, records
from cluster.storage.definition import Storage

POLL_S = 1.0
Edit = Callable[[GuestConfig], None]

log = logging.getLogger(__name__)


@dataclass(frozen=True)
class StartRule:
    files: GuestFiles
    quorum: StoreQuorum
    storages: Callable[[], Iterable[Storage]]
    has_ha: Callable[[int], bool]
    runtime: Path
    _deferred: dict[int, tuple[Edit, str]] = field(default_factory=dict)  # with the digest of the started config

    def stale_mark(self, guest_id: int) -> Path:
        """Exists if the guest has belonged to another node since its start here."""
        return self.runtime.with_suffix(".stale") / str(guest_id)

    async def check_resume(self, guest_id: int) -> None:
        await self.check(guest_id)
        self.check_current(guest_id)

    def check_current(self, guest_id: int) -> None:
        if self.stale_mark(guest_id).exists():
            raise Conflict(Message("Another node may have changed this guest's disks. Stop the guest, then start it."))

    async def watch(self) -> None:
        """Stores the records of starts without quorum."""
        while True:
            await asyncio.sleep(POLL_S)
            while self._deferred and self.quorum.is_present():
                guest_id, (record, digest) = self._deferred.popitem()
                try:
                    await self.files.change(guest_id, record, ROOT, digest)
                except QuireError as error:
                    log.info("Guest %d gets its records at its next start: %s", guest_id, error.message)

    async def check(self, guest_id: int) -> bool:
        """Returns whether the node has quorum. Raises NoQuorum if the guest must wait, and NotFound if it has left."""
        has_quorum = await self.quorum.confirm()
        kind = self.files.here(guest_id).kind
        if not has_quorum and (reason := self.refusal(guest_id)):
            params = {"kind": kind.title, "guest_id": guest_id, "node": self.files.node, "reason": reason}
            if self.quorum.failure():
                raise NoQuorum(Message("{kind} {guest_id} cannot start while {node} is read-only. {reason}", **params))
            raise NoQuorum(Message("{kind} {guest_id} cannot start while {node} has no quorum. {reason}", **params))
        return has_quorum

    async def begin(self, task: Task, guest_id: int, edit: Edit, record: Edit | None = None) -> None:
        """Check a start, and store `edit`. Without quorum, `edit` can only refuse it, and `record` is stored later."""
        self.stale_mark(guest_id).unlink(missing_ok=True)
        if await self.check(guest_id):
            await self.files.change(guest_id, edit, task.user)
            return
        config = self.files.here(guest_id).config
        edit(config.copy())
        if record:
            self._deferred[guest_id] = record, self.files.here(guest_id).digest
        name = f"{config.kind.title} {guest_id}"
        task.log(f"Starting {name} without quorum.")
        if config.pending:
            task.warn(f"The pending changes of {name} are not applied until it starts with quorum.")

    def refusal(self, guest_id: int) -> str:
        """Why this node's guest cannot start without quorum, or ""."""
        files, found = self.files, self.files.here(guest_id)
        awaits_replica = files.read(records.copy_path(files.node, guest_id)) is not None
        guest = without_quorum.Guest(
            found.config,
            has_ha=self.has_ha(guest_id),
            has_replica=any(job.guest_id == guest_id for job in jobs.read_jobs(files.read(jobs.PATH) or b"")),
            is_in_doubt=awaits_replica or any(puts_in_doubt(each, found) for each in self.quorum.uncommitted()),
        )
        local = {each.name for each in self.storages() if not each.shared}
        return self.quorum.exclusion() or without_quorum.refusal(
            guest, local, others_are_off=self.quorum.others_are_off(), failure=self.quorum.failure()
        )


def puts_in_doubt(uncommitted: AnyOperation, guest: Found) -> bool:
    """The other nodes may have committed the operation. So may this one, just before it lost power."""
    match uncommitted:
        case Write(guest.path, data):
            return without_quorum.may_move(guest.config, parse(data, guest.kind))
        case Rename(guest.path, _) | Rename(_, guest.path) | Remove(guest.path):
            return True
    return False
