"""Reads and changes the rolling update in the store."""

from __future__ import annotations

import time
from collections.abc import Callable

from msgspec.structs import replace

from cluster import codec
from cluster.control.update_requests import RollingUpdate
from cluster.errors import Conflict
from cluster.message import Message
from cluster.node.access.require import ForUser
from cluster.node.access.rights import Rights
from cluster.node.guests.config.files import Store
from cluster.node.proposals import propose
from cluster.replica.operations import AnyOperation, Write
from cluster.replication.records import unchanged
from cluster.updates import rolling


def may_update(rights: Rights, request: ForUser | RollingUpdate) -> None:
    rights.demand(request.user, "/nodes", "Sys.Modify", "Sys.PowerMgmt")
    rights.demand(request.user, "/vms", "VM.Migrate")


class Record:
    def __init__(self, store: Store) -> None:
        self._store = store

    def read(self) -> RollingUpdate | None:
        return rolling.read(self._store.tree)

    async def create(self, run: RollingUpdate) -> None:
        def creating() -> list[AnyOperation]:
            if (before := self.read()) and before.current:
                raise Conflict(Message("Another rolling update has not finished. Wait for it, or cancel it."))
            return self._writing(run)

        await propose(self._store, creating, run.user)

    async def change(self, run: RollingUpdate, edit: Callable[[RollingUpdate], RollingUpdate], user: str = "") -> None:
        """`edit` gets the latest version of `run`. Nothing happens if another run has replaced it."""

        def changing() -> list[AnyOperation]:
            latest = self.read()
            if latest is None or latest.id != run.id or (edited := edit(latest)) == latest:
                return []
            return self._writing(edited)

        await propose(self._store, changing, user or run.user)

    def _writing(self, run: RollingUpdate) -> list[AnyOperation]:
        data = codec.pack_json(replace(run, changed=int(time.time()))) + b"\n"
        return [unchanged(self._store.tree, rolling.PATH), Write(rolling.PATH, data)]
