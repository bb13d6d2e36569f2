"""Performs a replica's effects on the engine, the disk, timers and waiting callers, in the order of `effects.py`.

Each opening of the store has its own driver.
"""

from __future__ import annotations

import asyncio
import logging
import secrets
import time
from collections import deque
from collections.abc import Callable, Coroutine, Sequence
from errno import EIO
from typing import Protocol

from cluster.deadline import within
from cluster.engine import base as engine_base
from cluster.errors import OutcomeUnknown, QuireError, StoreRefusal, Unavailable
from cluster.message import Message
from cluster.model import Revision
from cluster.node.signals import Signal
from cluster.node.store.reading import BARRIER_TIMEOUT_S, Readers, error_of
from cluster.replica.effects import (
    Alarm,
    Committed,
    Done,
    Effect,
    Fetch,
    LeaveGroup,
    Multicast,
    NotSent,
    Outcome,
    Persist,
    Publish,
    ReadReady,
    ReadRefused,
    Refused,
    Reply,
    SaveApplied,
    SetTimer,
    Unknown,
)
from cluster.replica.events import (
    Delivered,
    Event,
    Expired,
    FetchFailed,
    HistoryFetched,
    Persisted,
    PersistFailed,
    Proposed,
    Tick,
    TimerFired,
    ViewChanged,
    ViewLost,
)
from cluster.replica.operations import Command, encode_body
from cluster.replica.replica import Phase, Replica
from cluster.replica.tree import AnyOperation
from cluster.store.base import Disk

GROUP = "config"
REJOIN_AFTER_S = 1.0
FETCH_TIMEOUT_S = 120.0
TICK_EVERY_S = 1.0

log = logging.getLogger(__name__)


class Histories(Protocol):
    """Downloads log entries from other nodes; see `catch_up.py`."""

    async def fetch(self, wanted: Fetch) -> HistoryFetched:
        """Raises QuireError."""


class Driver:
    """Drives one replica. The callbacks run synchronously, within the step that causes them."""

    def __init__(
        self,
        replica: Replica,
        disk: Disk,
        engine: engine_base.Engine,
        histories: Histories,
        on_committed: Callable[[tuple[Committed, ...], bool], None],
        on_phase: Callable[[], None],
    ) -> None:
        self.replica = replica
        self.engine = engine
        self.readers = Readers(replica, self.feed)
        self.electorate_changed: Signal[[]] = Signal()
        self._disk, self._histories = disk, histories
        self._on_committed, self._on_phase = on_committed, on_phase
        self._loop = asyncio.get_running_loop()
        self._events: deque[Event] = deque()
        self._stepping = False
        self._waiting: dict[str, list[asyncio.Future[Outcome]]] = {}  # a retry may overlap its first attempt
        self._tasks: set[asyncio.Task[None]] = set()
        self._timers: dict[str, asyncio.TimerHandle] = {}
        self._closed = False
        self._tick_timer = self._loop.call_later(TICK_EVERY_S, self._tick)
        disk.start(self._loop, lambda ticket: self.feed(Persisted(ticket)), self.fail)

    async def close(self) -> None:
        """Stop performing effects. Pending proposals end as UNKNOWN. The disk stays open."""
        self._closed = True
        self._tick_timer.cancel()
        for timer in self._timers.values():
            timer.cancel()
        for task in list(self._tasks):
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        self.readers.close()
        for request_id in list(self._waiting):
            self._reply(Reply(request_id, Unknown(Message("The store was closed while the change was in progress."))))

    def fail(self, reason: str, errno: int = EIO) -> None:
        self.feed(PersistFailed(reason, errno))

    # --- events in --------------------------------------------------------------------------------------------------

    def on_engine_event(self, event: engine_base.EngineEvent) -> None:
        if isinstance(event, engine_base.Delivered):
            if event.group == GROUP:
                self.feed(Delivered(event.sender.node_id, event.payload))
        elif isinstance(event, engine_base.EngineLost):
            self.feed(ViewLost(event.reason))
        elif isinstance(event, engine_base.GroupChanged) and event.group == GROUP and self._is_member(event):
            if self.replica.phase is Phase.FAILED:  # a new connection has joined; the others would wait for its state
                self._start(self.engine.leave(GROUP))
            else:
                self.feed(ViewChanged(event.ring, event.members))

    def _is_member(self, view: engine_base.GroupChanged) -> bool:
        return any(member.node_id == self.replica.node_id for member in view.members)

    def feed(self, event: Event) -> None:
        """Step the replica and perform its effects. An event that an effect causes is queued, so steps never nest."""
        if self._closed:
            return
        self._events.append(event)
        if self._stepping:
            return
        self._stepping = True
        try:
            while self._events:
                before = self._status()
                for effect in self.replica.step(self._events.popleft()):
                    self._perform(effect)
                if before != self._status():
                    self._on_phase()
        finally:
            self._stepping = False

    def _tick(self) -> None:
        self._tick_timer = self._loop.call_later(TICK_EVERY_S, self._tick)
        self.feed(Tick(int(self._loop.time() * 1000)))

    def _status(self) -> tuple[Phase, str, tuple[int, ...]]:
        replica = self.replica
        return (
            replica.phase,
            replica.reason,
            tuple(member.node_id for member in replica.behind) if replica.behind else (),
        )

    # --- effects out ------------------------------------------------------------------------------------------------

    def _perform(self, effect: Effect) -> None:
        if isinstance(effect, Multicast):
            self._multicast(effect.payload)
        elif isinstance(effect, Persist):
            self._disk.persist(effect.ticket, effect.record)
        elif isinstance(effect, SaveApplied):
            self._disk.save_applied(effect.committed)
            if any(each.electorate is not None for each in effect.committed):
                self.electorate_changed.emit()
            self.readers.committed()
        elif isinstance(effect, Reply):
            self._reply(effect)
        elif isinstance(effect, (ReadReady, ReadRefused)):
            self.readers.resolve(effect)
        elif isinstance(effect, Publish):
            self._on_committed(effect.committed, effect.whole)
            self.readers.committed()
        elif isinstance(effect, Fetch):
            self._start(self._fetch(effect))
        elif isinstance(effect, SetTimer):
            self._set_timer(effect)
        elif isinstance(effect, LeaveGroup):
            log.warning("The store leaves the group: %s", effect.reason)
            self._start(self._rejoin())
        elif isinstance(effect, Alarm):
            log.warning("%s", effect.message)

    def _multicast(self, payload: bytes) -> None:
        try:
            self.engine.multicast(GROUP, payload)
        except QuireError as error:
            log.warning("The engine rejected a message: %s", error.message)
            self._start(self._rejoin())

    def _reply(self, effect: Reply) -> None:
        for waiting in self._waiting.pop(effect.request_id, ()):
            if not waiting.done():
                waiting.set_result(effect.outcome)

    def _expire(self, request_id: str, waiting: asyncio.Future[Outcome]) -> None:
        if waiting.done() or self._closed:  # `close` replies to all remaining callers
            return
        self.feed(Expired(request_id))
        self._reply(Reply(request_id, NotSent("unavailable", Message("The store did not respond."))))

    def _set_timer(self, effect: SetTimer) -> None:
        old = self._timers.pop(effect.name, None)
        if old is not None:
            old.cancel()
        self._timers[effect.name] = self._loop.call_later(effect.delay_ms / 1000, self._fire, effect.name)

    def _fire(self, name: str) -> None:
        self._timers.pop(name, None)
        self.feed(TimerFired(name))

    async def _fetch(self, wanted: Fetch) -> None:
        try:
            fetched = await within(self._histories.fetch(wanted), FETCH_TIMEOUT_S)
        except QuireError as error:
            self.feed(FetchFailed(wanted.epoch, error.message))
        except TimeoutError:
            self.feed(
                FetchFailed(wanted.epoch, Message("no response within {seconds} s", seconds=int(FETCH_TIMEOUT_S)))
            )
        else:
            self.feed(fetched)

    async def _rejoin(self) -> None:
        """Force a view change, which resynchronizes this node. Retries until it succeeds, unless the disk has
        failed."""
        await self.engine.leave(GROUP)
        last_error = ""
        while self.replica.phase is not Phase.FAILED:
            await asyncio.sleep(REJOIN_AFTER_S)
            try:
                await self.engine.join(GROUP)
            except QuireError as error:
                if error.message != last_error:
                    log.warning("Could not join the group again yet: %s", error.message)
                last_error = error.message
            else:
                return

    def _start(self, work: Coroutine[None, None, None]) -> None:
        task = self._loop.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    # --- proposals --------------------------------------------------------------------------------------------------

    async def propose(
        self,
        operations: Sequence[AnyOperation],
        *,
        user: str,
        door: str,
        request_id: str | None = None,
        timeout_s: float = 10.0,
    ) -> Revision:
        """Commit a change. Returns once a majority has it on disk.

        Raises StoreRefusal, NoQuorum, Busy or Unavailable if the change was certainly not applied. After
        OutcomeUnknown, a retry with the same request ID is safe.
        """
        if self._closed:
            raise Unavailable(Message("The store is being reopened. Try again."))
        request_id = request_id or secrets.token_hex(16)
        command = Command(request_id, self.replica.node_id, int(time.time() * 1000), user, door, tuple(operations))
        waiting: asyncio.Future[Outcome] = self._loop.create_future()
        self._waiting.setdefault(request_id, []).append(waiting)
        self.feed(Proposed(request_id, encode_body(command)))
        expiry = self._loop.call_later(timeout_s, self._expire, request_id, waiting)
        try:
            outcome = await waiting
        finally:
            expiry.cancel()
        return _revision_of(outcome, request_id)

    # --- reads --------------------------------------------------------------------------------------------------------

    async def barrier(self, timeout_s: float = BARRIER_TIMEOUT_S) -> None:
        """Wait until the tree includes every write that any node acknowledged before this call.

        Raises NoQuorum, Busy or Unavailable. It changes nothing, so a retry is always safe.
        """
        await self.readers.barrier(timeout_s)


def _revision_of(outcome: Outcome, request_id: str) -> Revision:
    if isinstance(outcome, Done):
        return outcome.revision
    if isinstance(outcome, Refused):
        at = outcome.revision
        raise StoreRefusal(outcome.errno, outcome.message, (at.epoch, at.index) if at is not None else None)
    if isinstance(outcome, NotSent) and outcome.errno:
        raise StoreRefusal(outcome.errno, outcome.message)
    if isinstance(outcome, NotSent):
        raise error_of(outcome)
    raise OutcomeUnknown(outcome.message, request_id)
