"""Handlers that list, show and reapply the changes that this node had when the cluster chose another history."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from dataclasses import dataclass

from cluster import errors
from cluster.control import store_requests as requests
from cluster.message import Message
from cluster.node.dispatch import handles
from cluster.node.store import permissions
from cluster.node.store.local_store import LocalStore
from cluster.node.store.past import after_command
from cluster.node.store.restorer import Restorer
from cluster.replica.log import Entry
from cluster.replica.machine import CONFIGURATION, body_of
from cluster.replica.operations import Command, Expect, Expire, Holding, Mkdir, Remove, Rename, Touch, Write
from cluster.store.base import Conflict
from cluster.store_files.restore.plan import Plan

LIMIT_MAX = 500
ID_CHARS = 16


@dataclass(frozen=True)
class ConflictHandlers:
    store: LocalStore
    restorer: Restorer

    @handles(requests.StoreConflicts, permissions.root)
    async def list_conflicts(self, request: requests.StoreConflicts) -> list[requests.DiscardedChange]:
        journal = await self._journal(min(max(request.limit, 1), LIMIT_MAX))
        return [self._row(conflict, command, with_data=False) for conflict, command in journal]

    @handles(requests.StoreConflict, permissions.root)
    async def show(self, request: requests.StoreConflict) -> requests.DiscardedChange:
        return self._row(*await self._find(request.id), with_data=True)

    @handles(requests.StoreConflictRestore, permissions.root)
    async def reapply(self, request: requests.StoreConflictRestore) -> requests.Restored:
        _, command = await self._find(request.id)
        return await self.restorer.carry_out(lambda: self._plan(command), request)

    async def _plan(self, command: Command) -> Plan:
        past = after_command(self.store.tree.copy(), command)
        if not past.changed:
            raise errors.Conflict(Message("This change only deleted or moved files, so there is nothing to reapply."))
        if CONFIGURATION in past.changed:  # its other files describe a membership that never came about
            raise errors.Conflict(Message("A membership change cannot be reapplied. Edit corosync.conf instead."))
        return await asyncio.to_thread(self.restorer.planner(None), past)

    async def _journal(self, limit: int) -> list[tuple[Conflict, Command]]:
        """Omits the changes that were retried with the same request ID, and so took effect after all."""
        conflicts = await asyncio.to_thread(self.store.disk.conflicts, limit)
        bodies = ((each, body_of(each.entry)) for each in conflicts)
        applied = self.store.replica.machine.remembered
        return [(each, body) for each, body in bodies if isinstance(body, Command) and body.request_id not in applied]

    async def _find(self, conflict_id: str) -> tuple[Conflict, Command]:
        for conflict, command in await self._journal(LIMIT_MAX):
            if id_of(conflict.entry) == conflict_id:
                return conflict, command
        raise errors.NotFound(Message("There is no discarded change {id}.", id=conflict_id))

    def _row(self, conflict: Conflict, command: Command, *, with_data: bool) -> requests.DiscardedChange:
        return {
            "id": id_of(conflict.entry),
            "time_s": conflict.time_s,
            "revision": [conflict.entry.point.epoch, conflict.entry.point.index],
            "user": command.user,
            "door": command.door,
            "node": self.store.node_name(command.node_id),
            "node_id": command.node_id,
            "made_s": command.time_ms / 1000,
            "operations": list(_operations(command, with_data)),
        }


def id_of(entry: Entry) -> str:
    return entry.point.hash.hex()[:ID_CHARS]


def _operations(command: Command, with_data: bool) -> Iterator[requests.DiscardedOperation]:
    for each in command.operations:
        if isinstance(each, Expect | Holding):
            continue
        path = each.path if isinstance(each, Write | Mkdir | Remove | Touch | Expire) else ""
        data = each.data if isinstance(each, Write) else None
        row: requests.DiscardedOperation = {
            "what": type(each).__name__.lower(),
            "path": each.target if isinstance(each, Rename) else path,
            "size": len(data or b""),
        }
        yield {**row, "data": data} if with_data else row
