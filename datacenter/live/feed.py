"""The process's one subscription to the daemon's changes, which runs while any page is open.

The feed joins the channel layer's group before it loads a snapshot, so no change falls between the two. It applies
changes strictly in sequence, and loads a new snapshot after a gap, an invalid change or a restart of the daemon. While
the daemon or Redis is down, pages show that updates are paused, and the feed polls for snapshots.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import random
import time
from collections.abc import Callable
from typing import Any

from channels.layers import get_channel_layer
from django.utils.functional import Promise
from django.utils.translation import gettext_lazy as _
from django.utils.translation import override

from cluster.control.status_requests import EVERY_GUEST, Status
from cluster.deadline import time_limit
from cluster.errors import QuireError
from cluster.model import Change
from datacenter import gateway
from datacenter.live import render
from datacenter.live.batching import Batch
from datacenter.live.render import FeedStatus
from datacenter.live.send_queue import Fragments, LogLines, Resync, SendQueue
from datacenter.live.snapshot import OutOfSync, Snapshot, apply_change, parse_change, parse_status
from datacenter.web.forward import GROUP

logger = logging.getLogger(__name__)

INBOX_MAX = 1024
IDLE_S = 3.0  # after this long without a change, the feed checks whether it has missed any
GRACE_S = 0.5  # a change the daemon has already counted may still be in transit
LINGER_S = 0.003  # one event causes several changes in a row, which are much cheaper to render and paint together
STATUS_TIMEOUT_S = 2.0
RETRY_S_FIRST, RETRY_S_MAX = 0.25, 1.0  # pages recover within three seconds after the daemon does


class Feed:
    def __init__(self) -> None:
        self.snapshot: Snapshot | None = None
        self.status = FeedStatus(False, time.time(), _("Connecting to this node's daemon."))
        self._last_sent = 0  # the number of the last change that resulted in a message
        self._batch = Batch()
        self._rendered: dict[str, tuple[Snapshot, FeedStatus, tuple[str, ...]]] = {}  # by language
        self._queues: set[SendQueue] = set()
        self._task: asyncio.Task[None] | None = None

    async def open(self, language: str = "en") -> SendQueue:
        queue = SendQueue(language)
        self._queues.add(queue)
        if self._task is None:
            self._task = asyncio.create_task(self._run(), name="follow the daemon")
        elif self.snapshot is not None:
            queue.offer(Resync())
        return queue

    async def close(self, queue: SendQueue) -> None:
        self._queues.discard(queue)
        if not self._queues and self._task is not None:
            task, self._task = self._task, None
            task.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await task

    def render_snapshot(self, language: str = "en") -> tuple[str, ...]:
        """A full update, cached because pages tend to need it at the same moment."""
        snapshot, status = self.snapshot, self.status
        if snapshot is None:
            return ()
        known = self._rendered.get(language)
        if known is None or known[0] is not snapshot or known[1] is not status:
            with override(language):
                known = self._rendered[language] = (snapshot, status, render.full_update(snapshot, status))
        return known[2]

    async def _run(self) -> None:
        backoff_s = RETRY_S_FIRST
        while True:
            began_s = time.monotonic()
            try:
                await self._follow()
            except OutOfSync as error:
                logger.info("taking a new snapshot: %s", error.message)
            except QuireError as error:
                self._pause(error.message)
            except Exception as error:  # a channel layer passes on its transport's exceptions
                logger.warning("live updates are paused: %s: %s", type(error).__name__, error)
                self._pause(_("The connection to this node's daemon is down."))
                with contextlib.suppress(QuireError):
                    self._resync(await self._load())
            if time.monotonic() - began_s > RETRY_S_MAX:
                backoff_s = RETRY_S_FIRST
            await asyncio.sleep(backoff_s * random.uniform(0.5, 1.0))
            backoff_s = min(backoff_s * 2, RETRY_S_MAX)

    async def _follow(self) -> None:
        layer = get_channel_layer()
        channel = await layer.new_channel()
        inbox: asyncio.Queue[Any] = asyncio.Queue(INBOX_MAX)
        receiver = asyncio.create_task(_receive(layer, channel, inbox), name="receive changes")
        try:
            await layer.group_add(GROUP, channel)
            self._resync(await self._load())
            self._resume()
            while True:
                await self._step(inbox, receiver)
        finally:
            receiver.cancel()
            with contextlib.suppress(asyncio.CancelledError, Exception):
                await receiver
            with contextlib.suppress(Exception):
                await layer.group_discard(GROUP, channel)

    async def _step(self, inbox: asyncio.Queue[Any], receiver: asyncio.Task[None]) -> None:
        remaining_s = self._batch.remaining_s(time.monotonic())
        if remaining_s == 0:
            await asyncio.sleep(LINGER_S)
            while not inbox.empty():  # bounded: nothing arrives without an await
                self._on_message(inbox.get_nowait())
            self._push()
        elif (message := await _next(inbox, remaining_s or IDLE_S)) is not None:
            self._on_message(message)
        elif receiver.done():
            receiver.result()
        elif remaining_s is None:
            await self._probe(inbox)

    def _on_message(self, message: Any) -> None:
        snapshot = self.snapshot
        assert snapshot is not None
        source = str(message.get("source") or snapshot.source)
        change = parse_change(message.get("change"))
        if source != snapshot.source:
            raise OutOfSync("the daemon has restarted")
        if change.number > snapshot.number:
            self._advance(snapshot, change)
            self._resume()
        elif change.number < snapshot.number - INBOX_MAX:
            raise OutOfSync("the daemon has reset its change numbers")

    async def _probe(self, inbox: asyncio.Queue[Any]) -> None:
        """Distinguish an idle daemon from a channel layer that loses its changes."""
        now = await self._load()
        snapshot = self.snapshot
        assert snapshot is not None
        if (now.source, now.number) == (snapshot.source, snapshot.number):
            return
        if self.status.live:
            await asyncio.sleep(GRACE_S)
            if not inbox.empty():
                return
            self._pause(_("Push updates are unavailable, so the page refreshes every few seconds."))
        self._resync(now)

    def _advance(self, snapshot: Snapshot, change: Change) -> None:
        now = self.snapshot = apply_change(snapshot, change)
        if change.topic == "tasklog":
            self._offer(LogLines(change))
        self._batch.add(snapshot, now, change, time.monotonic())

    def _push(self) -> None:
        before, changes = self._batch.take(time.monotonic())
        now, previous = self.snapshot, self._last_sent
        assert before is not None and now is not None
        if self._broadcast(lambda: render.difference(before, now, changes, previous)):
            self._last_sent = now.number

    async def _load(self) -> Snapshot:
        return parse_status(await gateway.call(Status(EVERY_GUEST), timeout_s=STATUS_TIMEOUT_S))

    def _resync(self, snapshot: Snapshot) -> None:
        self.snapshot, self._last_sent = snapshot, snapshot.number
        self._batch.drop()
        self._offer(Resync())

    def _pause(self, reason: str | Promise) -> None:
        since_s = time.time() if self.status.live else self.status.since_s
        status = FeedStatus(False, since_s, reason)
        if status != self.status:
            self.status = status
            self._broadcast(lambda: render.feed_status(status))

    def _resume(self) -> None:
        if not self.status.live:
            status = self.status = FeedStatus(True, time.time())
            self._broadcast(lambda: render.feed_status(status))

    def _broadcast(self, build: Callable[[], Fragments]) -> bool:
        """Render once for each language in use. Returns whether any message was queued."""
        has_messages = False
        for language in {queue.language for queue in self._queues}:
            with override(language):
                fragments = build()
            if not fragments.messages and not fragments.subjects and fragments.metrics_only:
                continue
            for queue in self._queues:
                if queue.language == language:
                    queue.offer(fragments)
            has_messages = has_messages or bool(fragments.messages)
        return has_messages

    def _offer(self, item: LogLines | Resync) -> None:
        for queue in self._queues:
            queue.offer(item)


async def _receive(layer: Any, channel: str, inbox: asyncio.Queue[Any]) -> None:
    """A separate task, because a timeout that cancels the layer's `receive` unsubscribes. Overflow causes a gap."""
    while True:
        message = await layer.receive(channel)
        if inbox.full():
            inbox.get_nowait()
        inbox.put_nowait(message)


async def _next(inbox: asyncio.Queue[Any], timeout_s: float) -> Any:
    try:
        async with time_limit(timeout_s):
            return await inbox.get()
    except TimeoutError:
        return None


_feeds: dict[asyncio.AbstractEventLoop, Feed] = {}


def feed() -> Feed:
    """The feed of the running event loop."""
    loop = asyncio.get_running_loop()
    for closed in [known for known in _feeds if known.is_closed()]:
        del _feeds[closed]
    return _feeds.setdefault(loop, Feed())
