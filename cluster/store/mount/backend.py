"""The mount's interface to the store. Its methods are called only on the daemon's event loop."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol

from cluster.replica.operations import AnyOperation
from cluster.replica.tree import Tree


class StoreBackend(Protocol):
    """The symbolic links point to the directory of `node_name`."""

    node_name: str

    def tree(self) -> Tree:
        """The committed tree."""

    def writable(self) -> bool:
        """Whether this node has quorum."""

    async def propose(self, operations: Sequence[AnyOperation], uid: int) -> None:
        """Returns once the change is committed. Raises QuireError, also after a timeout."""

    async def unlock(self, path: str, uid: int) -> bool:
        """Remove the lock at `path` if it has expired. Returns whether the path was a lock."""

    def virtual(self, name: str) -> bytes:
        """Generate a virtual file's content."""

    def set_debug(self, on: bool) -> None:
        """Handle a write to `.debug`."""
