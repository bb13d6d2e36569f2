"""Applies the rule for starts without quorum to every start, resume and reboot of a guest."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass

from cluster.errors import NoQuorum
from cluster.guests import without_quorum
from cluster.guests.config import GuestConfig, parse
from cluster.message import Message
from cluster.node.guests.files import Found, GuestFiles
from cluster.node.guests.tasks import Task
from cluster.node.store.quorum import StoreQuorum
from cluster.replica.operations import AnyOperation, Remove, Rename, Write
from cluster.replication import jobs, records
from cluster.storage.definition import Storage


@dataclass(frozen=True)
class StartRule:
    files: GuestFiles
    quorum: StoreQuorum
    storages: Callable[[], Iterable[Storage]]
    has_ha: Callable[[int], bool]

    async def check(self, guest_id: int) -> bool:
        """Returns whether the node has quorum. Raises NoQuorum if the guest must wait, and NotFound if it has left."""
        has_quorum = await self.quorum.confirm()
        kind = self.files.here(guest_id).kind
        if not has_quorum and (reason := self.refusal(guest_id)):
            raise NoQuorum(
                Message(
                    "{kind} {guest_id} cannot start while {node} has no quorum. {reason}",
                    kind=kind.title,
                    guest_id=guest_id,
                    node=self.files.node,
                    reason=reason,
                )
            )
        return has_quorum

    async def begin(self, task: Task, guest_id: int, edit: Callable[[GuestConfig], None]) -> None:
        """Check a start, and store what `edit` records about it. Without quorum, `edit` can only refuse the start."""
        if await self.check(guest_id):
            await self.files.change(guest_id, edit, task.user)
            return
        config = self.files.here(guest_id).config
        edit(config.copy())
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
            is_in_doubt=awaits_replica or any(_puts_in_doubt(each, found) for each in self.quorum.uncommitted()),
        )
        shared = {each.name for each in self.storages() if each.shared}
        return self.quorum.removal() or without_quorum.refusal(
            guest, shared, others_are_off=self.quorum.others_are_off()
        )


def _puts_in_doubt(uncommitted: AnyOperation, guest: Found) -> bool:
    """The other nodes may have committed the operation. So may this one, just before it lost power."""
    match uncommitted:
        case Write(guest.path, data):
            return without_quorum.may_move(guest.config, parse(data, guest.kind))
        case Rename(guest.path, _) | Rename(_, guest.path) | Remove(guest.path):
            return True
    return False
