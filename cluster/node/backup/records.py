"""Reads and updates the guests' backup records (`cluster/backup/record.py`). Only a guest's node writes them."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from cluster import codec
from cluster.backup import record
from cluster.backup.record import Record
from cluster.control.backup_requests import RecordParts
from cluster.errors import QuireError
from cluster.node.guests.config.files import Store
from cluster.node.guests.tasks import Task
from cluster.replica.operations import Mkdir, Write


def parts_of(known: Record) -> RecordParts:
    parts: RecordParts = codec.to_builtins(record.as_dict(known))
    return parts


class Records:
    def __init__(self, store: Store) -> None:
        self._store = store

    def of(self, guest_id: int) -> Record:
        return record.parse(self._store.tree.read(record.path_of(guest_id)))

    async def note(self, task: Task, guest_id: int, **parts: Any) -> None:
        """A read-only store is only a warning: the backup is still good."""
        if guest_id not in self._store.tree.guests:
            return
        data = record.render(replace(self.of(guest_id), **parts))
        try:
            await self._store.propose(
                [Mkdir(record.FOLDER, parents=True), Write(record.path_of(guest_id), data)], task.user
            )
        except QuireError as error:
            task.warn(f"Cannot update the guest's backup record. {error.message}")
