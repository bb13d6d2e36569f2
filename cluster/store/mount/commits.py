"""Commits the mount's changes. A draft is merged into the current content, and proposed on the condition that this
content is unchanged. Only a definite refusal of that condition is retried, so no append is applied twice.
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import logging
import os
import threading
import time
from collections.abc import AsyncIterator, Sequence
from weakref import WeakValueDictionary

from cluster.deadline import time_limit
from cluster.errors import QuireError
from cluster.replica.entry import FILE_SIZE_MAX
from cluster.replica.operations import AnyOperation, Expect, Touch, Write, digest_of
from cluster.store.mount.backend import StoreBackend
from cluster.store.mount.drafts import Draft, check_replaceable
from cluster.store.mount.handles import Handle, Handles
from cluster.store.mount.results import Failure, errno_of
from cluster.store.mount.view import View

PROPOSALS_MAX = 48
PROPOSAL_WAIT_S = 10.0
WAITING_MAX = 1024
CONTENTION_TIMEOUT_S = 60.0

log = logging.getLogger(__name__)


class Committer:
    """The coroutines run on the event loop and take the mount's lock. The other methods need it to be held."""

    def __init__(self, backend: StoreBackend, view: View, handles: Handles, lock: threading.Lock) -> None:
        self._backend, self._view, self._handles, self._lock = backend, view, handles, lock
        self._proposals = asyncio.Semaphore(PROPOSALS_MAX)
        self._waiting = 0
        # By path. Of several concurrent conditional writes, all but one would be refused.
        self._queues: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    async def propose(self, operations: Sequence[AnyOperation], uid: int) -> None:
        """Raises Failure; EIO means that the outcome is unknown."""
        await self._acquire(self._proposals, time.monotonic() + PROPOSAL_WAIT_S)
        try:
            await self._backend.propose(operations, uid)
        except QuireError as error:
            raise Failure(errno_of(error)) from error
        except asyncio.CancelledError:
            raise Failure(errno.EIO) from None
        finally:
            self._proposals.release()

    async def flush(self, handle: Handle) -> None:
        """Commit everything written through the handle so far, including what a duplicate descriptor is flushing."""
        deadline_s = time.monotonic() + CONTENTION_TIMEOUT_S
        try:
            async with self._locked(handle.flushing, deadline_s):
                await self._flush(handle, deadline_s)
        except Failure as failure:
            # Shells ignore the result of close(), so this may be the only trace.
            log.warning(
                "Writing %r through the mount failed for process %d: %s",
                handle.path,
                handle.pid,
                os.strerror(failure.errno),
            )
            raise

    async def _flush(self, handle: Handle, deadline_s: float) -> None:
        with self._lock:
            draft = handle.begin_flush()
        if draft is None:
            return
        try:
            if not draft.replaces:
                await self._merge(handle, draft, deadline_s)
            elif not await self._attempt(handle, draft, conditional=draft.guarded):
                await self._attempt(handle, draft, conditional=False)  # whole-file writers never queue or starve
        except BaseException as error:
            with self._lock:
                handle.fail_flush(draft, is_unknown=not isinstance(error, Failure) or error.errno == errno.EIO)
            raise
        with self._lock:
            handle.in_flight = None
            if handle.own is not None:
                handle.own = bytes(draft.content)
            self._settle(handle)

    async def _merge(self, handle: Handle, draft: Draft, deadline_s: float) -> None:
        async with self._locked(self._queues.setdefault(handle.path, asyncio.Lock()), deadline_s):
            while not await self._attempt(handle, draft, conditional=True):
                if time.monotonic() > deadline_s:
                    raise Failure(errno.EBUSY)

    async def _attempt(self, handle: Handle, draft: Draft, *, conditional: bool) -> bool:
        """Returns False if a concurrent change came first. The view then includes that change."""
        with self._lock:
            if handle.unlinked:
                return True
            if not self._view.writable:
                raise Failure(errno.EACCES)
            path = handle.path = self.target(handle, only_appends=draft.only_appends)
            current = self._view.tree.read(path)
            if draft.guarded:
                check_replaceable(self._view.tree.find(path), draft.base)
        content = draft.merged(current or b"")
        if len(content) > FILE_SIZE_MAX:
            raise Failure(errno.EFBIG)
        operations: list[AnyOperation] = [Write(path, content)]
        if conditional:
            operations.insert(0, Expect(path, "" if current is None else digest_of(current)))
        if draft.mtime_s is not None:
            operations.append(Touch(path, draft.mtime_s))
        elif not draft.replaces:  # marks the content as merged, for `check_replaceable` on every node
            operations.append(Touch(path, int(time.time())))
        try:
            await self.propose(operations, handle.uid)
        except Failure as failure:
            if failure.errno != errno.ESTALE or not conditional:
                raise
            return False
        return True

    @contextlib.asynccontextmanager
    async def _locked(self, lock: asyncio.Lock, deadline_s: float) -> AsyncIterator[None]:
        await self._acquire(lock, deadline_s)
        try:
            yield
        finally:
            lock.release()

    async def _acquire(self, lock: asyncio.Lock | asyncio.Semaphore, deadline_s: float) -> None:
        if not self._waiting and not lock.locked():  # the usual case needs no timer
            await lock.acquire()
            return
        if self._waiting >= WAITING_MAX and lock.locked():
            raise Failure(errno.EBUSY)
        self._waiting += 1
        try:
            async with time_limit(deadline_s - time.monotonic()):
                await lock.acquire()
        except TimeoutError:
            raise Failure(errno.EBUSY) from None
        finally:
            self._waiting -= 1

    def target(self, handle: Handle, *, only_appends: bool) -> str:
        """The current path of the handle's file. Raises Failure (ESTALE) if the file was deleted or replaced, except
        that appends continue in the replacement."""
        tree, new = self._view.tree, self._handles.provisional(handle.inode)
        if new is None:
            inode = self._view.inode_of(handle.inode)
            if inode in tree.entries:
                return tree.path_of(inode)
        elif not new.abandoned:
            return self._view.path(new.parent, new.name)
        if only_appends and tree.read(handle.path) is not None:
            return handle.path
        raise Failure(errno.ESTALE)

    def _settle(self, handle: Handle) -> None:
        """Turn a provisional file into the entry that its flush has created."""
        new = self._handles.provisional(handle.inode)
        if new is None or new.abandoned:
            return
        entry = self._view.tree.find(handle.path)
        if entry is None:  # already deleted again
            self._handles.abandon(handle.inode)
        else:
            self._handles.settle(handle.inode)
            self._view.bind(handle.inode, entry.inode)
