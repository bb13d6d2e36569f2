"""Load balancing: a node that is low on memory recommends a migration, and optionally performs it."""

from __future__ import annotations

import asyncio
import logging

from cluster.access.names import ROOT
from cluster.errors import QuireError
from cluster.guests import placement
from cluster.node.guests.config.files import Store
from cluster.node.migration.maintenance import Maintenance
from cluster.node.migration.planning import Planning, Wish
from cluster.replica.operations import AnyOperation, Mkdir, Remove, Write

LOOK_EVERY_S, LOOKS = 60.0, 5  # consecutive checks that must find the node full

log = logging.getLogger(__name__)


class Balance:
    def __init__(self, node: str, store: Store, planning: Planning, maintenance: Maintenance) -> None:
        self._store, self._planning, self._maintenance = store, planning, maintenance
        self._folder, self._path = f"nodes/{node}", f"nodes/{node}/balance"
        self._full = 0

    def is_automatic(self) -> bool:
        return self._store.tree.read(self._path) is not None

    async def switch(self, user: str, *, automatic: bool) -> None:
        on: list[AnyOperation] = [Mkdir(self._folder, parents=True), Write(self._path, b"automatic\n")]
        await self._store.propose(on if automatic else [Remove(self._path, missing_ok=True)], user)

    async def share(self) -> float:
        return placement.share(await self._planning.surveyor.host())

    async def advice(self) -> placement.Advice | None:
        """A node with enough memory does not contact the others."""
        if await self.share() <= placement.FULL or self._maintenance.noted() is not None:
            return None
        now = await self._planning.situation(self._planning.surveyor.machines())
        return placement.advice(now.migrants, now.source, now.others)

    async def watch(self) -> None:
        while True:
            await asyncio.sleep(LOOK_EVERY_S)
            try:
                await self.look()
            except QuireError as error:
                log.warning("Automatic load balancing failed: %s", error.message)

    async def look(self) -> None:
        self._full = self._full + 1 if self.is_automatic() and await self.share() > placement.FULL else 0
        if self._full >= LOOKS:
            self._full = 0
            if advice := await self.advice():
                log.info("Memory is low: migrating VM %d to %s.", advice.migrant.guest_id, advice.plan.target)
                wish = Wish(advice.migrant.guest_id, advice.plan.target, reason="Requested by memory balancing.")
                await self._maintenance.move(wish, ROOT)
