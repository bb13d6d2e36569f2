"""The production engine: corosync's libcpg, libquorum and libvotequorum on the event loop.

If any library handle fails, all are dropped and `EngineLost` is emitted once. Calls that wait for corosync run in
threads, with a timeout; only sending and dispatching, which never block, run on the loop.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
from collections.abc import Callable, Collection
from dataclasses import replace
from typing import TypeVar

from cluster.corosync.bounded import STUCK_MAX_FOR_POLLS, Unanswered, bounded
from cluster.corosync.cfg import Cfg
from cluster.corosync.cpg import Cpg
from cluster.corosync.quorum import QuorumNotice
from cluster.corosync.status import is_lost, is_refused, is_try_again
from cluster.engine.base import (
    EngineEvent,
    EngineLost,
    EngineStatus,
    LinkStats,
    Listener,
    LoadedConfig,
    QuorumChanged,
    emit,
)
from cluster.engine.corosync_connection import Connection, Handle, close_all, close_in_background, close_with_timeout
from cluster.engine.corosync_group import Group
from cluster.engine.corosync_links import LinkReader
from cluster.engine.corosync_status import read_loaded_config, read_status
from cluster.errors import CorosyncError, Unavailable
from cluster.message import Message
from cluster.model import Member

CONNECT_TIMEOUT_S, CALL_TIMEOUT_S = 30.0, 10.0
# A status opens five connections, which takes seconds on a slow host. A stopped corosync refuses them at once.
STATUS_TIMEOUT_S = 5.0
MEASURE_TIMEOUT_S = 3.0  # a large cluster needs hundreds of requests
RETRY_S, VOTES_POLL_S = 0.05, 1.0
NOTICES_PER_TURN = 64

T = TypeVar("T")
log = logging.getLogger(__name__)


class CorosyncEngine:
    name = "corosync"

    def __init__(self, connect_timeout_s: float = CONNECT_TIMEOUT_S) -> None:
        self._connect_timeout_s = connect_timeout_s
        self._on_event: Listener | None = None
        self._connection: Connection | None = None
        self._fds: list[int] = []
        self._groups: dict[str, Group] = {}
        self._link_readers: list[LinkReader] = []  # a pool of at most one idle reader
        self._notice: QuorumNotice | None = None  # None also while a new ring's quorum is undecided
        self._votes_version = 0  # incremented whenever the votes may have changed
        self._votes_task: asyncio.Task[None] | None = None
        self._last_quorum: QuorumChanged | None = None
        self._poll_timer: asyncio.TimerHandle | None = None

    async def start(self, on_event: Listener) -> None:
        await self.stop()
        connection = await self._retry(Connection.open, "connecting to corosync", Connection.close)
        self._connection, self._on_event = connection, on_event
        self._listen(connection.quorum.fd(), self._dispatch_quorum)
        self._listen(connection.votes.fd(), self._dispatch_votes)
        self._poll_votes()

    async def stop(self) -> None:
        handles = self._detach()
        if handles:
            await close_with_timeout(lambda: close_all(handles), "disconnecting from corosync")

    async def join(self, group: str) -> None:
        if group in self._groups:
            return
        connection = self._connection
        if connection is None:
            raise Unavailable(f"group {group} cannot be joined: the engine is not connected to corosync")
        operation = f"joining group {group}"
        cpg = await self._retry(Cpg, operation, Cpg.close)
        try:
            await self._retry(lambda: cpg.join(group), operation)
            if self._connection is not connection:
                raise Unavailable(f"corosync was lost while group {group} was joined")
        except BaseException:
            close_in_background([cpg])
            raise
        me = Member(connection.node_id, os.getpid())
        self._groups[group] = Group(group, cpg, me, self._emit, self._on_lost)

    async def leave(self, group: str) -> None:
        left = self._groups.pop(group, None)
        if left is None:
            return
        cpg = left.detach()

        def leave_and_close() -> None:
            with contextlib.suppress(CorosyncError):
                cpg.leave(group)
            cpg.close()

        await close_with_timeout(leave_and_close, f"leaving group {group}")

    def multicast(self, group: str, payload: bytes) -> None:
        joined = self._groups.get(group)
        if joined is None:
            raise Unavailable(f"nothing can be sent to group {group}: this node is not a member of it now")
        joined.multicast(payload)

    async def reload(self) -> None:
        def reload() -> None:
            with contextlib.closing(Cfg()) as cfg:
                cfg.reload()

        await bounded(reload, CALL_TIMEOUT_S, "reloading corosync.conf")

    async def status(self) -> EngineStatus:
        try:
            return await _poll(read_status, "reading the status", STATUS_TIMEOUT_S)
        except Unanswered as error:
            return EngineStatus(running=False, unanswered=error.message)
        except Unavailable as error:
            log.debug("No status: %s", error.message)
            if isinstance(error, CorosyncError) and is_try_again(error):
                return EngineStatus(running=False, unanswered=f"corosync is busy ({error.call}: {error.status})")
            return EngineStatus(running=False)

    async def configuration(self) -> LoadedConfig:
        try:
            return await _poll(read_loaded_config, "asking corosync what it runs", STATUS_TIMEOUT_S)
        except Unavailable as error:
            log.debug("Nothing is known of what corosync runs: %s", error.message)
            return LoadedConfig()

    async def measure(self, wanted: Collection[tuple[int, int]]) -> LinkStats | None:
        connection = self._connection
        if connection is None:
            return LinkStats()
        try:
            reader, stats = await _poll(
                lambda: self._read_links(wanted), "asking corosync about its links", MEASURE_TIMEOUT_S,
                lambda late: late[0].close(),
            )  # fmt: skip
        except (Unavailable, CorosyncError) as error:
            log.debug("Nothing measured: %s", error.message)
            return LinkStats()
        if self._connection is connection and not self._link_readers:
            self._link_readers.append(reader)
        else:
            close_in_background([reader])
        return stats

    def _read_links(self, wanted: Collection[tuple[int, int]]) -> tuple[LinkReader, LinkStats | None]:
        """Runs in a thread, and takes the reader out of the pool, so that a hung one is never reused."""
        try:
            reader = self._link_readers.pop()
        except IndexError:
            reader = LinkReader()
        try:
            return reader, reader.read(wanted)
        except BaseException as error:
            if isinstance(error, CorosyncError) and is_refused(error):
                return reader, None
            reader.close()
            raise

    # --- connection ---------------------------------------------------------------------------------------------------

    async def _retry(self, call: Callable[[], T], operation: str, discard: Callable[[T], None] | None = None) -> T:
        """Retry a call while corosync starts or synchronizes. One that connects (`discard`) also waits for it."""
        loop = asyncio.get_running_loop()
        deadline_s = loop.time() + self._connect_timeout_s
        while True:
            left_s = deadline_s - loop.time()
            try:
                return await bounded(call, max(left_s, RETRY_S), operation, discard)
            except CorosyncError as error:
                is_transient = is_try_again(error) or (discard is not None and is_lost(error))
                if not is_transient or left_s <= RETRY_S:
                    raise Unavailable(f"{operation} did not succeed: {error.message}") from error
            await asyncio.sleep(RETRY_S)

    def _listen(self, fd: int, dispatch: Callable[[], None]) -> None:
        def on_readable() -> None:
            try:
                dispatch()
            except CorosyncError as error:
                self._on_lost(error)

        self._fds.append(fd)
        asyncio.get_running_loop().add_reader(fd, on_readable)

    def _detach(self) -> list[Handle]:
        """Stop all callbacks immediately. Returns the handles, which the caller must close."""
        connection, self._connection = self._connection, None
        groups, self._groups = self._groups, {}
        self._on_event = self._notice = self._last_quorum = None
        for pending in (self._votes_task, self._poll_timer):
            if pending is not None:
                pending.cancel()
        self._votes_task = self._poll_timer = None
        handles: list[Handle] = [*(group.detach() for group in groups.values()), *self._link_readers]
        self._link_readers.clear()
        while self._fds:
            asyncio.get_running_loop().remove_reader(self._fds.pop())
        if connection is not None:
            handles.append(connection)
        return handles

    def _on_lost(self, error: Unavailable) -> None:
        on_event = self._on_event
        close_in_background(self._detach())
        if on_event is not None:
            how = f"{error.call}: {error.status}" if isinstance(error, CorosyncError) else error.message
            on_event(EngineLost(Message("The connection to corosync was lost ({how}).", how=how)))

    def _emit(self, event: EngineEvent) -> None:
        emit(self._on_event, event)

    # --- quorum -------------------------------------------------------------------------------------------------------

    def _dispatch_quorum(self) -> None:
        assert self._connection is not None
        for notice in self._connection.quorum.dispatch(NOTICES_PER_TURN):
            if isinstance(notice, QuorumNotice):
                self._notice = notice
            elif self._notice is not None and notice.ring != self._notice.ring:
                self._notice = None
        self._refresh_votes()

    def _dispatch_votes(self) -> None:
        assert self._connection is not None
        if self._connection.votes.dispatch(NOTICES_PER_TURN):
            self._refresh_votes()

    def _poll_votes(self) -> None:
        """corosync sends no notification when a QDevice casts or withdraws its vote."""
        self._poll_timer = asyncio.get_running_loop().call_later(VOTES_POLL_S, self._poll_votes)
        if self._notice is not None:
            self._refresh_votes()

    def _refresh_votes(self) -> None:
        self._votes_version += 1
        if self._votes_task is None or self._votes_task.done():
            self._votes_task = asyncio.get_running_loop().create_task(self._report_quorum())

    async def _report_quorum(self) -> None:
        """Read the votes and emit a change. Repeats if another notification arrives in the meantime.

        corosync announces a new ring's nodes while it still counts the old ring's votes. They are correct only after
        the quorum notification.
        """
        reported = 0
        while self._connection is not None and self._notice is not None and reported != self._votes_version:
            version, notice, connection = self._votes_version, self._notice, self._connection
            try:
                info = await bounded(connection.count_votes, CALL_TIMEOUT_S, "counting votes")
            except Unavailable as error:
                if isinstance(error, CorosyncError) and is_try_again(error):
                    await asyncio.sleep(RETRY_S)
                    continue
                self._on_lost(error)
                return
            if version == self._votes_version:
                reported = version
                quorum = replace(info.as_quorum(), quorate=notice.quorate and info.quorate)  # both must agree
                if (changed := QuorumChanged(notice.ring, notice.nodes, quorum)) != self._last_quorum:
                    self._last_quorum = changed
                    self._emit(changed)


async def _poll(
    call: Callable[[], T], operation: str, timeout_s: float, discard: Callable[[T], None] | None = None
) -> T:
    return await bounded(call, timeout_s, operation, discard, stuck_max=STUCK_MAX_FOR_POLLS)
