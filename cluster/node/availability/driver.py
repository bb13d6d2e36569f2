"""Steps this node's HA member and performs its effects. Sleeps while HA is not in use."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from collections import Counter
from collections.abc import Callable

from cluster.access.names import ROOT
from cluster.availability.agent import leaving
from cluster.availability.effects import Effect, Ended, Guard, Propose, Renew, Sight, SwitchOff, Work
from cluster.availability.files import Files
from cluster.availability.member import Member
from cluster.availability.resources import guest_of
from cluster.deadline import time_limit, wait_for_event, within
from cluster.errors import Conflict, NotFound, QuireError
from cluster.formats.sections import Section
from cluster.message import Message
from cluster.model import ClusterState
from cluster.node.availability import fence_devices
from cluster.node.availability.actions import Actions
from cluster.node.availability.fence_devices import FenceAgents
from cluster.node.availability.membership import Membership
from cluster.node.availability.own_guests import OwnGuests
from cluster.node.availability.survey import described, is_tied, survey
from cluster.node.availability.watchdog import HostWatchdog, SimulatedWatchdog, Watchdog, clock_s
from cluster.node.events.cluster_log import ClusterLog
from cluster.node.guests.assembly import Guests
from cluster.node.options import Options
from cluster.node.store.local_store import LocalStore

TICK_S, HURRY_S, BREATH_S = 1.0, 0.25, 0.01
RENEW_S, WRITE_S, ADMIT_S = 3.0, 10.0, 20.0

log = logging.getLogger(__name__)


class Driver:
    """`stepped` is called after each step."""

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
        stepped: Callable[[], None],
    ) -> None:
        self._name, self._store, self._state, self._cluster_log = options.name, store, state, cluster_log
        self._guests, self._files, self._membership, self._actions = guests, files, membership, actions
        self._stepped, self._woken = stepped, asyncio.Event()
        self.member, self.own = Member(self._name, files), OwnGuests(files, guests, self.wake)
        self.fence_agents = FenceAgents()
        self.last_errors: dict[str, str] = {}  # of each resource's latest start, stop or migration
        self.watchdog: Watchdog = SimulatedWatchdog(actions.kill)
        if options.machines_by == "libvirt":
            path = options.machines_dir.with_name("watchdog.sock")
            self.watchdog = HostWatchdog(path, options.watchdog, self.own.mark)
        self._admitting, self._turn = Counter[str](), asyncio.Event()

    def wake(self) -> None:
        self._woken.set()

    @property
    def is_idle(self) -> bool:
        return not self._store.is_open or self._store.replica.blank or self.member.is_idle

    async def watch(self) -> None:
        while True:
            while self.is_idle:
                self._woken.clear()
                await self._woken.wait()
            async with asyncio.TaskGroup() as group:
                looks = [group.create_task(each) for each in (*map(self.own.watch, ("vm", "ct")), self.own.probe())]
                await self._steps(group)
                for each in looks:
                    each.cancel()
            self.own.forget()

    async def admit(self, guest_id: int) -> None:
        """Returns when the guest may begin to run here; the caller's task holds it. Raises Conflict."""
        sid = self._files.sid(guest_id)
        if sid is None or self.is_idle:
            return
        self._admitting[sid] += 1
        try:
            async with time_limit(ADMIT_S):
                while not self.member.agent.may_start(sid, self.sight()):
                    await self._next_step()
        except TimeoutError:
            raise Conflict(
                Message(
                    "Cannot start HA guest {sid}: {node} has no HA lease. Check that the cluster has quorum.",
                    sid=sid,
                    node=self._name,
                )
            ) from None
        finally:
            self._admitting -= Counter([sid])

    async def leave(self, within_s: float) -> None:
        """Before the daemon ends; as for a restart, unless the host is shutting down. Needs a majority."""
        agent = self.member.agent
        agent.leaving = agent.leaving or leaving(self._files.settings.shutdown_policy, "stays")
        with contextlib.suppress(TimeoutError):
            async with time_limit(within_s):
                while not self.is_idle and not agent.has_left(self.sight()):
                    await self._next_step()
                    if not self._store.replica.writable and not agent.working:
                        break

    def sight(self) -> Sight:
        files, membership, own, state = self._files, self._membership, self.own, self._state()
        online, arriving = membership.online(), own.arriving()
        here = {sid for sid in files.resources if files.owner(sid) == self._name}
        concerned = {*here, *arriving, *self.member.agent.lease.pledge.guards}
        return Sight(
            clock_s=clock_s(),
            wall_s=int(time.time()),
            timing=membership.timing,
            writable=self._store.replica.writable,
            online=online,
            survey=lambda: survey(files, state.nodes if state else (), online),
            in_ring=membership.in_ring(),
            switchable=self.switchable(),
            running=own.running,
            busy=frozenset(sid for sid in concerned if sid in self._admitting or own.is_busy(sid)),
            arriving=arriving,
            unseen=own.unseen,
            tied=frozenset(sid for sid in here if is_tied(files.tree, self._name, sid)),
            answering=own.answering,
            orders={sid: described(files.tree, self._name, sid).order for sid in here},
            indispensable=membership.is_indispensable(),
            witnessed=membership.witnessed(),
        )

    def devices(self) -> dict[str, Section]:
        return fence_devices.devices(self._files.tree.read(fence_devices.PATH) or b"")

    def switchable(self) -> frozenset[str]:
        return frozenset(self.devices())

    async def _next_step(self) -> None:
        self.wake()
        await self._turn.wait()

    async def _steps(self, group: asyncio.TaskGroup) -> None:
        while not self.is_idle:
            self._woken.clear()
            self._membership.hear(state.nodes if (state := self._state()) else ())
            sight = self.sight()
            for effect in self.member.step(sight):
                group.create_task(self._perform(effect))
            self._tell_step()
            if isinstance(self.watchdog, SimulatedWatchdog):
                await self.watchdog.look()
            is_calm = not self._files.status.fences and sight.writable
            await asyncio.sleep(HURRY_S / 5 if self._admitting or self.member.agent.leaving else BREATH_S)
            await wait_for_event(self._woken, TICK_S if is_calm else HURRY_S)
        self._tell_step()

    def _tell_step(self) -> None:
        self._turn.set()
        self._turn.clear()
        self._stepped()

    async def _perform(self, effect: Effect) -> None:
        try:
            ended = Ended(effect, "", await self._do(effect) or 0.0)
        except QuireError as error:
            ended = Ended(effect, error.message)
            if isinstance(effect, Guard | SwitchOff):
                log.warning("High availability: %s", error.message)
        if isinstance(effect, Work):
            self.last_errors[effect.sid] = ended.error
            with contextlib.suppress(TimeoutError):
                await within(self.own.look(effect.sid[:2]), RENEW_S)
        self.member.hear(ended, self.sight())
        self.wake()

    async def _do(self, effect: Effect) -> float | None:
        match effect:
            case Renew():
                await self._store.driver.barrier(RENEW_S)
            case Guard():
                return await self.watchdog.tell(effect)
            case Propose():
                await self._store.driver.propose(effect.operations, user=ROOT, door="ha", timeout_s=WRITE_S)
                for line in effect.said:
                    self._cluster_log.write(line, tag="ha")
            case Work():
                with self._guests.tasks.expect(guest_of(effect.sid)):
                    await self._actions.do(effect)
            case SwitchOff():
                device = self.devices().get(effect.node)
                if device is None:
                    raise NotFound(f"{effect.node} no longer has a fence device.")
                self._cluster_log.write(f"Powering off {effect.node} with its fence device.", tag="ha")
                await self.fence_agents.switch_off(device)
        return None
