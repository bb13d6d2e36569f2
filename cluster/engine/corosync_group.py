"""One CPG group on the event loop: flow control for sending, and views for receiving.

corosync buffers without limit for a slow reader, so the group limits its own messages in flight and queues the rest.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable

from cluster.corosync.cpg import Cpg, CpgEvent, Message, Ring
from cluster.engine.base import (
    MESSAGE_SIZE_MAX,
    QUEUE_BYTES_MAX,
    QUEUE_MESSAGES_MAX,
    Delivered,
    EngineEvent,
    GroupChanged,
    Listener,
)
from cluster.errors import Busy, CorosyncError, InvalidInput
from cluster.model import Member, RingId

WINDOW_MESSAGES, WINDOW_BYTES = 256, 8 << 20  # sent and not yet delivered to ourselves
RETRY_S, RETRY_MAX_S = 0.001, 0.016  # exponential backoff: corosync refuses messages during a membership change
EVENTS_PER_TURN = 64  # then other tasks get a turn; the descriptor stays readable


class Views:
    """Combines CPG's separate membership and ring callbacks into `GroupChanged` events.

    corosync 3.1.7 delivers them in this order, with no message in between:

    - this process joins: membership, then ring (requested with CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF);
    - another process joins, leaves or dies: membership only;
    - partition, merge or node failure: membership with NODEDOWN or NODEUP, then ring;
    - a node without a process in the group joins or leaves: ring only;
    - corosync stops cleanly: membership, and milliseconds later ring.

    The first membership, and any that a ring change caused, is therefore held back until its ring arrives.
    """

    def __init__(self, group: str) -> None:
        self._group = group
        self._members: tuple[Member, ...] | None = None
        self._ring: RingId | None = None
        self._awaits_ring = False
        self._last_view: GroupChanged | None = None

    def feed(self, event: CpgEvent) -> list[EngineEvent]:
        if isinstance(event, Message):
            # A message must follow its view, even if another corosync version orders the callbacks differently.
            output = self._flush_view() if self._awaits_ring else []
            return [*output, Delivered(self._group, event.sender, event.payload)]
        if isinstance(event, Ring):
            self._ring = event.ring
            return self._flush_view()
        self._members = event.members
        self._awaits_ring = event.with_ring or self._ring is None
        return [] if self._awaits_ring else self._flush_view()

    def _flush_view(self) -> list[EngineEvent]:
        if self._members is None or self._ring is None:
            return []
        self._awaits_ring = False
        view = GroupChanged(self._group, self._ring, self._members)
        if view == self._last_view:
            return []
        self._last_view = view
        return [view]


class Group:
    def __init__(
        self, name: str, cpg: Cpg, me: Member, emit: Listener, on_lost: Callable[[CorosyncError], None]
    ) -> None:
        self.name, self.cpg = name, cpg
        self._me, self._emit, self._on_lost = me, emit, on_lost
        self._views = Views(name)
        self._queue: deque[bytes] = deque()
        self._queue_bytes = 0
        self._in_flight: deque[int] = deque()  # sizes, oldest first
        self._in_flight_bytes = 0
        self._retry: asyncio.Handle | None = None
        self._retry_s = RETRY_S
        self._loop = asyncio.get_running_loop()
        self._fd = cpg.fd()
        self._attached = True
        self._loop.add_reader(self._fd, self._on_readable)

    def detach(self) -> Cpg:
        """Stop sending and emitting. Returns the handle, which the caller must close."""
        if self._attached:
            self._attached = False
            self._loop.remove_reader(self._fd)
            if self._retry is not None:
                self._retry.cancel()
            self._queue.clear()
        return self.cpg

    def multicast(self, payload: bytes) -> None:
        """Raises Busy, InvalidInput."""
        if len(payload) > MESSAGE_SIZE_MAX:
            raise InvalidInput(f"a message has at most {MESSAGE_SIZE_MAX} bytes, not {len(payload)}")
        if len(self._queue) >= QUEUE_MESSAGES_MAX or self._queue_bytes + len(payload) > QUEUE_BYTES_MAX:
            raise Busy(f"{len(self._queue)} messages for group {self.name} wait for corosync; try again")
        self._queue.append(payload)
        self._queue_bytes += len(payload)
        self._send_queued()

    # --- sending ------------------------------------------------------------------------------------------------------

    def _send_queued(self) -> None:
        """Send from the queue until the window is full or corosync refuses a message."""
        if self._retry is not None:
            return
        while self._queue and self._window_open():
            payload = self._queue[0]
            try:
                accepted = self.cpg.multicast(payload)
            except CorosyncError as error:
                # Deferred, so that `EngineLost` does not re-enter the caller of `multicast`.
                self._retry = self._loop.call_soon(self._fail, error)
                return
            if not accepted:
                self._retry = self._loop.call_later(self._retry_s, self._on_retry)
                self._retry_s = min(2 * self._retry_s, RETRY_MAX_S)
                return
            self._retry_s = RETRY_S
            self._queue.popleft()
            self._queue_bytes -= len(payload)
            self._in_flight.append(len(payload))
            self._in_flight_bytes += len(payload)

    def _on_retry(self) -> None:
        self._retry = None
        self._send_queued()

    def _window_open(self) -> bool:
        if not self._in_flight:
            return True
        size = self._in_flight_bytes + len(self._queue[0])
        return len(self._in_flight) < WINDOW_MESSAGES and size <= WINDOW_BYTES

    # --- receiving ----------------------------------------------------------------------------------------------------

    def _on_readable(self) -> None:
        try:
            events = self.cpg.dispatch(EVENTS_PER_TURN)
        except CorosyncError as error:
            self._fail(error)
            return
        for event in events:
            if isinstance(event, Message) and event.sender == self._me:
                self._in_flight_bytes -= self._in_flight.popleft()
            for output in self._views.feed(event):
                if not self._attached:
                    return
                self._emit(output)
        if self._attached and self._queue:
            self._send_queued()

    def _fail(self, error: CorosyncError) -> None:
        if self._attached:
            self._on_lost(error)
