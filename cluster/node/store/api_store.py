"""The narrow interface to the store for services such as guests and the firewall."""

from __future__ import annotations

from collections.abc import Sequence

from cluster.node.store.local_store import LocalStore
from cluster.replica.operations import AnyOperation
from cluster.replica.tree import Tree


class ApiStore:
    """Reads the committed tree, and records changes with the entry point `api`."""

    def __init__(self, local_store: LocalStore) -> None:
        self._local_store = local_store

    @property
    def tree(self) -> Tree:
        return self._local_store.tree

    async def propose(self, operations: Sequence[AnyOperation], user: str) -> None:
        await self._local_store.driver.propose(operations, user=user, door="api")
