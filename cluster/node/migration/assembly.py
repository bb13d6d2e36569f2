"""Constructs the migration services, and routes other nodes' requests to them."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine, Sequence
from dataclasses import dataclass, replace
from typing import Any

from cluster.availability.reservations import Purpose
from cluster.control.line import Line
from cluster.errors import NotFound, TaskFailed
from cluster.guests.keys import Kind
from cluster.guests.migration import Host
from cluster.hypervisor.base import Hypervisor
from cluster.message import Message, joined
from cluster.node.containers.power import ContainerPower
from cluster.node.guests.config.files import GuestFiles, Store
from cluster.node.guests.operations import Operations
from cluster.node.guests.runtime.power import PowerControl
from cluster.node.guests.tasks import Task
from cluster.node.guests.volumes.disks import Disks
from cluster.node.migration import discs, messages
from cluster.node.migration.addresses import Endpoint
from cluster.node.migration.arrival import Arrival, has_arrived
from cluster.node.migration.balance import Balance
from cluster.node.migration.calls import Answer
from cluster.node.migration.certificates import MigrationCertificates
from cluster.node.migration.departure import Departure
from cluster.node.migration.leftovers import Leftovers
from cluster.node.migration.maintenance import Maintenance
from cluster.node.migration.planning import Planning, Wish
from cluster.node.migration.remote_start import start_clone
from cluster.node.migration.restart import Restart
from cluster.node.migration.speed import Speeds, Zeros
from cluster.node.migration.survey import Surveyor
from cluster.node.migration.transfers import Transfers
from cluster.node.peer_lines import OpenLine
from cluster.node.tasks.task_runner import TaskRunner

CLEAR_EVERY_S = 5.0


@dataclass(frozen=True, slots=True)
class Peers:
    """`bring_disc` copies an ISO image from any node that has it."""

    names: Callable[[], Sequence[str]]
    open_line: OpenLine
    bring_disc: discs.BringDisc
    endpoint: Endpoint


class Migration:
    def __init__(
        self,
        files: GuestFiles,
        store: Store,
        operations: Operations,
        runner: TaskRunner,
        hypervisor: Hypervisor,
        disks: Disks,
        power: PowerControl,
        containers: ContainerPower,
        surveyor: Surveyor,
        peers: Peers,
        may: Callable[[str, int], bool],
    ) -> None:
        self._files, self._hypervisor, lines = files, hypervisor, peers.open_line
        self._vlans = power.vlans
        self.certificates = MigrationCertificates(files.node, store)
        self.leftovers = Leftovers(files, store, hypervisor, disks)
        self.transfers = transfers = Transfers(files.node, peers.endpoint, self.certificates, lines)
        speeds = Speeds(transfers)
        self.planning = Planning(
            files, store, hypervisor, surveyor, lines, peers.names, containers.host, speeds, disks.limits
        )
        restart = Restart(files, containers)
        self.departure = Departure(
            files, store, operations, hypervisor, disks, power, self.planning, self.leftovers, transfers, restart
        )
        self.arrival = Arrival(files, hypervisor, disks, power, self.leftovers, transfers, peers.bring_disc, containers)
        self.maintenance = Maintenance(
            files, store, operations.tasks, runner, self.planning, self.departure, lines, may
        )
        self.balance = Balance(files.node, store, self.planning, self.maintenance)
        self._handlers: dict[type, Callable[[Any], Coroutine[Any, Any, Any]]] = {
            messages.ListAddresses: lambda request: peers.endpoint.addresses(),
            messages.Measure: speeds.measure,
            messages.FetchDisc: lambda request: discs.fetch(transfers, peers.bring_disc, request),
            messages.Survey: self._survey,
            messages.Listen: self.arrival.live.listen,
            messages.Expect: self.arrival.expect,
            messages.Prepare: self.arrival.prepare,
            messages.Fetch: self.arrival.fetch,
            messages.FetchState: self.arrival.fetch_state,
            messages.FinishVolume: self.arrival.finish_volume,
            messages.Connect: self.arrival.connect,
            messages.RunRelay: self.arrival.run_relay,
            messages.Holds: self.arrival.holds,
            messages.StartClone: lambda request: start_clone(files, power, runner, request),
            messages.SendBack: lambda request: self.maintenance.move(
                Wish(request.guest_id, request.node, purpose=Purpose.REQUIRED), request.user
            ),
        }

    def line_for(self, request: messages.Message) -> Line:
        """The caller has verified that the node is a member."""
        if isinstance(request, messages.Probe):
            return Zeros()
        if not isinstance(request, messages.Pull):
            return Answer(self._handlers[type(request)](request))
        if (line := self.transfers.offers.pop(request.ticket, None)) is None:
            raise NotFound("That migration has ended.")
        return line

    async def settle(self, task: Task, guest_id: int) -> str:
        """Recover an interrupted migration of a guest on this node. Returns a sentence on where the guest is."""
        if not has_arrived(self._files.here(guest_id).config):
            return await self.departure.settle(task, guest_id)
        await self.arrival.take_up(task, guest_id)
        return f"{self._files.find(guest_id).kind.title} {guest_id} is on {self._files.node}."

    async def watch(self, is_ready: Callable[[], bool]) -> None:
        """A read-only store may be out of date, so nothing is deleted then."""
        while True:
            await asyncio.sleep(CLEAR_EVERY_S)
            if is_ready():
                await self.leftovers.clear_all()

    async def _survey(self, request: messages.Survey) -> Host:
        self._files.check_role(self._files.node)
        left = self.leftovers.of(request.guest_id)
        if left is not None and not self.leftovers.coming(request.guest_id, left.task):
            await self.leftovers.clear(request.guest_id)
        host, noted = await self.planning.surveyor.as_target(request), self.maintenance.noted()
        if (
            request.guest_id
            and not host.lacks.get(Kind.MACHINE)
            and request.guest_id in await self._hypervisor.running()
        ):
            # A failed migration would stop that VM.
            return replace(host, problem=Message("{name} already runs a VM with this ID.", name=host.name))
        if request.guest_id in self._files.ids():
            try:
                await self._vlans.check(self._files.find(request.guest_id).config)
            except TaskFailed as error:
                return replace(host, problem=joined([f"{host.name}:", error.message]))
        if noted is not None and not noted.ending:
            return replace(host, problem=Message("{name} is in maintenance mode.", name=host.name))
        cpus = {} if host.lacks.get(Kind.MACHINE) else request.cpus
        return replace(host, cpu_refusals={key: await self._hypervisor.cpus.refusal(cpu) for key, cpu in cpus.items()})
