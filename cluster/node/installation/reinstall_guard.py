"""Protects a node that was repaired instead of reinstalled from the answer files created for it."""

from __future__ import annotations

import asyncio
import logging

from cluster.deadline import wait_for_event
from cluster.errors import QuireError
from cluster.first_boot import identity
from cluster.node.installation.host import InstalledHost
from cluster.node.installation.recorder import RETRY_S, HostRecorder
from cluster.node.lifecycle import NodeService
from cluster.node.store.local_store import LocalStore

log = logging.getLogger(__name__)


class ReinstallGuard(NodeService):
    """The installer cannot ask the cluster, so the installation changes the UUID that those files name."""

    def __init__(self, name: str, store: LocalStore, host: InstalledHost, recorder: HostRecorder) -> None:
        self._path, self._store, self._host, self._recorder = identity.released_path(name), store, host, recorder
        self._handled, self._due = b"", asyncio.Event()

    def committed(self) -> None:
        if self._pending():
            self._due.set()

    async def watch(self) -> None:
        while True:
            self._due.clear()
            if released := self._pending():
                try:
                    await self._host.retire_uuid(released.decode().strip())
                    self._handled = released
                    self._recorder.request()
                except (QuireError, OSError, ValueError) as error:
                    log.warning("An unused Reinstall file may still erase this node: %s", error)
                    await asyncio.sleep(RETRY_S)
                    continue
            await wait_for_event(self._due, RETRY_S)

    def _pending(self) -> bytes | None:
        released = self._store.tree.read(self._path) if self._store.is_open else None
        return None if released == self._handled else released
