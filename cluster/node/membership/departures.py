"""Reloads corosync and archives the node's directory after a node has left the committed nodelist.

The remaining member with the lowest ID reloads, after the departing node has left the ring."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable

from cluster.corosync.conf import Document
from cluster.errors import QuireError
from cluster.membership.host import Host
from cluster.membership.removal import tombstone
from cluster.membership.removal.undo import removed_nodes
from cluster.node.engine.reloading import reload_members
from cluster.node.lifecycle import NodeService
from cluster.node.store.local_store import LocalStore

POLL_S = 0.2
TRIES, TRY_AGAIN_S = 10, 0.5
LEAVE_TIMEOUT_S = 4.0  # how long to wait for a removed node to leave the ring

log = logging.getLogger(__name__)


class Departures(NodeService):
    def __init__(self, local_store: LocalStore, document: Callable[[], Document | None], host: Host) -> None:
        self._local_store, self._document, self._host = local_store, document, host

    async def watch(self) -> None:
        before: frozenset[int] = frozenset()
        while True:
            await asyncio.sleep(POLL_S)
            now = self._configured()
            gone, before = before - now, now
            if gone and now:
                await self._until_left(gone)
                await self._reload(now)
                await self._archive()

    def _configured(self) -> frozenset[int]:
        """The node IDs in the nodelist, or none if this node is not listed."""
        document = self._document() if self._local_store.is_open else None
        if document is None or not self._local_store.is_listed:
            return frozenset()
        return frozenset(node.node_id for node in document.nodes())

    async def _until_left(self, gone: frozenset[int]) -> None:
        end_s = time.monotonic() + LEAVE_TIMEOUT_S
        while time.monotonic() < end_s:
            status = await self._local_store.connection.engine.status()
            if status.running and not gone & frozenset(status.nodes):
                return
            await asyncio.sleep(POLL_S)

    async def _reload(self, configured: frozenset[int]) -> None:
        """Retries, because corosync can refuse while it forms the new ring."""
        for _ in range(TRIES):
            status = await self._local_store.connection.engine.status()
            if not configured <= self._configured():
                return  # another node is leaving, and would be cut off while its vote is needed
            online = configured & frozenset(status.nodes)
            if online and self._local_store.replica.node_id != min(online):
                return
            try:
                if online:
                    await reload_members(self._local_store)
                    log.info("Reloaded the configuration after a node left.")
                    return
            except QuireError as error:
                log.warning("Could not reload the configuration yet: %s", error.message)
            await asyncio.sleep(TRY_AGAIN_S)

    async def _archive(self) -> None:
        """Any member may do this; the others then find nothing to move."""
        try:
            for stone in await removed_nodes(self._host) if self._local_store.replica.writable else ():
                paths = await self._host.store_paths()
                tree_change = tombstone.archiving(stone.name, paths)
                if stone.left and tree_change.moved:
                    await self._host.store_clean(tree_change)
        except QuireError as error:
            log.info("The folder of a node that left was not archived: %s", error.message)
