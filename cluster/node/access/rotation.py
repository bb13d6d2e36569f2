"""Rotates the ticket signing key: daily, and immediately after a node is removed.

Any node may do so; a compare-and-set lets exactly one succeed. A daily rotation keeps the old public key, so that its
tickets stay valid. A removal does not, because the removed node could forge backdated tickets.
"""

from __future__ import annotations

import asyncio
import logging

from cluster.errors import QuireError, StoreRefusal
from cluster.node.access import tickets
from cluster.node.access.keys import CSRF_KEY, TICKET_FORMER_KEY, TICKET_KEY, TICKET_PUBLIC_KEY
from cluster.node.ages import Ages
from cluster.node.store.local_store import LocalStore
from cluster.replica.operations import Expect, Remove, Write, digest_of
from cluster.replica.tree import AnyOperation

AGE_S_MAX = 24 * 3600
CHECK_EVERY_S = 60.0
ATTEMPTS = 5
SCOPE = "ticket-key"

log = logging.getLogger(__name__)


class Rotation:
    def __init__(self, store: LocalStore, ages: Ages) -> None:
        self._store, self._ages = store, ages

    async def watch(self) -> None:
        while True:
            await asyncio.sleep(CHECK_EVERY_S)
            if self._store.replica.writable and self.is_due():
                try:
                    await self.rotate()
                except QuireError as error:
                    log.info("The ticket key cannot be rotated now: %s", error.message)

    def is_due(self) -> bool:
        """By this node's running time: the file's date may come from a wrong clock."""
        key = digest_of(self._store.tree.read(TICKET_PUBLIC_KEY) or b"")
        self._ages.observe(SCOPE, [key])
        return self._ages.age_s(SCOPE, key) >= AGE_S_MAX

    async def rotate(self, *, forget_former: bool = False) -> None:
        tree = self._store.tree
        private, public = tree.read(TICKET_KEY), tree.read(TICKET_PUBLIC_KEY)
        if private is None or public is None:
            return
        new_private, new_public = await asyncio.to_thread(tickets.new_ticket_keys)
        operations: list[AnyOperation] = [
            Expect(TICKET_KEY, digest_of(private)),
            Write(TICKET_KEY, new_private),
            Write(TICKET_PUBLIC_KEY, new_public),
        ]
        if forget_former:
            operations += [Remove(TICKET_FORMER_KEY, missing_ok=True)]
            operations += [Write(CSRF_KEY, tickets.new_csrf_key())]
        else:
            operations += [Write(TICKET_FORMER_KEY, public)]
        try:
            await self._store.driver.propose(operations, user="root@pam", door="node")
        except StoreRefusal as error:
            log.info("Another node rotated the ticket key: %s", error.message)

    async def after_removal(self) -> None:
        for attempt in range(ATTEMPTS):
            try:
                await self.rotate(forget_former=True)
            except QuireError as error:
                log.warning("A removed node still has the ticket key, which cannot be rotated: %s", error.message)
                await asyncio.sleep(2.0**attempt)
            else:
                return
