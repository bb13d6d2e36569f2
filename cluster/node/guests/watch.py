"""How this node's machines stand: heard from the hypervisor at once, measured with every beat, told to all nodes."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial

from cluster.errors import QuireError
from cluster.hypervisor.base import Abilities, Happening, Hypervisor, Run, Usage
from cluster.hypervisor.containers.base import ContainerHost
from cluster.model import MachineState
from cluster.node.status.messages import Machines
from cluster.node.status.schedule import BEAT_S, until_beat_s


class GuestWatch:
    """Machines and containers, told as one. Each is measured by itself: a libvirt that hangs hides no container."""

    def __init__(self, hypervisor: Hypervisor, containers: ContainerHost, say: Callable[[Machines], None]) -> None:
        self._say, self._said = say, [Machines(()), Machines(())]
        self._waiting: tuple[tuple[int, str], ...] = ()
        self._addresses: tuple[tuple[int, tuple[str, ...]], ...] = ()
        self._watches = (
            MachineWatch(hypervisor, partial(self._hear, 0)),
            MachineWatch(containers, partial(self._hear, 1)),
        )

    def tell(self) -> None:
        vms = self._said[0]
        self._say(Machines(self.states(), vms.problem, vms.emulated, self._waiting, vms.simulated, self._addresses))

    def set_addresses(self, addresses: Mapping[int, tuple[str, ...]]) -> None:
        """The guests' IP addresses. They are sent with the next measurement."""
        self._addresses = tuple(addresses.items())

    def show_waiting(self, waiting: Mapping[int, str]) -> None:
        """What guests are waiting for after a boot. It is sent once, however many change in this turn of the loop."""
        self._waiting = tuple(sorted(waiting.items()))
        asyncio.get_running_loop().call_soon(self._tell_waiting, self._waiting)

    def _tell_waiting(self, waiting: tuple[tuple[int, str], ...]) -> None:
        if waiting is self._waiting:
            self.tell()

    def running(self) -> frozenset[int]:
        return frozenset(each.guest_id for each in self.states())

    def memory_used(self, guest_id: int) -> int:
        """Of the host's, in bytes; 0 before it is measured."""
        return next((each.memory_host for each in self.states() if each.guest_id == guest_id), 0)

    async def watch(self) -> None:
        """For ever."""
        async with asyncio.TaskGroup() as group:
            for each in self._watches:
                group.create_task(each.watch())

    def states(self) -> tuple[MachineState, ...]:
        return self._said[0].machines + self._said[1].machines

    def _hear(self, which: int, said: Machines) -> None:
        before, self._said[which] = self._said[which], said
        if not which or before.machines or said.machines:
            self.tell()


class MachineWatch:
    def __init__(self, hypervisor: Hypervisor | ContainerHost, say: Callable[[Machines], None]) -> None:
        self._hypervisor, self._say = hypervisor, say
        self._states: dict[int, MachineState] = {}
        self._before: dict[int, tuple[float, int]] = {}  # when and how much processor time
        self._heard_since: set[int] = set()  # the last measuring began
        self.abilities = Abilities(kvm=True)  # nothing to tell until it was looked
        hypervisor.subscribe(self._hear)

    def tell(self) -> None:
        problem = self.abilities.problem
        emulated, simulated = not problem and not self.abilities.kvm, self.abilities.simulated
        self._say(Machines(tuple(self._states.values()), problem, emulated=emulated, simulated=simulated))

    def _hear(self, happening: Happening) -> None:
        """Told before it is measured, which waits for every QEMU."""
        guest_id, run = happening.guest_id, happening.run
        if run is Run.STOPPED:
            self._states.pop(guest_id, None)
            self._before.pop(guest_id, None)
        else:
            known = self._states.get(guest_id) or MachineState(guest_id, run.value, time.time())
            self._states[guest_id] = replace(known, run=run.value)
        self._heard_since.add(guest_id)
        self.tell()

    async def watch(self) -> None:
        """For ever. Machines run on while libvirt is away: what was last known of them stands, beside the reason."""
        while True:
            before, self.abilities = self.abilities, await self._hypervisor.abilities()
            if self.abilities != before:
                self.tell()
            if not self.abilities.problem:
                await self._measure()
            await asyncio.sleep(until_beat_s(BEAT_S, time.time()))

    async def _measure(self) -> None:
        self._heard_since.clear()
        try:
            usages, now_s = await self._hypervisor.usage(), time.time()
        except QuireError:
            return  # the next look at what it can do says why
        newer = {guest_id: state for guest_id, state in self._states.items() if guest_id in self._heard_since}
        states = {each.guest_id: self._state(each, now_s) for each in usages if each.guest_id not in self._heard_since}
        if states or self._states:
            self._states = dict(sorted((states | newer).items()))
            self.tell()

    def _state(self, usage: Usage, now_s: float) -> MachineState:
        known = self._states.get(usage.guest_id)
        since_s = known.since_s if known is not None else now_s
        before_s, before_ns = self._before.get(usage.guest_id, (now_s, usage.cpu_ns))
        self._before[usage.guest_id] = (now_s, usage.cpu_ns)
        passed_s = now_s - before_s
        cores = (usage.cpu_ns - before_ns) / 1e9 / passed_s if passed_s > 0 else 0.0
        return MachineState(
            usage.guest_id, usage.run.value, since_s, round(max(cores, 0.0), 4), usage.memory_guest, usage.memory_host,
            usage.disk_read, usage.disk_written, usage.net_in, usage.net_out, usage.root_used,
        )  # fmt: skip
