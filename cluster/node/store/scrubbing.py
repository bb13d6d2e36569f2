"""Rereads the whole store every hour, and compares it with its checksums and with memory.

It reads short slices in a thread and pauses after each, so that writes are not delayed. A finding fails the store,
which `recovery.py` then quarantines and resynchronizes.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable

from cluster.control.store_requests import ScrubReport
from cluster.errors import Unavailable
from cluster.node.store.local_store import LocalStore
from cluster.replica.replica import Phase
from cluster.store.scrub import Scrub

PAUSE_FACTOR = 4.0  # the pause, as a multiple of the slice's duration
PAUSE_MIN_S = 0.01

log = logging.getLogger(__name__)


class Scrubber:
    """`last` is the latest report. An `every_s` of 0 disables scrubbing."""

    def __init__(self, local_store: LocalStore, every_s: float, on_passed: Callable[[], None]) -> None:
        self.last: ScrubReport | None = None
        self._local_store, self._every_s, self._on_passed = local_store, every_s, on_passed

    async def watch(self) -> None:
        while self._every_s:
            await asyncio.sleep(self._every_s)
            if self._local_store.is_open and self._local_store.replica.phase is not Phase.FAILED:
                await self.scrub()

    async def scrub(self) -> ScrubReport | None:
        """Returns None if the store was replaced meanwhile, or could not be read."""
        local_store, disk, start_s = self._local_store, self._local_store.disk, time.monotonic()
        scrub = Scrub(local_store.path, lambda inode: local_store.tree.entries.get(inode))
        try:
            while await self._slice(scrub):
                if local_store.disk is not disk:
                    return None
        except Unavailable as error:
            log.warning("The store could not be read to the end: %s", error.message)
            return None
        if local_store.disk is not disk:
            return None
        self.last = ScrubReport(
            time_s=time.time(), took_s=time.monotonic() - start_s, rows=scrub.rows, findings=scrub.findings
        )
        if scrub.findings:
            log.error("The store does not hold what was written to it: %s", scrub.findings[0])
            local_store.fail(scrub.findings[0], damaged=True)
        else:
            self._on_passed()
        return self.last

    async def _slice(self, scrub: Scrub) -> bool:
        start_s = time.monotonic()
        more = await asyncio.to_thread(scrub.next_slice)
        await asyncio.sleep(max(PAUSE_MIN_S, PAUSE_FACTOR * (time.monotonic() - start_s)))
        return more
