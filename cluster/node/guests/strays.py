"""Pauses a guest that runs on this node although it belongs to another one, and raises an alert.

That happens if the guest was moved while this node was cut off. It is not stopped, because its RAM may matter.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, field

from cluster.alerts.condition import Condition
from cluster.deadline import time_limit
from cluster.errors import QuireError
from cluster.guests.keys import Kind
from cluster.hypervisor.base import Hypervisor, Run
from cluster.hypervisor.containers.base import ContainerHost
from cluster.message import Message
from cluster.node.guests.files import GuestFiles

POLL_S = 1.0

log = logging.getLogger(__name__)


@dataclass
class Strays:
    """`members` returns the names of the cluster's nodes, or none without quorum. `running` may lag behind `hosts`."""

    files: GuestFiles
    hosts: Mapping[Kind, Hypervisor | ContainerHost]
    running: Callable[[], Iterable[int]]
    members: Callable[[], Collection[str]]
    migrating: Callable[[], Collection[int]]
    changed: asyncio.Event = field(default_factory=asyncio.Event)
    _found: dict[int, Condition] = field(default_factory=dict)

    def conditions(self) -> Iterable[Condition]:
        return self._found.values()

    def has(self, guest_id: int) -> bool:
        return guest_id in self._found and self._is_foreign(guest_id)

    async def watch(self) -> None:
        while True:
            self.changed.clear()
            await self.check()
            with contextlib.suppress(TimeoutError):
                async with time_limit(POLL_S):
                    await self.changed.wait()

    async def check(self) -> None:
        if self.files.node not in self.members():  # also during a rename, which moves all its guests' files
            return
        suspects = list(filter(self._is_foreign, self.running()))
        alerts = await asyncio.gather(*map(self._pause, suspects))
        self._found = {guest_id: alert for guest_id, alert in zip(suspects, alerts, strict=True) if alert}

    def _is_foreign(self, guest_id: int) -> bool:
        return not self.files.is_here(guest_id) and guest_id in self.files.ids() and guest_id not in self.migrating()

    async def _pause(self, guest_id: int) -> Condition | None:
        if not self._is_foreign(guest_id):
            return None
        (owner, kind), node = self.files.ids()[guest_id], self.files.node
        host, outcome = self.hosts[kind], Message("It was paused there.")
        try:
            run = (await host.running()).get(guest_id)
            if run is None or not self._is_foreign(guest_id):
                return None
            if run is Run.RUNNING:
                await host.pause(guest_id)
                log.warning("Paused %s %d, because it belongs to %s.", kind.title, guest_id, owner)
        except QuireError as error:
            outcome = Message("It could not be paused ({reason}).", reason=error.message)
        sentence = Message(
            "{kind} {guest_id} belongs to {owner}, but was found running on {node}. {outcome} "
            "Run {command} on {node}, and check the guest's data.",
            kind=kind.title,
            guest_id=guest_id,
            owner=owner,
            node=node,
            outcome=outcome,
            command=f"{'qm' if kind is Kind.MACHINE else 'pct'} stop {guest_id}",
        )
        return Condition(f"guest-stray/{node}/{guest_id}", "guest-stray", node, sentence)
