"""A simulated `Disk` with controllable latency, crashes and failures.

Records become durable only at `complete` or, with `at_once`, in the next iteration of the event loop.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from errno import ENOSPC
from pathlib import Path

from cluster.errors import Unavailable
from cluster.replica.effects import AppendRecord, Committed, InstallRecord, PromiseRecord, Record
from cluster.replica.log import FIRST, Entry
from cluster.replica.machine import REMEMBERED_MAX, REMEMBERED_MS, DurableState
from cluster.replica.messages import Point
from cluster.replica.snapshot import RequestResult, Snapshot
from cluster.replica.tree import Entry as TreeEntry
from cluster.store.base import KEEP_LOG_BYTES, KEEP_LOG_ENTRIES, Conflict, first_point

_Item = tuple[int, Record | tuple[Committed, ...]]  # the ticket is 0 for applied results


class MemoryDisk:
    """Like a real disk, it outlives the replicas that load from it."""

    def __init__(self, uuid: str, node_id: int, snapshot: Snapshot, *, blank: bool, at_once: bool = True) -> None:
        self.uuid, self.node_id, self.at_once = uuid, node_id, at_once
        self._blank, self._promised = blank, 0
        self._conflicts: list[Conflict] = []
        self._replace_all(snapshot)
        self._waiting: list[_Item] = []
        self._failed = False
        self._loop: asyncio.AbstractEventLoop | None = None
        self._on_persisted: Callable[[int], None] = lambda ticket: None
        self._on_failed: Callable[[str, int], None] = lambda reason, errno: None

    @classmethod
    def create(cls, uuid: str, node_id: int, votes: int, *, at_once: bool = True) -> MemoryDisk:
        """A standalone node's empty store."""
        snapshot = Snapshot(point=first_point(uuid), electorate={node_id: votes})
        return cls(uuid, node_id, snapshot, blank=False, at_once=at_once)

    @classmethod
    def blank(cls, uuid: str, node_id: int, *, at_once: bool = True) -> MemoryDisk:
        """A store that has yet to synchronize."""
        return cls(uuid, node_id, Snapshot(point=FIRST), blank=True, at_once=at_once)

    # --- fault injection ----------------------------------------------------------------------------------------------

    @property
    def waiting(self) -> int:
        """The number of records and committed electorate changes that await a flush."""
        return sum(map(_is_urgent, self._waiting))

    def complete(self, count: int | None = None) -> None:
        """Flush the oldest `count` records, or all, and report them."""
        ticket = self._write(self.waiting if count is None else count)
        if ticket is not None:
            self._on_persisted(ticket)

    def cut(self, survive: int = 0) -> None:
        """Simulate a crash. The oldest `survive` pending records reach the disk without being reported."""
        self._write(survive)
        self._waiting, self._failed = [], False
        self._on_persisted, self._on_failed = lambda ticket: None, lambda reason, errno: None

    def fail(self, reason: str = "Writing the store failed: no space left on device.") -> None:
        """Discard all pending and future records."""
        self._failed, self._waiting = True, []
        self._on_failed(reason, ENOSPC)

    # --- Disk ---------------------------------------------------------------------------------------------------------

    def load(self) -> DurableState:
        snapshot = Snapshot(
            self._applied, self._version, self._mtime_s, tuple(self._tree[inode] for inode in sorted(self._tree)),
            dict(self._electorate), tuple(self._remembered.values()), self._writer,
        )  # fmt: skip
        suffix = tuple(entry for entry in self.log if entry.point.index > self._applied.index)
        return DurableState(self.uuid, self.node_id, self._blank, self._promised, snapshot, suffix)

    def start(
        self,
        loop: asyncio.AbstractEventLoop | None,
        on_persisted: Callable[[int], None],
        on_failed: Callable[[str, int], None],
    ) -> None:
        self._loop, self._on_persisted, self._on_failed = loop, on_persisted, on_failed

    def persist(self, ticket: int, record: Record) -> None:
        if self._failed:
            return
        self._waiting.append((ticket, record))
        if self.at_once and self._loop is not None:
            self._loop.call_soon(self.complete)

    def save_applied(self, committed: tuple[Committed, ...]) -> None:
        if not self._failed:
            self._waiting.append((0, committed))

    def write_out(self, then: Callable[[], None]) -> None:
        self.complete()
        then()

    def history(self, have: Sequence[Point], want: Point) -> tuple[Point, tuple[Entry, ...]] | None:
        offsets = {entry.point: number for number, entry in enumerate(self.log, 1)}
        offsets[self.base] = 0
        found = [point for point in have if point in offsets and point.index <= want.index]
        if want not in offsets or not found:
            return None
        common = max(found, key=lambda point: point.index)
        return common, tuple(self.log[offsets[common] : offsets[want]])

    def conflicts(self, limit: int = 1000) -> tuple[Conflict, ...]:
        return tuple(reversed(self._conflicts[-limit:]))

    def trim(self, keep_bytes: int = KEEP_LOG_BYTES, keep_entries: int = KEEP_LOG_ENTRIES) -> None:
        size = sum(len(entry.body) for entry in self.log)
        while self.log and self.log[0].point.index <= self._applied.index:
            if size <= keep_bytes and len(self.log) <= keep_entries:
                return
            size -= len(self.log[0].body)
            self.base = self.log.pop(0).point

    def backup_to(self, path: Path) -> None:
        raise Unavailable("A store in memory has no backups.")

    def verify(self) -> tuple[str, ...]:
        return ()

    def missing(self) -> str:
        return ""

    def close(self) -> None:
        if not self._failed:
            self._write(len(self._waiting) + 1)

    # --- writing ------------------------------------------------------------------------------------------------------

    def _write(self, count: int) -> int | None:
        """Write `count` records and the applied results between them. Returns the last ticket."""
        last: int | None = None
        while count and self._waiting:
            item = self._waiting.pop(0)
            count -= _is_urgent(item)
            ticket, record = item
            if isinstance(record, tuple):
                self._save_applied(record)
            else:
                self._persist(record)
                last = ticket
        return last

    def _persist(self, record: Record) -> None:
        if isinstance(record, PromiseRecord):
            self._promised = max(self._promised, record.epoch)
        elif isinstance(record, AppendRecord):
            self._append(record.entries)
        else:
            self._install(record)

    def _append(self, entries: tuple[Entry, ...]) -> None:
        last = self.log[-1].point.index if self.log else self.base.index
        assert not entries or entries[0].point.index == last + 1, "the log would have a gap"
        self.log.extend(entries)

    def _install(self, record: InstallRecord) -> None:
        self._conflicts += [Conflict(0, entry) for entry in record.dropped]
        if record.snapshot is not None:
            self._replace_all(record.snapshot)
        else:
            assert record.keep_index >= self._applied.index, "a kept entry would be dropped"
            del self.log[record.keep_index - self.base.index :]
        self._append(record.entries)
        self._promised, self._blank = max(self._promised, record.epoch), False

    def _replace_all(self, snapshot: Snapshot) -> None:
        self.base = self._applied = snapshot.point
        self.log: list[Entry] = []
        self._version, self._mtime_s, self._writer = snapshot.version, snapshot.mtime_s, snapshot.writer
        self._tree: dict[int, TreeEntry] = {entry.inode: entry for entry in snapshot.entries}
        self._electorate = dict(snapshot.electorate)
        self._remembered: dict[str, RequestResult] = {commit.request_id: commit for commit in snapshot.remembered}

    def _save_applied(self, committed: tuple[Committed, ...]) -> None:
        for commit in committed:
            assert commit.point.index == self._applied.index + 1, "an entry would be kept out of turn"
            self._applied = commit.point
            if commit.applied is not None:
                self._tree.update({entry.inode: entry for entry in commit.applied.entries})
                for inode in commit.applied.removed:
                    self._tree.pop(inode, None)
            if commit.version != self._version:
                self._version, self._mtime_s, self._writer = commit.version, commit.time_ms // 1000, commit.node_id
            if commit.electorate is not None:
                self._electorate = dict(commit.electorate)
            if commit.remembered is not None:
                self._remember(commit.remembered)

    def _remember(self, result: RequestResult) -> None:
        self._remembered[result.request_id] = result
        while True:
            oldest = next(iter(self._remembered.values()))
            if len(self._remembered) <= REMEMBERED_MAX and result.time_ms - oldest.time_ms <= REMEMBERED_MS:
                return
            del self._remembered[oldest.request_id]


def _is_urgent(item: _Item) -> bool:
    ticket, record = item
    return ticket > 0 or (isinstance(record, tuple) and any(commit.electorate is not None for commit in record))
