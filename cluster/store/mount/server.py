"""The request thread. It serves reads itself, so a busy event loop never delays them, and passes changes to the loop.

One lock guards the file system's state. It is never held while waiting.
"""

from __future__ import annotations

import asyncio
import errno
import logging
import threading

from cluster.store.mount import protocol
from cluster.store.mount.calls import CALLS, Result
from cluster.store.mount.channel import POLLS, Channel
from cluster.store.mount.fast_path import fast_reply
from cluster.store.mount.invalidation import Invalidator
from cluster.store.mount.operations import StoreFileSystem
from cluster.store.mount.results import Deferred, Failure

STOP_TIMEOUT_S = 5.0

log = logging.getLogger(__name__)


class RequestServer:
    """Create it on the event loop that runs the deferred requests."""

    def __init__(self, channel: Channel, fs: StoreFileSystem, lock: threading.Lock, invalidator: Invalidator) -> None:
        self._channel, self._fs, self._lock, self._invalidator = channel, fs, lock, invalidator
        self._loop = asyncio.get_running_loop()
        self._tasks: set[asyncio.Task[None]] = set()
        self._stopping = False
        self._thread = threading.Thread(target=self._serve_forever, name="mount-requests", daemon=True)

    def start(self) -> None:
        self._thread.start()

    def cancel_deferred(self) -> None:
        """Fail all current and future deferred requests with EIO."""
        self._stopping = True
        for task in self._tasks:
            task.cancel()

    def stop(self) -> bool:
        """Blocks, and returns whether the thread has ended."""
        self._channel.interrupt()
        self._thread.join(STOP_TIMEOUT_S)
        return not self._thread.is_alive()

    # --- in the thread ----------------------------------------------------------------------------------------------

    def _serve_forever(self) -> None:
        polls, channel, view = POLLS, self._channel, self._fs.view
        while (received := channel.receive(polls)) is not None:
            if result := fast_reply(received, view, self._lock):
                channel.send(result)
            deferred = not result and self._serve(received)
            # Polling would compete for the GIL while the loop commits a change.
            polls = 0 if deferred or self._tasks else POLLS

    def _serve(self, received: memoryview) -> bool:
        """Returns True if the request was deferred to the loop."""
        request = protocol.parse(received)
        call = CALLS.get(request.opcode)
        if call is None:
            self._channel.reply(request.unique, failure=errno.ENOSYS)
            return False
        try:
            with self._lock:
                result = call(self._fs, request)
        except Failure as failure:
            self._channel.reply(request.unique, failure=failure.errno)
        except Exception:
            log.exception("Request %d of the kernel could not be answered.", request.opcode)
            self._channel.reply(request.unique, failure=errno.EIO)
        else:
            if isinstance(result, Deferred):
                return self._defer(request.unique, result)
            if result is not None:
                self._channel.reply(request.unique, result)
        return False

    def _defer(self, unique: int, result: Deferred[bytes]) -> bool:
        self._invalidator.hold(result.holds)
        try:
            self._loop.call_soon_threadsafe(self._begin, unique, result)
        except RuntimeError:  # the loop is closed
            self._channel.reply(unique, failure=errno.EIO)
            return False
        return True

    # --- on the loop ------------------------------------------------------------------------------------------------

    def _begin(self, unique: int, result: Deferred[bytes]) -> None:
        task = self._loop.create_task(self._run_deferred(unique, result))
        self._tasks.add(task)
        task.add_done_callback(lambda ended: self._ended(unique, result, ended))

    def _ended(self, unique: int, result: Deferred[bytes], task: asyncio.Task[None]) -> None:
        self._tasks.discard(task)
        if task.cancelled():
            self._channel.reply(unique, failure=errno.EIO)
        self._invalidator.release(result.holds)

    async def _run_deferred(self, unique: int, result: Deferred[bytes]) -> None:
        try:
            body = await self._work(result)
        except Failure as failure:
            self._channel.reply(unique, failure=failure.errno)
        except Exception:
            log.exception("A request of the kernel could not be answered.")
            self._channel.reply(unique, failure=errno.EIO)
        else:
            if result.holds:
                self._channel.reply(unique, body or b"")
            else:
                self._invalidator.reply_after(unique, body or b"")

    async def _work(self, result: Result) -> bytes | None:
        while isinstance(result, Deferred):
            if self._stopping:
                raise Failure(errno.EIO)
            value = await result.work()
            with self._lock:
                result = result.then(value)
        return result
