"""Measures the age of each lock on this node's monotonic clock, so that no two nodes' clocks are compared.

A lock's age starts when this node first sees its version. The caller proposes `Expire` for an expired one.
"""

from __future__ import annotations

from collections.abc import Callable

from cluster.replica.locks import FOLDER
from cluster.replica.tree import Entry, Tree

LIFETIME_S = 120.0


class LockWatch:
    def __init__(self, now_s: Callable[[], float]) -> None:
        self._now_s = now_s
        self._seen: dict[str, tuple[int, float]] = {}  # name → version, since when

    def observe(self, tree: Tree) -> None:
        """Call this after every change in the lock directory."""
        versions = {entry.name: entry.version for entry in tree.listing("/".join(FOLDER)) or () if entry.is_dir}
        now_s = self._now_s()
        known, self._seen = self._seen, {}
        for name, version in versions.items():
            before = known.get(name)
            self._seen[name] = before if before is not None and before[0] == version else (version, now_s)

    def has_expired(self, lock: Entry) -> bool:
        version, since_s = self._seen.get(lock.name, (None, 0.0))
        if version != lock.version:
            self._seen[lock.name] = (lock.version, self._now_s())
            return False
        return self._now_s() - since_s > LIFETIME_S
