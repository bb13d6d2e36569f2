"""Pauses a guest that runs on this node although it belongs to another one, and raises an alert.

That happens if the guest was moved while this node was cut off. It is not stopped, because its RAM may matter. A guest
without any config is only reported, because an editor or a join can remove that file for a moment.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from cluster.alerts.condition import Condition
from cluster.deadline import wait_for_event
from cluster.errors import QuireError
from cluster.guests import identifiers
from cluster.guests.keys import Kind
from cluster.hypervisor.base import Hypervisor, Run
from cluster.hypervisor.containers.base import ContainerHost
from cluster.message import Message, joined
from cluster.node.guests.config.files import GuestFiles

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
    held: Callable[[], Collection[int]]
    mark: Callable[[int], Path]
    changed: asyncio.Event = field(default_factory=asyncio.Event)
    _found: dict[int, tuple[Kind, Condition]] = field(default_factory=dict)

    def conditions(self) -> Iterable[Condition]:
        return [condition for _, condition in self._found.values()]

    def kind_of(self, guest_id: int) -> Kind | None:
        """Of a stray guest whose config is not on this node."""
        return self._found[guest_id][0] if guest_id in self._found and self._is_foreign(guest_id) else None

    async def watch(self) -> None:
        while True:
            self.changed.clear()
            await self.check()
            await wait_for_event(self.changed, POLL_S)

    async def check(self) -> None:
        if self.files.node not in self.members():  # also during a rename, which moves all its guests' files
            return
        running = {each for each in self.running() if each >= identifiers.DEFAULT.start}  # not a restore test
        for guest_id in self._found.keys() - running:
            self.mark(guest_id).unlink(missing_ok=True)
        suspects = [each for each in running if self._is_foreign(each) or self.mark(each).exists()]
        found = await asyncio.gather(*map(self._inspect, suspects))
        self._found = {guest_id: each for guest_id, each in zip(suspects, found, strict=True) if each}

    def _is_foreign(self, guest_id: int) -> bool:
        if self.files.is_here(guest_id) or guest_id in self.migrating():
            return False
        return guest_id in self.files.ids() or guest_id not in self.held()

    async def _inspect(self, guest_id: int) -> tuple[Kind, Condition] | None:
        node, unchanged = self.files.node, None
        for kind, host in self.hosts.items():
            try:
                run = (await host.running()).get(guest_id)
            except QuireError:
                unchanged = self._found.get(guest_id)
                continue
            if run is not None and (problem := await self._contain(guest_id, kind, run)):
                command = f"{'qm' if kind is Kind.MACHINE else 'pct'} stop {guest_id}"
                advice = Message("Run {command} on {node}, and check the guest's data.", command=command, node=node)
                return kind, Condition(f"guest-stray/{node}/{guest_id}", "guest-stray", node, joined([problem, advice]))
        if unchanged is None:
            self.mark(guest_id).unlink(missing_ok=True)
        return unchanged

    async def _contain(self, guest_id: int, kind: Kind, run: Run) -> str:
        """Pauses another node's guest, and describes the problem."""
        names, mark = {"guest": f"{kind.title} {guest_id}", "node": self.files.node}, self.mark(guest_id)
        if not self._is_foreign(guest_id):
            return Message("An outdated copy of {guest} is paused on {node}.", **names) if mark.exists() else ""
        if guest_id not in self.files.ids():
            return Message("{guest} was deleted, but still exists on {node}.", **names)
        owner, outcome = self.files.ids()[guest_id][0], Message("It was paused there.")
        try:
            if run is Run.RUNNING:
                await self.hosts[kind].pause(guest_id)
                log.warning("Paused %s, because it belongs to %s.", names["guest"], owner)
            mark.parent.mkdir(parents=True, exist_ok=True)
            mark.touch()
        except (QuireError, OSError) as error:
            outcome = Message("It could not be paused ({reason}).", reason=error)
        return joined(
            [Message("{guest} belongs to {owner}, but was found running on {node}.", owner=owner, **names), outcome]
        )
