"""Invalidates the kernel's caches, from a separate thread.

Invalidating a name needs the directory's lock, which a process that changes the directory holds until it has its reply.
The request thread would deadlock on it. Invalidations for such a directory are postponed here, so that they do not
block the others. Replies to callers without a lock are queued behind their change's invalidations: once close()
returns, every process on this node sees the change.
"""

from __future__ import annotations

import logging
import threading
from collections import Counter, deque
from typing import NamedTuple

from cluster.store.mount import protocol
from cluster.store.mount.channel import Channel

QUEUE_MAX = 100_000
STOP_TIMEOUT_S = 5.0

log = logging.getLogger(__name__)


class Invalidation(NamedTuple):
    """Invalidates an inode's attributes and content or, with `name`, one directory entry."""

    node: int
    name: bytes | None = None


class Reply(NamedTuple):
    unique: int
    body: bytes


class Invalidator:
    """A thread-safe FIFO, except for the entries of held directories."""

    def __init__(self, channel: Channel) -> None:
        self._channel = channel
        self._changed = threading.Condition()
        self._queue: deque[Invalidation | Reply] = deque()
        self._held: Counter[int] = Counter()
        self._postponed: dict[int, list[Invalidation]] = {}
        self._stopping = False
        self._thread = threading.Thread(target=self._run, name="mount-notices", daemon=True)

    def start(self) -> None:
        self._thread.start()

    def stop(self) -> bool:
        """Returns False if the thread is blocked in the kernel."""
        with self._changed:
            self._stopping = True
            self._changed.notify()
        self._thread.join(STOP_TIMEOUT_S)
        return not self._thread.is_alive()

    def add(self, node: int, name: bytes | None = None) -> None:
        with self._changed:
            if len(self._queue) >= QUEUE_MAX:
                log.error("Kernel cache invalidation is falling behind; the mount may briefly show old content.")
                return
            self._queue.append(Invalidation(node, name))
            self._changed.notify()

    def reply_after(self, unique: int, body: bytes) -> None:
        """Reply after all queued invalidations. The caller must not hold a directory lock."""
        with self._changed:
            self._queue.append(Reply(unique, body))
            self._changed.notify()

    def hold(self, directories: tuple[int, ...]) -> None:
        """Postpone the invalidation of these directories' entries until `release`."""
        with self._changed:
            self._held.update(directories)

    def release(self, directories: tuple[int, ...]) -> None:
        with self._changed:
            for directory in directories:
                self._held[directory] -= 1
                if self._held[directory] <= 0:
                    del self._held[directory]
                    self._queue.extend(self._postponed.pop(directory, ()))
            self._changed.notify()

    def _run(self) -> None:
        while (item := self._next()) is not None:
            if isinstance(item, Reply):
                self._channel.reply(item.unique, item.body)
            elif item.name is None:
                self._channel.notify(*protocol.inode_notice(item.node))
            else:
                self._channel.notify(*protocol.entry_notice(item.node, item.name))

    def _next(self) -> Invalidation | Reply | None:
        with self._changed:
            while True:
                while self._queue:
                    item = self._queue.popleft()
                    if isinstance(item, Reply) or not (self._stopping or self._postpone(item)):
                        return item
                if self._stopping:
                    return None
                self._changed.wait()

    def _postpone(self, item: Invalidation) -> bool:
        """A listing must be invalidated after its entries, which wait for any readdir in progress. It needs no lock, so
        a held directory's listing is invalidated both now and again later."""
        if item.node not in self._held:
            return False
        postponed = self._postponed.setdefault(item.node, [])
        postponed.append(item)
        return item.name is not None
