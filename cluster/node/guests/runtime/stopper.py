"""Stops or shuts down a VM, and waits until it is gone."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Iterator

from cluster.deadline import time_limit
from cluster.errors import Conflict, TaskFailed
from cluster.guests import snapshots
from cluster.hypervisor.base import Hypervisor, Run, RunEvent
from cluster.message import Message
from cluster.node.devices.assignment import HostDevices
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.operations import Operations
from cluster.node.guests.runtime.activity import PowerActivity
from cluster.node.guests.runtime.hooks import Hooks
from cluster.node.guests.runtime.pending_changes import PendingChanges
from cluster.node.guests.tasks import Task

ASLEEP = (Run.PAUSED, Run.SUSPENDED)  # the guest OS cannot react to a shutdown request


class Stopper:
    def __init__(
        self,
        files: GuestFiles,
        operations: Operations,
        hypervisor: Hypervisor,
        activity: PowerActivity,
        pending: PendingChanges,
        devices: HostDevices,
        hooks: Hooks,
        gone_s: float,
    ) -> None:
        self._files, self._operations, self._hypervisor = files, operations, hypervisor
        self._activity, self._pending, self._devices, self._hooks = activity, pending, devices, hooks
        self._gone_s = gone_s
        self._ended: dict[int, list[asyncio.Future[None]]] = {}
        hypervisor.subscribe(self._on_event)

    async def power_off(self, guest_id: int) -> None:
        """Stop a VM immediately and wait until it is gone. A stopped VM is no error."""
        with self._waiting(guest_id) as ended:
            await self._hypervisor.stop(guest_id)
            if guest_id in await self._hypervisor.running():
                await self._until_gone(guest_id, ended, self._gone_s)

    async def hard_off(self, task: Task, guest_id: int) -> None:
        """Like `power_off`, with the hook script, the host's devices and the pending changes."""
        was_running = await self._run_to_end(guest_id) is not None
        async with self._hooks.stopping(task, guest_id):
            await self.power_off(guest_id)
            await self._devices.release_stopped(guest_id)
            if was_running:
                await self._pending.apply_if_stopped(task, guest_id)

    async def _run_to_end(self, guest_id: int) -> Run | None:
        """None for a stopped VM. Raises a QuireError if it is about to run, so that no stop reports a false success."""
        is_launching, is_new = self._activity.is_launching(guest_id), self._operations.brief_lock(guest_id) == "create"
        run = (await self._hypervisor.running()).get(guest_id)
        if run is None and is_new:
            snapshots.check_unlocked(self._files.here(guest_id).config)
        if run is None and (is_launching or self._activity.is_launching(guest_id)):
            raise Conflict(Message("VM {guest_id} is still starting. Try again.", guest_id=guest_id))
        return run

    async def soft_off(self, task: Task, guest_id: int, wait_s: float, force: bool) -> None:
        """A stopped VM is no error."""
        if (run := await self._run_to_end(guest_id)) is None:
            task.log(f"VM {guest_id} is not running.")
            return
        async with self._hooks.stopping(task, guest_id):
            if force and run in ASLEEP:
                task.log("The VM is paused. Stopping it.")
                await self.power_off(guest_id)
            else:
                await self._shut_down(task, guest_id, wait_s, force)
            await self._devices.release_stopped(guest_id)
            await self._pending.apply_if_stopped(task, guest_id)

    async def _shut_down(self, task: Task, guest_id: int, wait_s: float, force: bool) -> None:
        with self._waiting(guest_id) as ended:
            try:
                await self._until_gone(guest_id, ended, wait_s, ask=True)
            except TaskFailed:
                if not force:
                    raise
                task.log(f"The VM did not shut down within {wait_s:g} s. Stopping it.")
                await self.power_off(guest_id)

    async def _until_gone(self, guest_id: int, ended: asyncio.Future[None], wait_s: float, ask: bool = False) -> None:
        try:
            async with time_limit(wait_s):
                if ask:
                    await self._hypervisor.shut_down(guest_id)
                await asyncio.shield(ended)
        except TimeoutError:
            if guest_id in await self._hypervisor.running():
                raise TaskFailed("VM quit/powerdown failed - got timeout") from None

    def _on_event(self, happening: RunEvent) -> None:
        if happening.run is Run.STOPPED:
            for future in self._ended.pop(happening.guest_id, []):
                if not future.done():
                    future.set_result(None)

    @contextlib.contextmanager
    def _waiting(self, guest_id: int) -> Iterator[asyncio.Future[None]]:
        future = asyncio.get_running_loop().create_future()
        self._ended.setdefault(guest_id, []).append(future)
        try:
            yield future
        finally:
            future.cancel()
            with contextlib.suppress(KeyError, ValueError):
                self._ended[guest_id].remove(future)
