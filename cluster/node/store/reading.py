"""Reads that wait for the latest state (see `cluster/replica/reads.py`), or for a point that a session has seen.

A point is eight characters of the store's UUID, then an epoch and an index. A session carries it from one request to
the next, possibly to another node. A point of another store, for example from before a join, is ignored.
"""

from __future__ import annotations

import asyncio
import re
import uuid
from collections.abc import Callable

from cluster.deadline import time_limit
from cluster.errors import Busy, NoQuorum, Unavailable
from cluster.message import Message
from cluster.replica.effects import NotSent, ReadReady, ReadRefused
from cluster.replica.events import Event, ReadCancelled, ReadRequested
from cluster.replica.replica import Replica

BARRIER_TIMEOUT_S = 5.0
POINT = re.compile(r"([0-9a-f]{1,8})-([0-9]{1,19})\.([0-9]{1,19})")


class Readers:
    """The waiting reads of one driver."""

    def __init__(self, replica: Replica, feed: Callable[[Event], None]) -> None:
        self._replica, self._feed = replica, feed
        self._barriers: dict[str, asyncio.Future[ReadRefused | None]] = {}
        self._awaited_indexes: dict[asyncio.Future[None], int] = {}

    # --- called by the driver -----------------------------------------------------------------------------------------

    def resolve(self, effect: ReadReady | ReadRefused) -> None:
        for read_id in effect.read_ids:
            waiting = self._barriers.get(read_id)
            if waiting is not None and not waiting.done():
                waiting.set_result(effect if isinstance(effect, ReadRefused) else None)

    def committed(self) -> None:
        for waiting, index in list(self._awaited_indexes.items()):
            if index <= self._commit_index and not waiting.done():
                waiting.set_result(None)

    def close(self) -> None:
        """Fail the pending barriers. Their callers may retry on the reopened store."""
        for read_id in self._barriers:
            self.resolve(ReadRefused((read_id,), "unavailable", "The store was closed. Try again."))

    # --- waiting ------------------------------------------------------------------------------------------------------

    async def barrier(self, timeout_s: float) -> None:
        """See `Driver.barrier`."""
        read_id = uuid.uuid4().hex
        waiting = self._barriers[read_id] = asyncio.get_running_loop().create_future()
        self._feed(ReadRequested(read_id))
        try:
            async with time_limit(timeout_s):
                refused = await waiting
        except TimeoutError:
            reason = f"A majority did not confirm the latest state within {timeout_s:g} s."
            raise Unavailable(reason) from None
        finally:
            del self._barriers[read_id]
            if not waiting.done() or waiting.cancelled():
                self._feed(ReadCancelled(read_id))
        if refused is not None:
            raise error_of(refused)

    async def until_reached(self, point: str, timeout_s: float) -> None:
        """Wait until this node has committed as far as `point`. Raises `Unavailable` when that takes too long."""
        index = self._index_of(point)
        if index <= self._commit_index:
            return
        waiting: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._awaited_indexes[waiting] = index
        try:
            async with time_limit(timeout_s):
                await waiting
        except TimeoutError:
            raise Unavailable(
                Message(
                    "This node has not caught up with the changes that this session has seen. Retry in a "
                    "second, or use another node."
                )
            ) from None
        finally:
            del self._awaited_indexes[waiting]

    def point(self) -> str:
        """This node's commit point."""
        commit = self._replica.machine.log.commit
        return f"{self._name}-{commit.epoch}.{commit.index}"

    @property
    def _commit_index(self) -> int:
        return self._replica.machine.log.commit.index

    @property
    def _name(self) -> str:
        return self._replica.uuid[:8] or "0"

    def _index_of(self, point: str) -> int:
        """0 if the point is malformed or belongs to another store."""
        found = POINT.fullmatch(point)
        return int(found[3]) if found is not None and found[1] == self._name else 0


def error_of(refused: ReadRefused | NotSent) -> Exception:
    return {"no-quorum": NoQuorum, "busy": Busy}.get(refused.code, Unavailable)(refused.message)
