"""Publishes the state of this node's guests to all nodes: on each hypervisor event, and measured at each beat."""

from __future__ import annotations

import asyncio
import time
from collections import defaultdict
from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial

from cluster.errors import QuireError
from cluster.hypervisor.base import Abilities, Hypervisor, Run, RunEvent, Usage
from cluster.hypervisor.containers.base import ContainerHost
from cluster.message import Message
from cluster.model import FileSystem, MachineState, Unmet
from cluster.node.status.guest_states import by_id
from cluster.node.status.messages import Machines
from cluster.node.status.schedule import BEAT_S, until_beat_s

NO_CPU = Message("The node cannot provide the VM's CPU.")


class GuestWatch:
    """VMs and containers are measured separately, so that a hanging libvirt does not hide the containers."""

    def __init__(self, hypervisor: Hypervisor, containers: ContainerHost, publish: Callable[[Machines], None]) -> None:
        self._publish, self._latest = publish, [Machines(()), Machines(())]
        self._states: tuple[MachineState, ...] = ()
        self._waiting: tuple[tuple[int, str], ...] = ()
        self._addresses: tuple[tuple[int, tuple[str, ...]], ...] = ()
        self._unsupported: tuple[int, ...] = ()
        self._unmet: Unmet = ()
        self._watches = (
            MachineWatch(hypervisor, partial(self._on_event, 0)),
            MachineWatch(containers, partial(self._on_event, 1)),
        )

    def tell(self) -> None:
        vms = self._latest[0]
        self._publish(
            Machines(
                self.states(),
                vms.problem,
                vms.emulated,
                self._waiting,
                vms.simulated,
                self._addresses,
                self.unmet,
            )
        )

    @property
    def unmet(self) -> Unmet:
        return ((NO_CPU, self._unsupported), *self._unmet) if self._unsupported else self._unmet

    def show_unsupported(self, guest_ids: tuple[int, ...]) -> None:
        """The HA VMs whose CPU this node cannot provide."""
        if guest_ids != self._unsupported:
            self._unsupported = guest_ids
            self.tell()

    def show_unmet(self, reasons: Mapping[int, str]) -> None:
        """Why HA guests could not start here. Many guests share a reason, so it is sent once."""
        guests = defaultdict[str, list[int]](list)
        for guest_id, reason in reasons.items():
            guests[reason].append(guest_id)
        if (unmet := tuple((reason, tuple(ids)) for reason, ids in guests.items())) != self._unmet:
            self._unmet = unmet
            self.tell()

    def set_addresses(self, addresses: Mapping[int, tuple[str, ...]]) -> None:
        """The guests' IP addresses. They are sent with the next measurement."""
        self._addresses = tuple(addresses.items())

    def set_file_systems(self, by_vm: Mapping[int, FileSystem]) -> None:
        """They are sent with the next measurement."""
        self._watches[0].file_systems = by_vm

    def show_waiting(self, waiting: Mapping[int, str]) -> None:
        """What guests are waiting for after a boot. It is sent once, however many change in this turn of the loop."""
        self._waiting = tuple(sorted(waiting.items()))
        asyncio.get_running_loop().call_soon(self._publish_waiting, self._waiting)

    def _publish_waiting(self, waiting: tuple[tuple[int, str], ...]) -> None:
        if waiting is self._waiting:
            self.tell()

    def running(self) -> frozenset[int]:
        return frozenset(each.guest_id for each in self.states())

    def memory_used(self, guest_id: int) -> int:
        """Host memory in bytes; 0 until it is measured."""
        return state.memory_host if (state := self.state(guest_id)) else 0

    def balloons(self) -> Mapping[int, int]:
        """The memory that each VM's balloon leaves to it, in bytes; 0 if unknown."""
        return self._watches[0].balloons

    async def watch(self) -> None:
        async with asyncio.TaskGroup() as group:
            for each in self._watches:
                group.create_task(each.watch())

    def states(self) -> tuple[MachineState, ...]:
        """In ID order."""
        return self._states

    def state(self, guest_id: int) -> MachineState | None:
        """None for a guest that does not run here."""
        return self._watches[0].states.get(guest_id) or self._watches[1].states.get(guest_id)

    def _on_event(self, which: int, states: Machines) -> None:
        before, self._latest[which] = self._latest[which], states
        self._states = by_id(self._latest[0].machines + self._latest[1].machines)
        if not which or before.machines or states.machines:
            self.tell()


class MachineWatch:
    def __init__(self, hypervisor: Hypervisor | ContainerHost, publish: Callable[[Machines], None]) -> None:
        self._hypervisor, self._publish = hypervisor, publish
        self.states: dict[int, MachineState] = {}
        self._before: dict[int, tuple[float, int]] = {}  # time and CPU time
        self._changed: set[int] = set()  # guests with an event since the last measurement began
        self.abilities = Abilities(kvm=True)  # no problem until the first check
        self.file_systems: Mapping[int, FileSystem] = {}
        self.balloons: Mapping[int, int] = {}
        hypervisor.subscribe(self._on_event)

    def tell(self) -> None:
        problem = self.abilities.problem
        emulated, simulated = not problem and not self.abilities.kvm, self.abilities.simulated
        self._publish(Machines(tuple(self.states.values()), problem, emulated=emulated, simulated=simulated))

    def _on_event(self, happening: RunEvent) -> None:
        """Published at once: a measurement waits for every QEMU process."""
        guest_id, run = happening.guest_id, happening.run
        if run is Run.STOPPED:
            self.states.pop(guest_id, None)
            self._before.pop(guest_id, None)
        else:
            known = self.states.get(guest_id) or MachineState(guest_id, run.value, time.time())
            self.states[guest_id] = replace(known, run=run.value, pid=happening.pid or known.pid)
        self._changed.add(guest_id)
        self.tell()

    async def watch(self) -> None:
        """VMs keep running while libvirt is down, so their last known state is published along with the problem."""
        while True:
            before, self.abilities = self.abilities, await self._hypervisor.abilities()
            if self.abilities != before:
                self.tell()
            if not self.abilities.problem:
                await self._measure()
            await asyncio.sleep(until_beat_s(BEAT_S, time.time()))

    async def _measure(self) -> None:
        self._changed.clear()
        try:
            usages, now_s = await self._hypervisor.usage(), time.time()
        except QuireError:
            return  # the next `abilities` call reports the reason
        self.balloons = {each.guest_id: each.balloon_size for each in usages}
        newer = {guest_id: state for guest_id, state in self.states.items() if guest_id in self._changed}
        states = {each.guest_id: self._state(each, now_s) for each in usages if each.guest_id not in self._changed}
        if states or self.states:
            self.states = dict(sorted((states | newer).items()))
            self.tell()

    def _state(self, usage: Usage, now_s: float) -> MachineState:
        known = self.states.get(usage.guest_id) or MachineState(usage.guest_id, usage.run.value, now_s)
        before_s, before_ns = self._before.get(usage.guest_id, (now_s, usage.cpu_ns))
        self._before[usage.guest_id] = (now_s, usage.cpu_ns)
        passed_s = now_s - before_s
        cores = (usage.cpu_ns - before_ns) / 1e9 / passed_s if passed_s > 0 else 0.0
        root = FileSystem("/", usage.root_used, usage.root_used + usage.root_free) if usage.root_used > 0 else None
        # After a failed reading, the next one would look like a burst of I/O.
        is_unread = usage.pid == known.pid and not usage.disk_read and not usage.disk_written
        disks = known if is_unread else usage
        return MachineState(
            usage.guest_id,
            usage.run.value,
            known.since_s,
            round(max(cores, 0.0), 4),
            usage.memory_guest,
            usage.memory_host,
            disks.disk_read,
            disks.disk_written,
            usage.net_in,
            usage.net_out,
            usage.root_used,
            usage.swap,
            usage.pid,
            root or self.file_systems.get(usage.guest_id),
            usage.memory_total,
        )
