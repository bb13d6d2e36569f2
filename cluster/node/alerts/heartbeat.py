"""Calls the heartbeat URLs while the cluster works, so that an outside service notices a total outage."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable

from cluster.alerts.settings import HEARTBEAT
from cluster.events.recorded import Recorded
from cluster.formats.sections import Section
from cluster.message import Message
from cluster.node.alerts.watch import Alerting
from cluster.node.lifecycle import NodeService

EVERY_S, POLL_S = 60.0, 1.0


class Heartbeat(NodeService):
    def __init__(
        self, alerting: Alerting, leads: Callable[[], Awaitable[bool]], record: Callable[[Recorded], None]
    ) -> None:
        self._alerting, self._leads, self._record = alerting, leads, record
        self._failing: set[str] = set()

    async def watch(self) -> None:
        while True:
            began_s, sections = time.monotonic(), self._alerting.settings.sections
            targets = [each for each in sections if each.kind == HEARTBEAT and not each.is_on("disable")]
            if targets and await self._leads():
                await asyncio.gather(*map(self._call, targets))
                await asyncio.sleep(began_s + EVERY_S - time.monotonic())
            else:
                await asyncio.sleep(POLL_S)

    async def _call(self, target: Section) -> None:
        """Only the first of consecutive failures goes into the history."""
        result = await self._alerting.deliver(target, {})
        if result.arrived:
            self._failing.discard(target.name)
        elif target.name not in self._failing:
            self._failing.add(target.name)
            sentence = Message("Heartbeat {target} failed: {answer}", target=target.name, answer=result.answer)
            self._record(Recorded("alert", "alert-failed", f"{HEARTBEAT}/{target.name}", sentence))
