"""Carries out the agent's decisions for a guest, with the same tasks that a user's request starts."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable

from cluster.access.names import ROOT
from cluster.availability.agent import STORAGE_OUTAGE
from cluster.availability.effects import GuestAction
from cluster.availability.reservations import Purpose
from cluster.availability.resources import guest_of, kind_of
from cluster.deadline import time_limit
from cluster.errors import QuireError, TaskFailed
from cluster.guests.changes import next_start
from cluster.guests.config import GuestConfig
from cluster.guests.keys import Kind, is_drive
from cluster.guests.properties import parse_properties
from cluster.guests.volume_ids import is_iso
from cluster.hypervisor.base import Run
from cluster.message import Message, joined
from cluster.node.availability.disk_fence import DiskFence
from cluster.node.containers.power import ContainerPower
from cluster.node.guests.assembly import Guests
from cluster.node.guests.runtime.power import PowerControl, down_s
from cluster.node.guests.tasks import Task
from cluster.node.migration.planning import Wish
from cluster.node.tasks.details import because
from cluster.node.tasks.task_runner import TaskRunner

TASK_TIMEOUT_S, HYPERVISOR_TIMEOUT_S, POLL_S = 3600.0, 60.0, 1.0
TakeOver = Callable[[int, Callable[[str], None]], Awaitable[None]]


class Actions:
    """`take_over` activates this node's replica of a guest's disks."""

    def __init__(self, guests: Guests, tasks: TaskRunner, take_over: TakeOver, disk_fence: DiskFence) -> None:
        self._guests, self._runner, self._take_over, self._disk_fence = guests, tasks, take_over, disk_fence

    async def perform(self, action: GuestAction) -> None:
        """Raises QuireError."""
        guest_id, is_vm = guest_of(action.sid), kind_of(action.sid) is Kind.MACHINE
        if action.kind == "start":
            await self._as_task("start", action, self._start)
        elif action.kind == "stop" or (action.kind == "relocate" and is_vm and await self._is_up(action.sid)):
            await self._as_task("stop" if action.timeout_s == 0 else "shutdown", action, self._stop)
        if action.target:
            wish = Wish(guest_id, action.target, purpose=Purpose.REQUIRED, reason=_reason(action))
            await self._guests.migration.maintenance.move(wish, ROOT)

    async def kill(self, sid: str) -> None:
        if await self._is_up(sid):
            await self._power(sid).power_off(guest_of(sid))

    async def _as_task(
        self, verb: str, action: GuestAction, run: Callable[[Task, GuestAction], Awaitable[None]]
    ) -> None:
        async def logged(task: Task) -> None:
            task.log(_reason(action))
            async with self._with_storage(task, guest_of(action.sid)) if verb == "start" else contextlib.nullcontext():
                if action.recovered:
                    await self._prepare_recovered(task, action.sid)
                await run(task, action)

        type_ = ("qm" if kind_of(action.sid) is Kind.MACHINE else "vz") + verb
        with because(_reason(action)):
            upid = self._guests.tasks.start(type_, str(guest_of(action.sid)), ROOT, logged)
        result = await self._runner.wait(upid, TASK_TIMEOUT_S)
        if result.status != "OK" and not result.status.startswith("WARNINGS"):
            raise TaskFailed(result.status or "The task timed out.")

    @contextlib.asynccontextmanager
    async def _with_storage(self, task: Task, guest_id: int) -> AsyncIterator[None]:
        """The agent does not count STORAGE_OUTAGE as a failed start."""
        boot = self._guests.boot
        if not await boot.wait_for_storage(task, guest_id):
            raise TaskFailed(STORAGE_OUTAGE)
        try:
            yield
        except QuireError as error:
            if not boot.outage(self._guests.files.find(guest_id).config):
                raise
            task.log(error.message)
            raise TaskFailed(STORAGE_OUTAGE) from error

    async def _start(self, task: Task, action: GuestAction) -> None:
        may_start = await self._guests.boot.wait_for_requirements(task, guest_of(action.sid))
        if may_start and not await self._is_up(action.sid):
            await self._power(action.sid).power_on(task, guest_of(action.sid))

    async def _stop(self, task: Task, action: GuestAction) -> None:
        guest_id = guest_of(action.sid)
        if action.kind == "relocate":
            await self._guests.migration.planning.check_offline(self._guests.files.here(guest_id), action.target)
        if action.timeout_s == 0:
            await self.kill(action.sid)
        elif await self._is_up(action.sid):
            wait_s = action.timeout_s or down_s(self._guests.files.find(guest_id).config)
            await self._power(action.sid).soft_off(task, guest_id, wait_s, force=True)

    async def _is_up(self, sid: str) -> bool:
        """After a boot, libvirtd may start later than the daemon."""
        with contextlib.suppress(TimeoutError):
            async with time_limit(HYPERVISOR_TIMEOUT_S if self._guests.hypervisor.opens_disks else 0):
                while kind_of(sid) is Kind.MACHINE and (await self._guests.hypervisor.abilities()).problem:  # noqa: ASYNC110
                    await asyncio.sleep(POLL_S)
        return await self._power(sid).is_up(guest_of(sid))

    async def _prepare_recovered(self, task: Task, sid: str) -> None:
        """Prepares a guest that was recovered from a failed node."""
        guests, guest_id = self._guests, guest_of(sid)
        if kind_of(sid) is Kind.MACHINE and await self._is_up(sid):
            if (await guests.hypervisor.running()).get(guest_id) is not Run.PAUSED:
                return
            await guests.power.power_off(guest_id)  # an interrupted incoming migration
        if not await self._is_up(sid):
            await self._disk_fence.fence(task, guest_id)
        await self._take_over(guest_id, task.log)
        config = guests.files.here(guest_id).config
        if "lock" not in config.main and (state := config.main.get("vmstate")):  # the master has removed the lock
            await guests.files.change(guest_id, lambda latest: latest.main.pop("vmstate", None), task.user)
            task.warn(f"The VM was hibernated, and will boot normally. Its saved RAM {state} is no longer used.")
        for key, value in next_start(config).main.items():
            if is_drive(key) and is_iso(volume := parse_properties(value, "file").get("file", "")):
                await self._eject_if_missing(task, guest_id, key, volume)

    async def _eject_if_missing(self, task: Task, guest_id: int, key: str, volume: str) -> None:
        def eject(config: GuestConfig) -> None:
            (config.pending if key in config.pending else config.main)[key] = "none,media=cdrom"

        try:
            await self._guests.disks.source(volume)
        except QuireError:
            await self._guests.files.change(guest_id, eject, task.user)
            task.warn(f"The ISO image {volume} is not on this node and was ejected from {key}.")

    def _power(self, sid: str) -> PowerControl | ContainerPower:
        return self._guests.power if kind_of(sid) is Kind.MACHINE else self._guests.containers.power


def _reason(action: GuestAction) -> str:
    return joined([Message("Requested by HA."), action.reason])
