"""Drives a real store as a single replica would, with separate steps for appending, flushing and committing."""

from __future__ import annotations

import threading
from collections.abc import Callable
from pathlib import Path
from typing import Any

from cluster.replica.effects import AppendRecord, Committed, Effect, SaveApplied
from cluster.replica.log import Entry
from cluster.replica.machine import DurableState, StateMachine
from cluster.replica.operations import Command, Write, encode_body
from cluster.replica.tree import AnyOperation
from cluster.store import disk as store
from cluster.store import history
from cluster.store.base import Change
from cluster.store.schema import read_transaction

LINEAGE = "2f0b-lineage"
EPOCH = 1 << 20
DEADLINE_S = 20.0


def read_back(path: Path) -> DurableState:
    disk = store.open_disk(path)
    try:
        return disk.load()
    finally:
        disk.close()


class FakeLoop:
    """Runs callbacks immediately, and lets a test wait for them."""

    def __init__(self) -> None:
        self.tickets: list[int] = []
        self.failures: list[str] = []
        self.errnos: list[int] = []
        self._changed = threading.Condition()

    def call_soon_threadsafe(self, callback: Callable[..., Any], *arguments: Any) -> None:
        with self._changed:
            callback(*arguments)
            self._changed.notify_all()

    def call_later(self, delay_s: float, callback: Callable[..., Any], *arguments: Any) -> threading.Timer:
        timer = threading.Timer(delay_s, callback, arguments)
        timer.daemon = True
        timer.start()
        return timer

    def fail(self, reason: str, errno: int) -> None:
        self.failures.append(reason)
        self.errnos.append(errno)

    def wait(self, condition: Callable[[], bool]) -> None:
        with self._changed:
            assert self._changed.wait_for(condition, DEADLINE_S), (
                f"flushed {self.tickets[-3:]}, failures {self.failures}"
            )


class Scribe:
    """An open store, and a state machine with its expected content."""

    def __init__(self, path: Path, *, make: bool = True) -> None:
        self.path = path
        if make:
            store.create(path, LINEAGE, 1, 1)
        self.disk = store.open_disk(path)
        self.machine = StateMachine(self.disk.load(), lambda text: {})
        self.loop = FakeLoop()
        self.ticket = 0
        self.requests = self.machine.log.last.index
        self.disk.start(self.loop, self.loop.tickets.append, self.loop.fail)  # type: ignore[arg-type]

    def append(self, *operations: AnyOperation, body: bytes | None = None) -> Entry:
        """Append an entry without waiting for the flush."""
        self.requests += 1
        if body is None:
            command = Command(f"request-{self.requests}", 1, self.requests * 1000, "alice@pve", "api", operations)
            body = encode_body(command)
        entry = self.machine.log.append(EPOCH, body)
        self.persist(AppendRecord((entry,)))
        return entry

    def persist(self, record: Any) -> None:
        self.ticket += 1
        self.disk.persist(self.ticket, record)

    def commit(self) -> tuple[Committed, ...]:
        """Commit the whole log and queue the results for saving."""
        effects: list[Effect] = []
        self.machine.commit(dict.fromkeys(range(9), self.machine.log.last.index), effects)
        committed = [one for effect in effects if isinstance(effect, SaveApplied) for one in effect.committed]
        self.disk.save_applied(tuple(committed))
        return tuple(committed)

    def write(self, path: str, data: bytes) -> Entry:
        """Append, flush and commit one write."""
        entry = self.append(Write(path, data))
        self.settle()
        self.commit()
        return entry

    def settle(self) -> None:
        """Wait until all records are flushed."""
        ticket = self.ticket
        self.loop.wait(
            lambda: bool(self.loop.failures) or (bool(self.loop.tickets) and self.loop.tickets[-1] >= ticket)
        )
        assert not self.loop.failures

    def reopen(self) -> Scribe:
        self.disk.close()
        return Scribe(self.path, make=False)

    def changes(self, path: str = "", **options: int) -> tuple[Change, ...]:
        with history.reading(self.path) as past:
            return past.changes(path, **options)

    def rows(self, table: str) -> int:
        with read_transaction(self.path) as connection:
            return int(connection.execute(f"SELECT count(*) FROM {table}").fetchone()[0])  # noqa: S608
