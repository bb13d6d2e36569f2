"""Opens and closes the engine's corosync handles.

Closing blocks, so it runs in a thread. It must never be skipped: this process could not rejoin a group whose handle
stays open, and corosync would buffer the group's messages forever.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass
from typing import Protocol

from cluster.corosync.bounded import bounded
from cluster.corosync.cfg import Cfg
from cluster.corosync.quorum import QuorumTracker
from cluster.corosync.statistics import Statistics
from cluster.corosync.votequorum import VoteInfo, Votequorum, VotesTracker
from cluster.errors import Unavailable

CLOSE_TIMEOUT_S = 5.0


class Handle(Protocol):
    def close(self) -> None: ...


@dataclass(frozen=True)
class Connection:
    """All of the engine's handles except those of its groups."""

    node_id: int
    quorum: QuorumTracker
    votes: VotesTracker
    votequorum: Votequorum
    statistics: Statistics

    @classmethod
    def open(cls) -> Connection:
        """Blocks. Raises CorosyncError, Unavailable."""
        with closing(Cfg()) as cfg, ExitStack() as on_failure:
            node_id = cfg.local_node_id()
            quorum = on_failure.enter_context(closing(QuorumTracker()))
            votes = on_failure.enter_context(closing(VotesTracker()))
            votequorum = on_failure.enter_context(closing(Votequorum()))
            statistics = Statistics()
            on_failure.pop_all()
        return cls(node_id, quorum, votes, votequorum, statistics)

    def close(self) -> None:
        close_all([self.quorum, self.votes, self.votequorum, self.statistics])

    def count_votes(self) -> VoteInfo:
        """Not thread-safe. Raises CorosyncError, with CS_ERR_TRY_AGAIN while corosync is busy."""
        self.statistics.refuse_if_busy()
        return self.votequorum.info()


def close_all(handles: Iterable[Handle]) -> None:
    for handle in handles:
        handle.close()


async def close_with_timeout(close: Callable[[], None], operation: str) -> None:
    """After the timeout, closing continues in the background."""
    with suppress(Unavailable):
        await bounded(close, CLOSE_TIMEOUT_S, operation, stuck_max=None)


def close_in_background(handles: list[Handle]) -> None:
    """Closing a dead handle takes seconds."""
    if handles:
        threading.Thread(target=close_all, args=(handles,), name="corosync: closing", daemon=True).start()
