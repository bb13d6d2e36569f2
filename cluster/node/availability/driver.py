"""Steps this node's HA state machine and performs its effects. Sleeps while HA is not in use."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from collections import Counter
from collections.abc import Callable, Iterator

from cluster.access.names import ROOT
from cluster.availability import fence_options
from cluster.availability.agent import shutdown_mode
from cluster.availability.effects import (
    Completed,
    Effect,
    GuestAction,
    Observation,
    PowerOff,
    Propose,
    RenewLease,
    SetWatchdog,
)
from cluster.availability.files import Files
from cluster.availability.manager import Manager
from cluster.availability.resources import guest_of
from cluster.deadline import time_limit, wait_for_event, within
from cluster.errors import Conflict, NotFound, QuireError
from cluster.formats.sections import Section
from cluster.message import Message
from cluster.model import ClusterState
from cluster.node.availability import fence_devices
from cluster.node.availability.actions import Actions
from cluster.node.availability.fence_devices import FenceAgents
from cluster.node.availability.inventory import guest_facts, inventory, is_pinned
from cluster.node.availability.local_guests import LocalGuests
from cluster.node.availability.membership import Membership
from cluster.node.availability.watchdog import HostWatchdog, SimulatedWatchdog, Watchdog, clock_s
from cluster.node.events.cluster_log import ClusterLog
from cluster.node.guests.assembly import Guests
from cluster.node.options import Options
from cluster.node.store.local_store import LocalStore

TICK_S, FAST_TICK_S, DEBOUNCE_S = 1.0, 0.25, 0.01
RENEW_TIMEOUT_S, WRITE_TIMEOUT_S, ADMIT_TIMEOUT_S = 3.0, 10.0, 20.0

log = logging.getLogger(__name__)


class Driver:
    def __init__(
        self,
        options: Options,
        store: LocalStore,
        state: Callable[[], ClusterState | None],
        cluster_log: ClusterLog,
        guests: Guests,
        files: Files,
        membership: Membership,
        actions: Actions,
        on_step: Callable[[], None],
    ) -> None:
        self._name, self._store, self._state, self._cluster_log = options.name, store, state, cluster_log
        self._guests, self._files, self._membership, self._actions = guests, files, membership, actions
        self._on_step, self._woken = on_step, asyncio.Event()
        self.manager, self.local = Manager(self._name, files), LocalGuests(files, guests, self.wake)
        self.fence_agents = FenceAgents()
        self.last_errors: dict[str, str] = {}  # of each resource's latest start, stop or migration
        if options.machines_by == "libvirt":
            path = options.machines_dir.with_name("watchdog.sock")
            self.watchdog: Watchdog = HostWatchdog(path, options.watchdog, self.local.mark)
        else:
            self.watchdog = SimulatedWatchdog(actions.kill)
        self._admitting, self._stepped = Counter[str](), asyncio.Event()
        self._resetting: dict[frozenset[str], asyncio.Event] = {}

    def wake(self) -> None:
        self._woken.set()

    @property
    def is_idle(self) -> bool:
        return not self._store.is_open or self._store.replica.blank or self.manager.is_idle

    async def watch(self) -> None:
        while True:
            while self.is_idle:
                self._woken.clear()
                await self._woken.wait()
            async with asyncio.TaskGroup() as group:
                watchers = [group.create_task(self.local.watch(kind)) for kind in ("vm", "ct")]
                watchers.append(group.create_task(self.local.probe()))
                await self._run(group)
                for each in watchers:
                    each.cancel()
            self.local.reset()

    async def admit(self, guest_id: int) -> None:
        """Wait until the guest may start on this node. The caller's task has locked it. Raises Conflict."""
        sid = self._files.sid(guest_id)
        if sid is None or self.is_idle:
            return
        self._admitting[sid] += 1
        try:
            async with time_limit(ADMIT_TIMEOUT_S):
                while not self.manager.agent.may_start(sid, self.observe()):
                    await self._next_step()
        except TimeoutError:
            text = Message(
                "Cannot start HA guest {sid}: {node} has no HA lease. Check that the cluster has quorum.",
                sid=sid,
                node=self._name,
            )
            raise Conflict(text) from None
        finally:
            self._admitting -= Counter([sid])

    async def leave(self, timeout_s: float) -> None:
        """Release the lease before the daemon exits, which needs quorum. Assumes a restart unless a mode is set."""
        agent = self.manager.agent
        agent.shutdown = agent.shutdown or shutdown_mode(self._files.settings.shutdown_policy, "stays")
        with contextlib.suppress(TimeoutError):
            async with time_limit(timeout_s):
                while not self.is_idle and not agent.may_exit(self.observe()):
                    await self._next_step()
                    if not self._store.replica.writable and not agent.in_progress:
                        break

    @contextlib.contextmanager
    def resetting(self, sid: str) -> Iterator[asyncio.Event]:
        """Stops feeding the watchdog while it guards only this guest. The event is set once that has begun."""
        guests = frozenset([sid])
        self._resetting[guests] = asyncio.Event()
        self._resend_watchdog_settings()
        try:
            yield self._resetting[guests]
        finally:
            del self._resetting[guests]
            self._resend_watchdog_settings()

    def _resend_watchdog_settings(self) -> None:
        self.manager.agent.lease.confirmed = None
        self.wake()

    def observe(self) -> Observation:
        files, membership, local, state = self._files, self._membership, self.local, self._state()
        online, incoming = membership.online(), local.incoming()
        owned = {sid for sid in files.resources if files.owner(sid) == self._name}
        relevant = {*owned, *incoming, *self.manager.agent.lease.published.guards}
        return Observation(
            clock_s=clock_s(),
            wall_s=int(time.time()),
            timing=membership.timing,
            writable=self._store.replica.writable,
            online=online,
            inventory=lambda: inventory(files, state.nodes if state else (), online),
            in_ring=membership.in_ring(),
            fenceable=self.fenceable(),
            running=local.running,
            busy=frozenset(sid for sid in relevant if sid in self._admitting or local.is_busy(sid)),
            incoming=incoming,
            unknown_kinds=local.unknown_kinds,
            pinned=frozenset(sid for sid in owned if is_pinned(files.tree, self._name, sid)),
            ready=local.ready,
            start_order={sid: guest_facts(files.tree, self._name, sid).order for sid in owned},
            quorum_critical=membership.is_quorum_critical(),
            qdevice_quorate=membership.qdevice_quorate(),
        )

    def devices(self) -> dict[str, Section]:
        return fence_devices.devices(self._files.read(fence_options.PATH))

    def fenceable(self) -> frozenset[str]:
        return frozenset(self.devices())

    async def _next_step(self) -> None:
        self.wake()
        await self._stepped.wait()

    async def _run(self, group: asyncio.TaskGroup) -> None:
        while not self.is_idle:
            self._woken.clear()
            self._membership.track_heartbeats(state.nodes if (state := self._state()) else ())
            observed = self.observe()
            for effect in self.manager.step(observed):
                group.create_task(self._perform(effect))
            self._notify_step()
            if isinstance(self.watchdog, SimulatedWatchdog):
                await self.watchdog.enforce()
            is_healthy = not self._files.status.fences and observed.writable
            await asyncio.sleep(FAST_TICK_S / 5 if self._admitting or self.manager.agent.shutdown else DEBOUNCE_S)
            await wait_for_event(self._woken, TICK_S if is_healthy else FAST_TICK_S)
        self._notify_step()

    def _notify_step(self) -> None:
        self._stepped.set()
        self._stepped.clear()
        self._on_step()

    async def _perform(self, effect: Effect) -> None:
        try:
            completed = Completed(effect, "", await self._execute(effect) or 0.0)
        except QuireError as error:
            completed = Completed(effect, error.message)
            if isinstance(effect, SetWatchdog | PowerOff):
                log.warning("High availability: %s", error.message)
        if isinstance(effect, GuestAction):
            self.last_errors[effect.sid] = completed.error
            with contextlib.suppress(TimeoutError):
                await within(self.local.refresh(effect.sid[:2]), RENEW_TIMEOUT_S)
        self.manager.on_completed(completed, self.observe())
        self.wake()

    async def _execute(self, effect: Effect) -> float | None:
        match effect:
            case RenewLease():
                await self._store.driver.barrier(RENEW_TIMEOUT_S)
            case SetWatchdog() if begun := self._resetting.get(effect.guests):
                timeout_s = await self.watchdog.configure(SetWatchdog(until_s=clock_s(), reset=True))
                begun.set()
                return timeout_s
            case SetWatchdog():
                return await self.watchdog.configure(effect)
            case Propose():
                await self._store.driver.propose(effect.operations, user=ROOT, door="ha", timeout_s=WRITE_TIMEOUT_S)
                for line in effect.log_lines:
                    self._cluster_log.write(line, tag="ha")
            case GuestAction():
                with self._guests.tasks.expect(guest_of(effect.sid)):
                    await self._actions.perform(effect)
            case PowerOff():
                device = self.devices().get(effect.node)
                if device is None:
                    raise NotFound(f"{effect.node} no longer has a fence device.")
                self._cluster_log.write(f"Powering off {effect.node} with its fence device.", tag="ha")
                await self.fence_agents.power_off(device)
        return None
