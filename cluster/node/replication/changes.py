"""Changes of jobs and records, made again where another node was quicker."""

from __future__ import annotations

import errno
from collections.abc import Callable, Sequence

from cluster.access.names import ROOT
from cluster.errors import Changed, StoreRefusal
from cluster.node.guests.files import TRIES, Store
from cluster.replica.operations import AnyOperation


async def propose(store: Store, make: Callable[[], Sequence[AnyOperation]], user: str = ROOT) -> None:
    """`make` reads the tree as it is then. Raises what it does, and what the store does."""
    for _ in range(TRIES):
        try:
            if operations := make():
                await store.propose(operations, user)
            return
        except StoreRefusal as error:
            if error.errno != errno.ESTALE:
                raise
    raise Changed("The jobs are changed by others again and again. Try again.")
