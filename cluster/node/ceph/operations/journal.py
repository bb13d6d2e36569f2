"""Changes the record of an operation in the store."""

from __future__ import annotations

import asyncio
import secrets
import time
from collections.abc import Callable

from msgspec.structs import replace

from cluster import codec
from cluster.ceph.operations import record
from cluster.ceph.operations.record import Operation, Plan, Status
from cluster.conflicts import SHARED_TRIES
from cluster.errors import Conflict
from cluster.message import Message
from cluster.node.guests.config.files import Store
from cluster.node.proposals import propose
from cluster.replica.operations import AnyOperation, Mkdir, Write
from cluster.replication.records import unchanged

CHANGED = Message("The Ceph operation has changed in the meantime. Check its progress and try again.")


class Journal:
    def __init__(self, store: Store) -> None:
        self._store = store
        self.changed = asyncio.Event()  # for this node's task

    def read(self) -> Operation | None:
        return record.read(self._store.tree)

    def latest(self, operation: Operation) -> Operation | None:
        """None once it has been retried, canceled or replaced."""
        found = self.read()
        return found if found and found.key == operation.key else None

    async def create(self, plan: Plan, user: str, node: str, previous: Operation | None) -> Operation:
        """`previous` was the record before the survey. If another operation has run since, the plan is outdated."""
        plan = replace(plan, id=secrets.token_hex(8), start=int(time.time()))
        operation = Operation(plan, Status(id=plan.id, user=user, node=node))

        def creating() -> list[AnyOperation]:
            if self.read() != previous or record.unfinished(self._store.tree):
                raise Conflict(CHANGED)
            return self._writes(previous, operation)

        await propose(self._store, creating, user)
        return operation

    async def change(
        self, operation: Operation, edit: Callable[[Operation], Operation], user: str = ""
    ) -> Operation | None:
        """`edit` gets the latest version of the same attempt. Returns its result, or None if the attempt is over."""
        edited: Operation | None = None

        def changing() -> list[AnyOperation]:
            nonlocal edited
            latest = self.latest(operation)
            edited = edit(latest) if latest else None
            return self._writes(latest, edited) if edited and edited != latest else []

        await propose(self._store, changing, user or operation.status.user, SHARED_TRIES)
        return edited

    def _writes(self, before: Operation | None, after: Operation) -> list[AnyOperation]:
        status = codec.pack_json(replace(after.status, changed=int(time.time())))
        writes = [unchanged(self._store.tree, record.STATUS)]
        if before is None or before.plan is not after.plan:
            writes += [Mkdir(record.FOLDER, parents=True), Write(record.PLAN, codec.pack_json(after.plan))]
        return [*writes, Write(record.STATUS, status)]
