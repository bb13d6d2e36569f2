"""The target's side of a migration: receive the volumes, and keep the VM paused until its config arrives."""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Callable
from functools import partial
from typing import TypeVar

from cluster.deadline import time_limit
from cluster.errors import Conflict, NotFound, QuireError, TaskFailed
from cluster.guests import cloud_init, unfinished
from cluster.guests.config import GuestConfig
from cluster.guests.config_volumes import rename_volumes
from cluster.guests.keys import Kind
from cluster.hypervisor.base import Hypervisor, Run
from cluster.hypervisor.block_exports import activate_disks
from cluster.node.containers.power import ContainerPower
from cluster.node.guests.config.files import Found, GuestFiles
from cluster.node.guests.runtime.launcher import opened_volumes
from cluster.node.guests.runtime.power import PowerControl
from cluster.node.guests.runtime.tagged_nics import move_to_vlans
from cluster.node.guests.tasks import Account, Task
from cluster.node.guests.volumes.disks import Disks
from cluster.node.migration import pool_copies
from cluster.node.migration.discs import BringDisc
from cluster.node.migration.leftovers import Leftovers
from cluster.node.migration.live_arrival import LiveArrival
from cluster.node.migration.messages import (
    Connect,
    Expect,
    Fetch,
    FetchState,
    FinishVolume,
    Holds,
    OfMigration,
    Prepare,
    RunRelay,
)
from cluster.node.migration.restart import run_again
from cluster.node.migration.transfers import Transfers
from cluster.shielding import shielded
from cluster.storage import streams

BEHIND_S = 10.0  # how far this node's store may lag behind the source's

T = TypeVar("T")
log = logging.getLogger(__name__)


class Arrival:
    """`bring_disc` copies an ISO image from another node."""

    def __init__(
        self,
        files: GuestFiles,
        hypervisor: Hypervisor,
        disks: Disks,
        power: PowerControl,
        leftovers: Leftovers,
        transfers: Transfers,
        bring_disc: BringDisc,
        containers: ContainerPower,
    ) -> None:
        self._files, self._hypervisor, self._disks, self._power = files, hypervisor, disks, power
        self._leftovers, self._transfers, self._bring_disc = leftovers, transfers, bring_disc
        self._containers, self._committed = containers, asyncio.Event()
        self.live = LiveArrival(hypervisor.migrator, transfers)

    def committed(self) -> None:
        self._committed.set()
        self._committed.clear()

    async def expect(self, request: Expect) -> list[str]:
        # A stopped container with nothing to copy can arrive before this request does.
        await self._catch_up(
            lambda: self._leftovers.coming(request.guest_id, request.task) or self._files.is_here(request.guest_id)
        )
        while self._leftovers.coming(request.guest_id, request.task):
            await self._committed.wait()
        account = Account(request.task)
        if self._files.find(request.guest_id).node == self._files.node:
            await self.take_up(account, request.guest_id)
        else:
            await self._leftovers.clear(request.guest_id)
        return account.warnings()

    async def prepare(self, request: Prepare) -> dict[str, str]:
        guest_id = request.guest_id
        async with self._leftovers.turn(guest_id):
            config = (await self._coming(request)).config
            for volume in request.discs:
                await self._bring_disc(Account(request.task, request.user), volume, None)
            for volume, size in request.empty.items():
                await self._disks.empty(guest_id, volume, size)
            if not unfinished.get(config, unfinished.RUN):
                return {}
            account = Account(request.task, request.user)
            await self._power.hooks.before_start(account, guest_id)
            await self._power.guard(guest_id)
            await self._power.vlans.prepare(config, log.warning)
            self._power.make_folder(guest_id)
            async with self._power.devices.assigning(account, guest_id, config, memory_only=True):
                await self._hypervisor.migrator.expect(guest_id)
            rename_volumes(config, unfinished.copies(config))
            return {volume: (await self._disks.for_vm(volume)).path for volume in opened_volumes(config)}

    async def fetch(self, request: Fetch) -> None:
        async with self._leftovers.turn(request.guest_id):
            source = (await self._coming(request)).node
            if cloud_init.is_disc(request.volume):
                await self._disks.free(request.guest_id, [request.volume], lambda line: None)
            if not request.again:
                await self._disks.empty(request.guest_id, request.volume, 0)
            path = (await self._disks.source(request.volume)).path
            await self._transfers.receive(
                source, request.ticket, request.pickup, lambda stream: streams.write(path, stream, over=request.again)
            )
            if "/base-" in request.volume:
                await self._disks.act(request.volume, "become_base")

    async def fetch_state(self, request: FetchState) -> None:
        async with self._leftovers.turn(request.guest_id):
            source = (await self._coming(request)).node
            receive = partial(self._transfers.receive, source, request.ticket, request.pickup)
            await pool_copies.receive_state(self._disks, request, receive)

    async def finish_volume(self, request: FinishVolume) -> list[str]:
        async with self._leftovers.turn(request.guest_id):
            await self._coming(request)
            return await pool_copies.finish_volume(self._disks, request)

    async def connect(self, request: Connect) -> None:
        await self.live.connect((await self._coming(request)).node, request)

    async def run_relay(self, request: RunRelay) -> str:
        return await self.live.run_relay((await self._coming(request)).node, request)

    async def holds(self, request: Holds) -> bool:
        await self._coming(request)
        return (await self._hypervisor.running()).get(request.guest_id) is Run.PAUSED

    async def take_up(self, task: Task, guest_id: int) -> None:
        """Resume and unlock a guest whose config has arrived. Idempotent."""
        async with self._leftovers.turn(guest_id):
            config = self._files.here(guest_id).config
            if not has_arrived(config):
                return
            run = unfinished.get(config, unfinished.RUN)
            if config.kind is Kind.CONTAINER:
                await run_again(self._containers, task, guest_id, run)
                await self._files.change(guest_id, unfinished.end, task.user)
                return
            with contextlib.suppress(NotFound):  # it has exited, and is started below
                await move_to_vlans(self._hypervisor, guest_id, config)
            is_there = await restore_run_state(self._hypervisor, guest_id, run)
            await self._files.change(guest_id, unfinished.end, task.user)
        if is_there:
            self._power.hooks.after_migration(guest_id)
        elif run == Run.RUNNING.value:
            await cold_start(self._power, task, guest_id)

    async def _coming(self, request: OfMigration) -> Found:
        return await self._catch_up(lambda: self._leftovers.coming(request.guest_id, request.task))

    async def _catch_up(self, find: Callable[[], T | None]) -> T:
        try:
            async with time_limit(BEHIND_S):
                while not (found := find()):
                    await self._committed.wait()
        except TimeoutError:
            raise Conflict(f"{self._files.node} has no record of this migration. Has it lost quorum?") from None
        return found


def has_arrived(config: GuestConfig) -> bool:
    return config.main.get("lock") == "migrate" and bool(unfinished.get(config, unfinished.SOURCE))


async def restore_run_state(hypervisor: Hypervisor, guest_id: int, run: str) -> bool:
    """Restore the VM's run state from before the migration. Returns whether the VM exists here."""
    if run == Run.RUNNING.value:
        # Without listing the node's VMs first, which would add to the downtime.
        with contextlib.suppress(NotFound, TaskFailed):
            await hypervisor.migrator.reclaim(guest_id)
            await hypervisor.resume(guest_id)
            return True
    now = (await hypervisor.running()).get(guest_id)
    if now is not None:
        await hypervisor.migrator.reclaim(guest_id)
    if now is Run.PAUSED and run == Run.RUNNING.value:
        await hypervisor.resume(guest_id)  # the other node's libvirt may have given the disks to root meanwhile
    elif now is Run.PAUSED and hypervisor.opens_disks:
        try:
            await shielded(activate_disks(hypervisor.monitor, guest_id))
        except (NotFound, TaskFailed) as error:
            log.warning("The disks of VM %d stay inactive until it is resumed: %s", guest_id, error.message)
    return now is not None


async def cold_start(power: PowerControl, task: Task, guest_id: int) -> None:
    task.warn(f"VM {guest_id} exited before it could be resumed. Starting it from its disks.")
    try:
        await power.power_on(task, guest_id)
    except QuireError as error:
        task.warn(error.message)
