"""Restarts a corosync whose ring never settles, for example because the members were left between two keys.

Such a corosync reports no membership change and delivers no reload. Only the absence of messages shows the stall."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from dataclasses import dataclass

from cluster.errors import QuireError
from cluster.node.lifecycle import NodeService
from cluster.node.store.local_store import LocalStore

POLL_S, WRITE_S = 1.0, 5.0
# A new ring may wait 30 s for the QDevice. Polls are counted, so that a pause of this daemon does not count.
SILENT_POLLS = 40

log = logging.getLogger(__name__)


async def accepts_write(store: LocalStore) -> bool:
    try:
        await store.driver.propose((), user="root@pam", door="node", timeout_s=WRITE_S)
    except QuireError:
        return False
    return True


@dataclass
class StalledRing(NodeService):
    store: LocalStore
    can_restart: Callable[[], bool]
    _silent_polls: int = 0

    def on_message(self) -> None:
        """Every node reports to the ring every few seconds, with or without quorum."""
        self._silent_polls = 0

    async def watch(self) -> None:
        while True:
            await asyncio.sleep(POLL_S)
            try:
                await self.poll()
            except QuireError as error:
                log.warning("corosync was not restarted: %s", error.message)

    async def poll(self) -> None:
        store = self.store
        is_connected = store.is_open and store.clustered and store.connection.connected
        self._silent_polls = self._silent_polls + 1 if is_connected else 0
        if self._silent_polls < SILENT_POLLS:
            return
        is_stalled = not await accepts_write(store) and self._silent_polls >= SILENT_POLLS
        self._silent_polls = 0
        if is_stalled and self.can_restart():
            log.warning("Restarting corosync, which has delivered no message for %d s.", SILENT_POLLS * POLL_S)
            await store.restart_engine()
