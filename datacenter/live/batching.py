"""Decides when pending changes are pushed. Pure: the caller passes the time.

In a large cluster some node reports metrics at every moment, and redrawing for each report would saturate the browser.
Such changes are pushed once in `INTERVAL_S`. Any other change is due at once, and flushes the whole batch.
"""

from __future__ import annotations

from collections import deque

from cluster.model import Change, runs
from datacenter.live.snapshot import Snapshot
from datacenter.membership import link_cells, topology

INTERVAL_S = 0.5
COMMITS_PER_S = 4  # pushed at once; in a stream of writes, the others are batched


class Batch:
    """The changes since the last push. `before` is the snapshot that pages display, or None if there are no changes."""

    def __init__(self) -> None:
        self.before: Snapshot | None = None
        self.changes: list[Change] = []
        self._due_s = self._pushed_s = 0.0
        self._commits_s: deque[float] = deque(maxlen=COMMITS_PER_S)

    def add(self, before: Snapshot, now: Snapshot, change: Change, at_s: float) -> None:
        deferred = can_defer(before, now, change)
        if change.topic == "store" and (len(self._commits_s) < COMMITS_PER_S or at_s - self._commits_s[0] >= 1):
            self._commits_s.append(at_s)
            deferred = False
        if self.before is None:
            self.before = before
            self._due_s = max(at_s, self._pushed_s + INTERVAL_S)
        self.changes.append(change)
        if not deferred:
            self._due_s = at_s

    def remaining_s(self, now_s: float) -> float | None:
        """The time until the push is due; None if the batch is empty."""
        return None if self.before is None else max(0.0, self._due_s - now_s)

    def take(self, now_s: float) -> tuple[Snapshot | None, list[Change]]:
        taken = self.before, self.changes
        self.before, self.changes, self._pushed_s = None, [], now_s
        return taken

    def drop(self) -> None:
        """Discard the changes, because a full update supersedes them."""
        self.before, self.changes = None, []


def can_defer(before: Snapshot, now: Snapshot, change: Change) -> bool:
    """Whether the change affects only metrics, logs or the store's revision, in a large cluster."""
    if link_cells.shows_each_peer(now.cluster):
        return False
    if change.topic == "node":
        name = str((change.value or {}).get("name"))
        old, new = before.cluster.node(name), now.cluster.node(name)
        if old is None or new is None:
            return False
        return runs(old.machines) == runs(new.machines) and not topology.looks_different(old, new)
    return change.topic in ("store", "log", "tasklog") and _can_write(before) == _can_write(now)


def _can_write(snapshot: Snapshot) -> bool:
    return snapshot.cluster.store is not None and snapshot.cluster.store.writable
