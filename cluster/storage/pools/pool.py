"""What a pool driver provides. `volumes.py` builds the storage interface on it, and has checked all names."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Protocol

from cluster.guests.source import Source
from cluster.storage.usage import Usage

BASE = "__base__"  # the snapshot of a template's volume
VIEW = "view_"  # starts the name of a temporary clone through which a snapshot is read


@dataclass(frozen=True, slots=True)
class Entry:
    """Sizes are in bytes, and `used` is None if it is expensive to find out. `origin` is the volume that this clone
    depends on."""

    name: str
    size: int
    used: int | None
    made_s: int
    origin: str = ""


class Pool(Protocol):
    """Blocking. Every call has a timeout and raises Unavailable, or Conflict for a volume that is in use."""

    def usage(self) -> Usage: ...

    def entries(self) -> Sequence[Entry]:
        """Including those that are not guest volumes."""

    def entry(self, name: str) -> Entry | None: ...

    def path(self, name: str) -> str:
        """Where `attach` would put it."""

    def attach(self, name: str, device: bool) -> Source: ...

    def detach(self, name: str) -> None: ...

    def create(self, name: str, size: int) -> None:
        """At least that large. It reads as zeros."""

    def delete(self, name: str) -> None:
        """With its snapshots."""

    def resize(self, name: str, size: int) -> None: ...

    def rename(self, name: str, new: str) -> None: ...

    def protect(self, name: str) -> None:
        """Prepare a template's volume to be cloned at `BASE`. Idempotent."""

    def unprotect(self, name: str) -> None:
        """Undo `protect` for a volume without clones. Idempotent."""

    def clone(self, name: str, snapshot: str, new: str) -> None: ...

    def clones(self, name: str) -> Sequence[str]:
        """The volumes that depend on this one."""

    def snapshots(self, name: str) -> Sequence[str]:
        """Oldest first."""

    def create_snapshot(self, name: str, snapshot: str) -> None: ...

    def delete_snapshot(self, name: str, snapshot: str) -> None: ...

    def roll_back(self, name: str, snapshot: str) -> None:
        """Where the pool cannot keep newer snapshots, they are deleted."""


def rounded_up(size: int, step: int) -> int:
    return max(-(-size // step), 1) * step
