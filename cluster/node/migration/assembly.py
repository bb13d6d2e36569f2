"""The parts of migration put together, and which of them answers what another node asks."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from dataclasses import dataclass, replace
from typing import Any

from cluster.control.line import Line
from cluster.errors import NotFound, TaskFailed
from cluster.guests.keys import Kind
from cluster.guests.migration import Host
from cluster.hypervisor.base import Hypervisor
from cluster.message import Message, joined
from cluster.node.containers.power import ContainerPower
from cluster.node.guests.disks import Disks
from cluster.node.guests.files import GuestFiles, Store
from cluster.node.guests.holders import Task, Tasks
from cluster.node.guests.power import PowerControl
from cluster.node.migration import messages
from cluster.node.migration.arrival import Arrival, has_arrived
from cluster.node.migration.balance import Balance
from cluster.node.migration.calls import Answer
from cluster.node.migration.departure import Departure
from cluster.node.migration.leftovers import Leftovers
from cluster.node.migration.maintenance import Maintenance, Runner
from cluster.node.migration.planning import Planning, Wish, Zeros
from cluster.node.migration.restart import Restart
from cluster.node.migration.survey import Surveyor
from cluster.node.peer_lines import OpenLine

CLEAR_EVERY_S = 5.0


@dataclass(frozen=True, slots=True)
class Peers:
    """The other nodes: their names, a line to one, and an ISO image from whichever has it."""

    names: Callable[[], Sequence[str]]
    open_line: OpenLine
    bring_disc: Callable[[Task, str], Awaitable[None]]


class Migration:
    def __init__(
        self, files: GuestFiles, store: Store, tasks: Tasks, runner: Runner, hypervisor: Hypervisor, disks: Disks,
        power: PowerControl, containers: ContainerPower, surveyor: Surveyor, peers: Peers,
        may: Callable[[str, int], bool],
    ) -> None:  # fmt: skip
        self._files, self._hypervisor, lines = files, hypervisor, peers.open_line
        self._vlans = power.vlans
        self.leftovers = Leftovers(files, store, hypervisor, disks)
        self.planning = Planning(files, store, hypervisor, surveyor, lines, peers.names, containers.host)
        self.departure = Departure(
            files,
            store,
            tasks,
            hypervisor,
            disks,
            power,
            self.planning,
            self.leftovers,
            lines,
            Restart(files, containers),
        )
        self.arrival = Arrival(files, hypervisor, disks, power, self.leftovers, lines, peers.bring_disc, containers)
        self.maintenance = Maintenance(files, store, tasks, runner, self.planning, self.departure, lines, may)
        self.balance = Balance(files.node, store, self.planning, self.maintenance)
        self._answers: dict[type, Callable[[Any], Coroutine[Any, Any, Any]]] = {
            messages.Survey: self._survey, messages.Expect: self.arrival.expect, messages.Prepare: self.arrival.prepare,
            messages.Fetch: self.arrival.fetch, messages.Connect: self.arrival.connect,
            messages.Holds: self.arrival.holds,
            messages.SendBack: lambda asked: self.maintenance.move(Wish(asked.guest_id, asked.node), asked.user),
        }  # fmt: skip

    def line_for(self, asked: messages.Message) -> Line:
        """For a node that has proved to be a member."""
        if isinstance(asked, messages.Probe):
            return Zeros()
        if not isinstance(asked, messages.Pull):
            return Answer(self._answers[type(asked)](asked))
        if (line := self.departure.offers.pop(asked.ticket, None)) is None:
            raise NotFound("That migration has ended.")
        return line

    async def settle(self, task: Task, guest_id: int) -> str:
        """Of a machine on this node whose migration nobody attends to; → where it is."""
        if not has_arrived(self._files.here(guest_id).config):
            return await self.departure.settle(task, guest_id)
        await self.arrival.take_up(task, guest_id)
        return f"{self._files.find(guest_id).kind.title} {guest_id} is on {self._files.node}."

    async def watch(self, is_ready: Callable[[], bool]) -> None:
        """For ever. A tree that cannot be written may be behind."""
        while True:
            await asyncio.sleep(CLEAR_EVERY_S)
            if is_ready():
                await self.leftovers.clear_all()

    async def _survey(self, asked: messages.Survey) -> Host:
        left = self.leftovers.of(asked.guest_id)
        if left is not None and not self.leftovers.coming(asked.guest_id, left.task):
            await self.leftovers.clear(asked.guest_id)
        host, noted = await self.planning.surveyor.as_target(asked), self.maintenance.noted()
        if asked.guest_id and not host.lacks.get(Kind.MACHINE) and asked.guest_id in await self._hypervisor.running():
            return replace(
                host, problem=Message("{name} already runs a VM with this ID.", name=host.name)
            )  # a failure would end it
        if asked.guest_id in self._files.ids():
            try:
                await self._vlans.check(self._files.find(asked.guest_id).config)
            except TaskFailed as error:
                return replace(host, problem=joined([f"{host.name}:", error.message]))
        return (
            host
            if noted is None or noted.ending
            else replace(host, problem=Message("{name} is in maintenance mode.", name=host.name))
        )
