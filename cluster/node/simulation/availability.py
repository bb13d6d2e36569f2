"""HA on a simulated peer: the real agent, which starts and stops simulated guests. The real node is the master."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Mapping

from cluster.access.names import ROOT
from cluster.availability.agent import Agent
from cluster.availability.effects import Completed, Effect, GuestAction, Observation, Propose, RenewLease, SetWatchdog
from cluster.availability.files import Files
from cluster.availability.resources import guest_of
from cluster.availability.timing import Timing
from cluster.deadline import wait_for_event
from cluster.errors import QuireError, Unavailable
from cluster.node.availability.driver import DEBOUNCE_S, RENEW_TIMEOUT_S, TICK_S, WRITE_TIMEOUT_S
from cluster.node.availability.watchdog import SimulatedWatchdog, clock_s
from cluster.node.simulation.guests import PeerGuests
from cluster.node.store.driver import Driver


class PeerAgent:
    """For one life of a peer. `names` are the cluster's nodes by ID."""

    def __init__(self, node: str, store: Driver, guests: PeerGuests, names: Mapping[int, str], timing: Timing) -> None:
        self._node, self._store, self._guests, self._names, self._timing = node, store, guests, names, timing
        self._files = Files(lambda: store.replica.machine.tree)
        self._agent, self._watchdog = Agent(node, self._files), SimulatedWatchdog(self._kill)
        self._woken = asyncio.Event()

    async def run(self) -> None:
        """Until cancelled."""
        async with asyncio.TaskGroup() as group:
            while True:
                self._woken.clear()
                if self._files.is_in_use() or not self._agent.lease.is_released:
                    for effect in self._agent.step(self._observe()):
                        group.create_task(self._perform(effect))
                    await self._watchdog.enforce()
                await asyncio.sleep(DEBOUNCE_S)
                await wait_for_event(self._woken, TICK_S)

    def _observe(self) -> Observation:
        replica = self._store.replica
        online = frozenset({self._node, *(self._names[each] for each in replica.members if each in self._names)})
        return Observation(
            clock_s=clock_s(),
            wall_s=int(time.time()),
            timing=self._timing,
            writable=replica.writable,
            online=online,
            inventory=lambda: ({}, {}),  # used only by the master
            in_ring=online,
            running=frozenset(sid for sid in self._files.resources if self._guests.is_running(guest_of(sid))),
        )

    async def _kill(self, sid: str) -> None:
        self._guests.stop(guest_of(sid))

    async def _perform(self, effect: Effect) -> None:
        try:
            completed = Completed(effect, "", await self._execute(effect) or 0.0)
        except QuireError as error:
            completed = Completed(effect, error.message)
        self._agent.on_completed(completed, self._observe())
        self._woken.set()

    async def _execute(self, effect: Effect) -> float | None:
        match effect:
            case RenewLease():
                await self._store.barrier(RENEW_TIMEOUT_S)
            case SetWatchdog():
                return await self._watchdog.configure(effect)
            case Propose():
                await self._store.propose(effect.operations, user=ROOT, door="ha", timeout_s=WRITE_TIMEOUT_S)
            case GuestAction(kind="start"):
                self._guests.start(guest_of(effect.sid), time.time())
            case GuestAction(kind="stop"):
                self._guests.stop(guest_of(effect.sid))
            case _:
                raise Unavailable("A simulated node cannot migrate guests.")
        return None
