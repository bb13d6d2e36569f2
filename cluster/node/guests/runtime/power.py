"""The tasks for power actions on this node's VMs.

No state is kept here: the hypervisor knows which VMs run. `recovery.py` handles a lock that no task holds.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from pathlib import Path

from cluster.errors import Conflict, NotFound, TaskFailed
from cluster.formats.bounds import is_whole
from cluster.guests import changes, snapshots, unfinished
from cluster.guests.config import GuestConfig
from cluster.guests.properties import parse_properties
from cluster.guests.start_options import AS_CONFIGURED, StartOptions
from cluster.hypervisor.base import Hypervisor, Run
from cluster.message import Message
from cluster.node.devices.assignment import HostDevices
from cluster.node.guest_networks.vlans import VlanBridges
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.operations import Operations
from cluster.node.guests.runtime.activity import PowerActivity
from cluster.node.guests.runtime.capacity import Room
from cluster.node.guests.runtime.cloud_init import CloudInitDrives, NodeDns
from cluster.node.guests.runtime.hibernation import SUSPENDED, Hibernation
from cluster.node.guests.runtime.hooks import Hooks
from cluster.node.guests.runtime.launcher import Launcher
from cluster.node.guests.runtime.pending_changes import PendingChanges
from cluster.node.guests.runtime.start_rule import StartRule
from cluster.node.guests.runtime.stopper import ASLEEP, Stopper
from cluster.node.guests.tasks import Task
from cluster.node.guests.volumes.disks import Disks
from cluster.node.guests.volumes.firmware import FirmwareState
from cluster.node.host.settings import upstream_dns

SHUTDOWN_S = 60
GONE_S = 15.0  # from a hard stop until the guest is gone

Guard = Callable[[int], Awaitable[None]]  # returns when a guest's firewall is in force


class PowerControl:
    """Other tasks start and stop a VM with `power_on`, `soft_off` and `power_off`."""

    def __init__(
        self,
        files: GuestFiles,
        operations: Operations,
        hypervisor: Hypervisor,
        disks: Disks,
        folder: Path,
        rule: StartRule,
        room: Room,
        guard: Guard,
        vlans: VlanBridges,
        node_dns: NodeDns = upstream_dns,
    ) -> None:
        self._files, self._operations, self._hypervisor, self._rule = files, operations, hypervisor, rule
        self.guard, self.vlans = guard, vlans
        self._activity = activity = PowerActivity(operations, hypervisor)
        self.cloud_init = CloudInitDrives(files, disks, node_dns)
        self.hibernation = Hibernation(files, operations, hypervisor, disks)
        self.devices = HostDevices(files, hypervisor, folder)
        self.hooks = Hooks(files, disks, folder.with_suffix(".vm-hooks"), hypervisor.running)
        self.firmware = FirmwareState(files, hypervisor, disks, activity.is_starting)
        self.pending = PendingChanges(files, operations, disks, activity, self.firmware, rule.quorum.is_present)
        self.launcher = Launcher(
            files,
            operations,
            hypervisor,
            disks,
            folder,
            rule,
            room,
            guard,
            vlans,
            activity,
            self.pending,
            self.cloud_init,
            self.hibernation,
            self.devices,
            self.hooks,
            self.firmware,
        )
        self._stopper = Stopper(files, operations, hypervisor, activity, self.pending, self.devices, self.hooks, GONE_S)
        self.is_up, self.power_on, self.make_folder = activity.is_up, self.launcher.power_on, self.launcher.make_folder
        self.soft_off, self.power_off = self._stopper.soft_off, self._stopper.power_off

    async def check_running(self, guest_id: int) -> None:
        """Raises Conflict, so that a client that does not wait for the task sees the error."""
        self._files.here(guest_id)
        if not await self.is_up(guest_id):
            raise Conflict(Message("VM {guest_id} not running", guest_id=guest_id))

    async def check_awake(self, guest_id: int) -> None:
        self._files.here(guest_id)
        if not self._activity.is_starting(guest_id) and (await self._hypervisor.running()).get(guest_id) in ASLEEP:
            raise Conflict(Message("VM is paused - cannot shutdown"))

    def start(self, guest_id: int, user: str, despite: str = "", options: StartOptions = AS_CONFIGURED) -> str:
        config = self._files.here(guest_id).config
        if options.machine or options.cpu:
            options.applied(changes.next_start(config))  # reports an invalid option before the task starts
        return self._begin(
            "qmstart",
            guest_id,
            user,
            lambda task: self.power_on(task, guest_id, despite=despite, options=options),
            despite,
        )

    def stop(self, guest_id: int, user: str, skip_lock: bool = False) -> str:
        self._files.here(guest_id)

        async def work(task: Task) -> None:
            await self._stopper.hard_off(task, guest_id)
            if self.hibernation.holds(guest_id):
                await self.hibernation.discard(task, guest_id)

        return self._begin("qmstop", guest_id, user, work, "migrate" if skip_lock else "")

    def stop_stray(self, guest_id: int, user: str) -> str:
        return self._operations.tasks.start("qmstop", str(guest_id), user, lambda _task: self.power_off(guest_id))

    def shut_down(
        self, guest_id: int, user: str, timeout_s: float | None = None, force: bool = False, skip_lock: bool = False
    ) -> str:
        found = self._files.here(guest_id)
        wait_s = timeout_s or down_s(found.config)
        return self._begin(
            "qmshutdown",
            guest_id,
            user,
            lambda task: self.soft_off(task, guest_id, wait_s, force),
            "migrate" if skip_lock else "",
        )

    def reboot(self, guest_id: int, user: str, timeout_s: int | None = None) -> str:
        found = self._files.here(guest_id)
        wait_s = timeout_s or down_s(found.config)

        async def work(task: Task) -> None:
            async with self._operations.mutex(guest_id):
                snapshots.check_unlocked(self._files.here(guest_id).config)  # otherwise it could not start again
            await self._rule.check(guest_id)
            await self.check_running(guest_id)
            await self.soft_off(task, guest_id, wait_s, force=False)
            await self.power_on(task, guest_id)

        return self._begin("qmreboot", guest_id, user, work)

    def reset(self, guest_id: int, user: str, despite: str = "") -> str:
        return self._simple("qmreset", guest_id, user, self._reset, despite)

    async def _reset(self, guest_id: int) -> None:
        await self._rule.check_resume(guest_id)
        await self._hypervisor.reset(guest_id)

    def pause(self, guest_id: int, user: str, despite: str = "") -> str:
        return self._simple("qmpause", guest_id, user, self._hypervisor.pause, despite)

    def hibernate(self, guest_id: int, user: str, storage: str = "", despite: str = "") -> str:
        return self.hibernation.start(guest_id, user, storage, despite)

    def resume(self, guest_id: int, user: str, despite: str = "") -> str:
        if self.hibernation.holds(guest_id):
            return self._begin("qmresume", guest_id, user, lambda task: self.power_on(task, guest_id))
        return self._simple("qmresume", guest_id, user, self._resume, despite)

    async def _resume(self, guest_id: int) -> None:
        await self._rule.check_resume(guest_id)
        if (await self._hypervisor.running()).get(guest_id) is not Run.RUNNING:
            await self._hypervisor.resume(guest_id)

    def _begin(
        self, type_: str, guest_id: int, user: str, work: Callable[[Task], Awaitable[None]], despite: str = ""
    ) -> str:
        if self._files.settings(guest_id).get("lock") == "migrate":
            snapshots.check_unlocked(self._files.find(guest_id).config, despite)

        async def in_order(task: Task) -> None:
            async with self._activity.turn(type_, guest_id):
                await work(task)

        return self._operations.tasks.start(type_, str(guest_id), user, in_order)

    def _simple(self, type_: str, guest_id: int, user: str, act: Callable[[int], Awaitable[None]], despite: str) -> str:
        self._files.here(guest_id)

        async def work(_task: Task) -> None:
            try:
                await act(guest_id)
            except NotFound:
                raise TaskFailed(Message("VM {guest_id} not running", guest_id=guest_id)) from None

        return self._begin(type_, guest_id, user, work, despite)


def down_s(config: GuestConfig) -> int:
    down = parse_properties(config.main.get("startup", "")).get("down", "")
    return int(down) if is_whole(down) else SHUTDOWN_S


def release(config: GuestConfig) -> str:
    """Remove a lock that no task holds. Raises NotFound if there is none."""
    lock = config.main.get("lock")
    if lock is None:
        raise NotFound("The guest is not locked.")
    if lock == SUSPENDED:
        raise Conflict(Message("The VM is hibernated. Start it, or stop it to discard its saved RAM."))
    if unfinished.is_live_restore(config):
        raise Conflict(Message("The VM's disks still depend on its backup. The restore is retried automatically."))
    unfinished.end(config)  # otherwise recovery would resume the operation on a guest that is in use
    config.main.pop("lock", None)  # also one that the operation had skipped
    return lock
