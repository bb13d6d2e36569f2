"""How full the storages of a host are that is not there: the same name and seed always give the same. Pure.

A shared one is the same on every node. A network share whose name says `gone` answers nobody.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Iterable

from cluster.errors import Unavailable
from cluster.model import StorageState
from cluster.process.pool import SILENT
from cluster.storage.definition import Storage
from cluster.storage.usage import Usage

TIB = 1 << 40
DAY_S = 86400.0


def usage(storage: Storage, node: str, seed: int, now_s: float) -> Usage:
    """Raises Unavailable."""
    if "gone" in storage.name:
        raise Unavailable(SILENT)
    dice = random.Random(f"{seed}/{'' if storage.shared else node}/{storage.name}")
    total = dice.choice((1, 2, 4, 8)) * TIB
    used = int(total * min(0.89, dice.uniform(0.05, 0.9) + 0.02 * (now_s % DAY_S) / DAY_S))
    return Usage(total, used, total - used)


def states(storages: Iterable[Storage], node: str, seed: int, now_s: float, since_s: float) -> tuple[StorageState, ...]:
    """What the node would say of those it has."""
    found = []
    for storage in storages:
        if storage.disabled or not storage.is_used or not storage.is_for(node):
            continue
        try:
            told = usage(storage, node, seed, now_s)
            found.append(StorageState(storage.name, True, since_s, told.total, told.used, told.available))
        except Unavailable as error:
            found.append(StorageState(storage.name, False, since_s, reason=error.message))
    return tuple(found)


class SimulatedLook:
    """One storage of this node, as the daemon measures it."""

    def __init__(self, storage: Storage, node: str, seed: int, now_s: Callable[[], float]) -> None:
        self._storage, self._node, self._seed, self._now_s = storage, node, seed, now_s

    async def usage(self) -> Usage:
        return usage(self._storage, self._node, self._seed, self._now_s())

    async def close(self) -> None:
        return
