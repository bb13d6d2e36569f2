"""Reloads corosync.conf on all members.

`ConfigReloader` does so after an edit through the mount, or if a workflow dies between its commit and its reload.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable

from cluster.errors import QuireError
from cluster.membership.keys import is_rotating
from cluster.node.store.applied import applied_everywhere
from cluster.node.store.local_store import LocalStore

POLL_S = 1.0
GRACE_S = 15.0  # lets a workflow reload first, when all nodes are ready
RETRY_S = 60.0

log = logging.getLogger(__name__)


async def is_lagging(store: LocalStore) -> bool:
    """Whether corosync runs an earlier version than the committed one."""
    running, document = (await store.connection.engine.configuration()).config_version, store.document()
    return document is not None and 0 < running < document.config_version


async def reload_members(store: LocalStore) -> None:
    """Each member reads its own corosync.conf and key. One that hangs does not block the reload. Raises Unavailable.

    A reload splits the ring while only some members have installed a new key. So `KeyRotation` installs none while
    corosync lags, and a reload that is not needed is left to the end of the rotation."""
    if not await applied_everywhere(store.driver):
        log.warning("Not every member has confirmed that it has the current corosync.conf.")
    if await is_lagging(store) or not is_rotating(store.tree):
        await store.connection.engine.reload()


class ConfigReloader:
    def __init__(self, local_store: LocalStore, clock_s: Callable[[], float] = time.monotonic) -> None:
        self._local_store, self._clock_s = local_store, clock_s
        self._loaded_version = 0  # the engine is not queried again until another version is committed
        self.encrypted: bool | None = None  # as the engine last reported
        self._due: tuple[int, float] | None = None  # the version to load, and when to reload

    async def watch(self) -> None:
        while True:
            await asyncio.sleep(POLL_S)
            await self.poll()

    async def poll(self) -> None:
        committed, connection = self._committed(), self._local_store.connection
        if not connection.connected:
            self._loaded_version = 0  # the engine may restart with another version
        if committed in (0, self._loaded_version):
            return
        loaded = await connection.engine.configuration()
        running, self.encrypted = loaded.config_version, loaded.encrypted
        if running >= committed and connection.connected:
            self._loaded_version, self._due = committed, None
        elif running:
            await self._reload_when_due(running, committed)

    async def _reload_when_due(self, running: int, committed: int) -> None:
        if self._due is None or self._due[0] != committed:
            self._due = committed, self._clock_s() + GRACE_S
        local = self._local_store.own_copy()
        is_on_disk = local is not None and local.config_version >= committed  # a full disk delays the copy
        if is_on_disk and self._clock_s() >= self._due[1]:
            self._due = committed, self._clock_s() + RETRY_S
            await self._reload(running, committed)

    def _committed(self) -> int:
        """The committed version, or 0 if it does not list this node."""
        document = self._local_store.document() if self._local_store.is_open else None
        return 0 if document is None or not self._local_store.is_listed else document.config_version

    async def _reload(self, running: int, committed: int) -> None:
        log.warning("The engine runs version %d of corosync.conf, not %d; it reads it again.", running, committed)
        try:
            await self._local_store.connection.engine.reload()
        except QuireError as error:
            log.warning("The engine has not read corosync.conf again: %s", error.message)
