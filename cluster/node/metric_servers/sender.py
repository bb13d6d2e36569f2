"""Sends this node's metrics to each enabled server every ten seconds, and reports failures as alert conditions.

Each server has one task, which measures only after its previous attempt has ended. Nothing is queued or retried.
"""

from __future__ import annotations

import asyncio
import logging
import time

from cluster.alerts.condition import Condition
from cluster.errors import InvalidInput, QuireError
from cluster.formats.sections import Section
from cluster.message import Message, joined
from cluster.metric_servers import config
from cluster.metric_servers.lines import Point
from cluster.node.metric_servers import points
from cluster.node.metric_servers.client import Client
from cluster.node.metric_servers.loader import Sources
from cluster.node.status.schedule import BEAT_S, until_beat_s

EVERY_S = 10.0
FAILURES_BEFORE_ALERT = 3

log = logging.getLogger(__name__)


class Sender:
    """It keeps `failures` up to date, by server."""

    def __init__(self, sources: Sources, failures: dict[str, Condition]) -> None:
        self._sources, self._failures = sources, failures

    async def run(self, read: config.Read, changed: asyncio.Event) -> None:
        """`changed` is set whenever the store may have changed."""
        running: dict[str, tuple[tuple[Section, str], asyncio.Task[None]]] = {}
        async with asyncio.TaskGroup() as group:
            while await changed.wait():
                changed.clear()
                enabled = (each for each in config.entries(read).values() if not each.is_on("disable"))
                wanted = {each.name: (each, config.token_of(read, each)) for each in enabled}
                for name in [name for name, (settings, _) in running.items() if wanted.get(name) != settings]:
                    running.pop(name)[1].cancel()
                    self._failures.pop(name, None)
                for name in wanted.keys() - running.keys():
                    running[name] = wanted[name], group.create_task(self._serve(*wanted[name]))

    async def _serve(self, section: Section, token: str) -> None:
        try:
            client, failed = Client(config.server_of(section, token)), 0
        except InvalidInput as error:
            faults = [joined([key, reason]) for key, reason in error.fields.items()]
            self._fail(section.name, faults[0] if faults else error.message)
            return
        while True:
            try:
                await client.send(await self._measure(), int(time.time()))
            except Exception as error:  # no server's behaviour may stop the daemon
                if (failed := failed + 1) >= FAILURES_BEFORE_ALERT:
                    self._fail(section.name, error.message if isinstance(error, QuireError) else type(error).__name__)
            else:
                failed = 0
                self._failures.pop(section.name, None)
            await asyncio.sleep(until_beat_s(EVERY_S, time.time()))

    async def _measure(self) -> list[Point]:
        """Waits for the daemon's second sample. Until then, running guests would be reported as stopped."""
        sources = self._sources
        while True:
            node = state.node(state.local_node) if (state := sources.state()) else None
            if node and node.sample and "cpu" in node.sample.values:
                break
            await asyncio.sleep(BEAT_S / 4)
        guests = [*points.of_guests(node, sources.guests, sources.balloons(), time.time())]
        storages = [*points.of_storages(node, sources.storages())]
        return [*await asyncio.to_thread(points.of_node, node.name, node.sample), *guests, *storages]

    def _fail(self, name: str, reason: str) -> None:
        node = self._sources.guests.node
        sentence = Message("{node} cannot send metrics to {name}. {reason}", node=node, name=name, reason=reason)
        if name not in self._failures:
            log.warning("%s", sentence)
        self._failures[name] = Condition(f"metrics-failed/{node}/{name}", "metrics-failed", node, sentence)
