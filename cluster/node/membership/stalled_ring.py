"""Restarts a corosync whose ring never settles, for example because the members were left between two keys.

Such a corosync reports no membership change, so the store may look writable. It delivers no message and no reload.
A missed reload is the earlier sign, and also a cause: no ring is stable while a corosync does not know one member."""

from __future__ import annotations

import asyncio
import logging
from dataclasses import dataclass

from cluster.corosync.conf import Document
from cluster.errors import QuireError
from cluster.node.availability.membership import timing_of
from cluster.node.lifecycle import NodeService
from cluster.node.membership.host_configuration import LAGGING_S, HostConfiguration
from cluster.node.store.local_store import LocalStore

POLL_S, WRITE_S = 1.0, 5.0
QDEVICE_SYNC_S = 30.0  # how long a new ring may wait for the QDevice

log = logging.getLogger(__name__)


def settling_s(document: Document | None) -> float:
    """The longest time for which a healthy ring is silent, if two membership changes follow each other."""
    return QDEVICE_SYNC_S + 2 * timing_of(document).change_s + WRITE_S


@dataclass
class StalledRing(NodeService):
    store: LocalStore
    host_configuration: HostConfiguration
    # Polls instead of times, so that a pause of this daemon does not count.
    _silent_polls: int = 0
    _lagging_polls: int = 0
    _missed_version: int = 0
    _pid: int | None = None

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
        is_wanted = store.is_open and store.clustered and not store.connection.idle
        missed = self.host_configuration.missed_version() if is_wanted else 0
        pid = store.connection.service.running_pid() if is_wanted else None
        self._silent_polls = self._silent_polls + 1 if is_wanted and pid == self._pid else 0
        self._lagging_polls = self._lagging_polls + 1 if missed and missed == self._missed_version else 0
        self._missed_version, self._pid = missed, pid
        if not self._symptom():
            return
        reason = "" if await self._accepts_write() else self._symptom()
        self._silent_polls = self._lagging_polls = 0
        if reason:
            await self.host_configuration.restart(reason)

    def _symptom(self) -> str:
        silent_s = self._silent_polls * POLL_S
        if silent_s >= QDEVICE_SYNC_S and silent_s >= settling_s(self.store.own_copy()):
            return f"has delivered no message for {silent_s:.0f} s"
        is_lagging = self._lagging_polls * POLL_S >= LAGGING_S
        if is_lagging and self.host_configuration.missed_version() == self._missed_version:
            return f"has not reloaded version {self._missed_version} of corosync.conf"
        return ""

    async def _accepts_write(self) -> bool:
        try:
            await self.store.driver.propose((), user="root@pam", door="node", timeout_s=WRITE_S)
        except QuireError:
            return False
        return True
