"""A memory disk that records every entry it has ever stored."""

from __future__ import annotations

from cluster.replica.log import Entry
from cluster.replica.machine import body_of
from cluster.replica.operations import Command
from cluster.replica.snapshot import Snapshot
from cluster.store.memory import MemoryDisk


class WatchedDisk(MemoryDisk):
    """`ever` maps each entry's hash to its request ID, which is empty unless it is a command."""

    ever: dict[bytes, str]

    def _append(self, entries: tuple[Entry, ...]) -> None:
        super()._append(entries)
        for entry in entries:
            body = body_of(entry)
            self.ever[entry.point.hash] = body.request_id if isinstance(body, Command) else ""

    def _replace_all(self, snapshot: Snapshot) -> None:
        self.ever = getattr(self, "ever", {})
        super()._replace_all(snapshot)
