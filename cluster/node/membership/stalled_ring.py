"""Restarts a corosync whose ring never settles, for example because the members were left between two keys.

Such a corosync reports no membership change and delivers no reload. Only the absence of messages shows the stall."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from dataclasses import dataclass

from cluster.corosync.conf import Document
from cluster.errors import QuireError
from cluster.node.availability.membership import timing_of
from cluster.node.lifecycle import NodeService
from cluster.node.store.local_store import LocalStore

POLL_S, WRITE_S = 1.0, 5.0
QDEVICE_SYNC_S = 30.0  # how long a new ring may wait for the QDevice

log = logging.getLogger(__name__)


def settling_s(document: Document | None) -> float:
    """The longest time for which a healthy ring is silent, if two membership changes follow each other."""
    return QDEVICE_SYNC_S + 2 * timing_of(document).change_s + WRITE_S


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
    _silent_polls: int = 0  # not a time, so that a pause of this daemon does not count

    def on_message(self) -> None:
        """Every node reports to the ring every few seconds, with or without quorum."""
        self._silent_polls = 0

    async def watch(self) -> None:
        while True:
            await asyncio.sleep(POLL_S)
            try:
                await self.poll()
            except (QuireError, OSError) as error:
                log.warning("corosync was not restarted: %s", error)

    async def poll(self) -> None:
        store = self.store
        is_connected = store.is_open and store.clustered and store.connection.connected
        self._silent_polls = self._silent_polls + 1 if is_connected else 0
        silent_s = self._silent_polls * POLL_S
        if silent_s < QDEVICE_SYNC_S or silent_s < settling_s(store.own_copy()):
            return
        is_stalled = not await accepts_write(store) and self._silent_polls > 0
        self._silent_polls = 0
        if is_stalled and self.can_restart():
            log.warning("Restarting corosync, which has delivered no message for %d s.", silent_s)
            await store.restart_engine()
