"""Reopens this node's store after a disk failure, with exponential backoff, and reports the failure and its fix."""

from __future__ import annotations

import asyncio
import errno
import logging
import os
from collections.abc import Callable

from cluster.disk_space import lacks_inodes
from cluster.errors import QuireError, Unavailable
from cluster.message import Message
from cluster.node.store.local_store import LocalStore
from cluster.replica.replica import Phase

CHECK_EVERY_S, CHECK_FAILED_EVERY_S = 0.5, 0.2
TRY_FIRST_S, TRY_MAX_S = 1.0, 30.0
HEALTHY_AFTER_S = 60.0  # without a failure, after which the backoff is reset
PROBE_BYTES = 1 << 20  # must be writable before the store is reopened

log = logging.getLogger(__name__)


class Recovery:
    """`trouble` describes the current problem and its fix, or is empty. `busy`: a workflow is using the store."""

    def __init__(
        self,
        local_store: LocalStore,
        busy: Callable[[], bool],
        on_change: Callable[[str], None],
        now_s: Callable[[], float],
    ) -> None:
        self.trouble = ""
        self._local_store, self._busy, self._on_change, self._now_s = local_store, busy, on_change, now_s
        self._stopped = False
        self._retry_at_s, self._delay_s, self._healthy_since_s = 0.0, TRY_FIRST_S, -HEALTHY_AFTER_S
        self._had_space, self._errno = True, 0

    async def watch(self) -> None:
        while True:
            await asyncio.sleep(CHECK_FAILED_EVERY_S if self.trouble and not self._stopped else CHECK_EVERY_S)
            if self._local_store.is_open and not self._busy():
                await self.check()

    async def check(self) -> None:
        """Detect a failure, and reopen the store if a retry is due."""
        local_store = self._local_store
        missing = local_store.disk.missing()
        if missing and local_store.replica.phase is not Phase.FAILED:
            local_store.fail(missing, damaged=False)
        if local_store.replica.phase is not Phase.FAILED:
            return
        if not self.trouble:
            self._on_failure()
        if not self._stopped and (self._now_s() >= self._retry_at_s or self._space_was_freed()):
            await self._retry()

    def halt(self, reason: str) -> None:
        """Stop writing until an administrator intervenes."""
        self._stopped = True
        self._local_store.fail(reason, damaged=False)
        self._report(
            Message(
                "{reason} This node has stopped writing. Compare the nodes with 'pvecm verify', move the "
                "incorrect stores away, and restart all nodes.",
                reason=reason,
            )
        )

    def _space_was_freed(self) -> bool:
        """Freeing space on a full disk triggers an immediate retry."""
        if self._errno != errno.ENOSPC:
            return False
        had_space, self._had_space = self._had_space, has_space(str(self._local_store.path.parent))
        return self._had_space and not had_space

    def _on_failure(self) -> None:
        if self._now_s() - self._healthy_since_s > HEALTHY_AFTER_S:
            self._delay_s = TRY_FIRST_S
        self._retry_at_s = self._now_s() + self._delay_s
        if self._local_store.damage:
            self._report(
                Message(
                    "This node's configuration store is damaged. {reason} It is quarantined and resynchronized.",
                    reason=self._local_store.damage,
                )
            )
        else:
            self._report_errno(self._local_store.replica.failed_errno)

    def _report_errno(self, number: int) -> None:
        self._errno = number
        self._report(advice(number, self._local_store.replica.reason, str(self._local_store.path.parent)))

    async def _retry(self) -> None:
        local_store = self._local_store
        try:
            await self._probe()
            await local_store.reopen()
        except QuireError as error:
            self._delay_s = min(TRY_MAX_S, self._delay_s * 2)
            self._retry_at_s = self._now_s() + self._delay_s
            log.warning("The store cannot be opened again yet: %s", error.message)
        else:
            self._healthy_since_s = self._now_s()
            self._delay_s = min(TRY_MAX_S, self._delay_s * 2)
            self._report("")

    async def _probe(self) -> None:
        """The probe's errno is more reliable than the first one, which occurred while the disk was failing."""
        folder = str(self._local_store.path.parent)
        try:
            await asyncio.to_thread(probe, folder)
        except OSError as error:
            if not self._local_store.damage:
                self._report_errno(error.errno or errno.EIO)
            raise Unavailable(f"{folder} cannot be written: {error.strerror}.") from None

    def _report(self, trouble: str) -> None:
        if trouble != self.trouble:
            log.warning("%s", trouble or "The store was reopened and is healthy.")
            self.trouble = trouble
            self._on_change(trouble)


def advice(number: int, reason: str, folder: str) -> str:
    """The cause and the fix for an errno."""
    goes_on = Message("The node then recovers automatically; until then it is read-only.")
    if number == errno.ENOSPC and lacks_inodes(folder):
        return Message(
            "The disk with {folder} has no free inodes. Delete files that are no longer needed. {goes_on}",
            folder=folder,
            goes_on=goes_on,
        )
    if number == errno.ENOSPC:
        return Message("The disk with {folder} is full. Free up disk space. {goes_on}", folder=folder, goes_on=goes_on)
    if number == errno.EROFS:
        return Message(
            "The disk with {folder} is read-only. Check the kernel log, and remount the disk read-write. {goes_on}",
            folder=folder,
            goes_on=goes_on,
        )
    return Message(
        "The store in {folder} failed. {reason} Check the kernel log for disk errors. {goes_on}",
        folder=folder,
        reason=reason,
        goes_on=goes_on,
    )


def has_space(folder: str) -> bool:
    try:
        stats = os.statvfs(folder)
    except OSError:
        return False
    return stats.f_bavail * stats.f_frsize > 2 * PROBE_BYTES and not lacks_inodes(folder)


def probe(folder: str) -> None:
    """Write and flush a temporary file. Raises OSError."""
    path = os.path.join(folder, ".probe")
    descriptor = os.open(path, os.O_CREAT | os.O_WRONLY | os.O_TRUNC | os.O_CLOEXEC, 0o600)
    try:
        left = memoryview(os.urandom(PROBE_BYTES))
        while left:
            left = left[os.write(descriptor, left) :]
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
        os.unlink(path)
