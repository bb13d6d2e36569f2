"""Keeps IPAM in step with guest configs that changed outside the API, for example in /etc/pve.

Each node assigns the addresses of its own guests. Any node frees those of a guest that has disappeared.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable

from cluster.access.names import ROOT
from cluster.deadline import wait_for_event
from cluster.errors import QuireError
from cluster.network.sdn import files
from cluster.network.sdn.address_book import AddressBook
from cluster.network.sdn.applied import applied
from cluster.network.sdn.guests import Guest
from cluster.network.sdn.ipam import Ipam
from cluster.node import proposals
from cluster.node.guests.config.address_changes import describe, replacing
from cluster.node.guests.config.files import Store
from cluster.node.guests.config.index import GuestIndex
from cluster.node.sdn.environment import Environment
from cluster.replica.operations import AnyOperation

PAUSE_S, RETRY_S = 0.5, 10.0
MISSING_S = 30.0  # an editor may remove a config for a moment while it saves

log = logging.getLogger(__name__)


class AddressSync:
    def __init__(
        self,
        node: str,
        store: Store,
        environment: Environment,
        is_writable: Callable[[], bool],
        now_s: Callable[[], float] = time.monotonic,
    ) -> None:
        self._node, self._store, self._environment = node, store, environment
        self._is_writable, self._now_s = is_writable, now_s
        self._nodes = GuestIndex(lambda: store.tree, lambda guest_id: store.tree.guests[guest_id].node)
        self._changed = asyncio.Event()
        self._missing_since_s: dict[int, float] = {}
        self._logged: set[str] = set()
        self._settled: object = None

    def wake(self) -> None:
        self._changed.set()

    async def watch(self) -> None:
        while True:
            self._changed.clear()
            if await self.sync() and not self._missing_since_s:
                await self._changed.wait()
            else:
                await wait_for_event(self._changed, RETRY_S)
            await asyncio.sleep(PAUSE_S)

    async def before_start(self, _guest_id: int) -> None:
        """So that a guest that was edited a moment ago finds its address. Never refuses the start."""
        await self.sync()

    async def sync(self) -> bool:
        """Whether IPAM is up to date."""
        if not self._is_writable():
            return False
        try:
            await proposals.propose(self._store, self._operations, ROOT)
        except QuireError as error:
            self._log({f"Cannot update IPAM: {error.message}"})
            return False
        return True

    def _operations(self) -> list[AnyOperation]:
        tree = self._store.tree
        sdn = applied(tree.read)
        if not any(vnet.subnets for vnet in sdn.vnets.values()):
            self._missing_since_s = {}
            return []
        attached, nodes = self._environment.guests(sdn.vnets), self._nodes()
        inputs = (sdn, tree.read(files.IPAM), attached, nodes)
        if inputs == self._settled and not self._missing_since_s:
            return []
        ipam = Ipam(tree.read(files.IPAM) or b"")
        book = AddressBook(sdn, ipam)
        concerned = (each for each in attached.keys() | book.guest_ids() if nodes.get(each) == self._node)
        own = {each: attached.get(each, ("", Guest()))[1] for each in concerned}
        gone = self._gone({each for each in book.guest_ids() if each not in nodes})
        for guest_id in gone:
            book.release(guest_id)
        self._log({f"Guest {each}, {describe(one)}" for each in sorted(own) for one in book.assign(each, own[each])})
        if not book.has_changed:
            self._settled = inputs
            return []
        # A NIC change through the API also changes IPAM, which this change then notices.
        changed = ipam.files() | files.without_forwards_to(tree.read, gone)
        return replacing(tree, changed, files.RUNNING)

    def _gone(self, missing: set[int]) -> list[int]:
        now_s = self._now_s()
        self._missing_since_s = {each: self._missing_since_s.get(each, now_s) for each in missing}
        return [each for each, since_s in self._missing_since_s.items() if now_s - since_s >= MISSING_S]

    def _log(self, lines: set[str]) -> None:
        for line in sorted(lines - self._logged):
            log.warning("%s", line)
        self._logged = lines
