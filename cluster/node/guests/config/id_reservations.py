"""Guest IDs for `/cluster/nextid` that no other node returns as well.

A node announces the ID that it picked in the status group. All nodes receive these messages in one order, so the first
announcement of an ID wins, and the other nodes pick again. This needs neither quorum nor a write to disk.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Set

from cluster.guests.identifiers import Identifiers
from cluster.node.guests.config.files import GuestFiles
from cluster.node.status.board import Board
from cluster.node.status.messages import IdReserved, encode

WAIT_S = 3.0


class IdReservations:
    """`own_id` returns this node's ID; `send` multicasts to the status group."""

    def __init__(
        self,
        ids: Identifiers,
        files: GuestFiles,
        board: Board,
        own_id: Callable[[], int],
        send: Callable[[bytes], None],
    ) -> None:
        self._ids, self._files, self._board, self._own_id, self._send = ids, files, board, own_id, send
        self._pending: dict[int, asyncio.Future[bool]] = {}  # by guest ID: whether this node announced it first
        board.subscribe(IdReserved, self.on_message)

    async def next_free(self, skip: Set[int] = frozenset()) -> int:
        """If the group is stalled, the ID is only known to be free on this node. Raises NotFound."""
        deadline_s = time.monotonic() + WAIT_S
        while True:
            guest_id = self._files.next_id(self._ids, skip, time.monotonic())
            left_s = deadline_s - time.monotonic()
            if len(self._board.members) < 2 or left_s <= 0 or await self._reserve(guest_id, left_s):
                return guest_id

    def on_message(self, node_id: int, message: IdReserved) -> None:
        self._ids.reserve(message.guest_id, time.monotonic())
        if (pending := self._pending.pop(message.guest_id, None)) is not None:
            pending.set_result(node_id == self._own_id())

    async def _reserve(self, guest_id: int, timeout_s: float) -> bool:
        """False if another node announced the ID first."""
        pending = self._pending.setdefault(guest_id, asyncio.get_running_loop().create_future())
        self._send(encode(IdReserved(guest_id)))
        try:
            await asyncio.wait([pending], timeout=timeout_s)
        finally:
            if self._pending.get(guest_id) is pending:
                del self._pending[guest_id]
        return not pending.done() or pending.result()
