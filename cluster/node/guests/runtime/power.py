"""Power actions on this node's VMs. Each runs as a task, and a VM is started from its current config.

No state is kept here: the hypervisor knows which VMs run. `recovery.py` handles a lock that no task holds.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Iterator
from dataclasses import replace
from functools import partial
from pathlib import Path

from cluster.deadline import time_limit
from cluster.errors import Conflict, NotFound, QuireError, TaskFailed
from cluster.formats.bounds import is_whole
from cluster.guests import adoption, changes, cloud_init, machine_type, schema, snapshots, unfinished
from cluster.guests.config import GuestConfig
from cluster.guests.domain import domain_xml
from cluster.guests.firmware import Firmware
from cluster.guests.keys import is_drive
from cluster.guests.layout import record_layout
from cluster.guests.machine import Node, describe
from cluster.guests.pending import forced_deletions
from cluster.guests.properties import is_true, parse_properties
from cluster.guests.source import Source
from cluster.guests.start_options import AS_CONFIGURED, StartOptions
from cluster.guests.volume_ids import on_pool
from cluster.hypervisor.base import Hypervisor, Run, RunEvent
from cluster.message import Message
from cluster.node.devices.assignment import HostDevices
from cluster.node.guest_networks.vlans import VlanBridges
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.operations import Operations, wait_briefly
from cluster.node.guests.runtime.capacity import Room
from cluster.node.guests.runtime.cloud_init import CloudInitDrives, NodeDns
from cluster.node.guests.runtime.hibernation import SUSPENDED, Hibernation
from cluster.node.guests.runtime.hooks import Hooks
from cluster.node.guests.runtime.host import this_node
from cluster.node.guests.runtime.start_rule import StartRule
from cluster.node.guests.runtime.tagged_nics import restore_paused
from cluster.node.guests.tasks import Task
from cluster.node.guests.volumes import removal
from cluster.node.guests.volumes.disks import Disks
from cluster.node.guests.volumes.firmware import FirmwareState, ensure_uuid
from cluster.node.host.settings import upstream_dns

SHUTDOWN_S, START_S = 60, 30
GONE_S = 15.0  # from a hard stop until the guest is gone
FOLDER_MODE = 0o711
ASLEEP = (Run.PAUSED, Run.SUSPENDED)  # the guest OS cannot react to a shutdown request


Guard = Callable[[int], Awaitable[None]]  # returns when a guest's firewall is in force


class PowerControl:
    """`folder` has a directory with the sockets of each running VM."""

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
        self._files, self._operations, self._hypervisor, self._disks = files, operations, hypervisor, disks
        self._folder, self._room, self.guard, self.vlans = folder, room, guard, vlans
        self._rule = rule
        self.cloud_init = CloudInitDrives(files, disks, node_dns)
        self.hibernation = Hibernation(files, operations, hypervisor, disks)
        self.devices = HostDevices(files, hypervisor, folder)
        self.hooks = Hooks(files, disks, folder.with_suffix(".vm-hooks"), hypervisor.running)
        self._starting: set[int] = set()
        self._launching: set[int] = set()  # those of them that have not yet reached the `post-start` hook
        self.firmware = FirmwareState(files, hypervisor, disks, self._starting.__contains__)
        self._ended: dict[int, list[asyncio.Future[None]]] = {}
        self._actions: dict[object, tuple[int, str]] = {}  # the guest and type of each running task, oldest first
        hypervisor.subscribe(self._on_event)

    async def check_running(self, guest_id: int) -> None:
        """Raises Conflict, so that a client that does not wait for the task sees the error."""
        self._files.here(guest_id)
        if not await self.is_up(guest_id):
            raise Conflict(Message("VM {guest_id} not running", guest_id=guest_id))

    async def check_awake(self, guest_id: int) -> None:
        self._files.here(guest_id)
        if guest_id not in self._starting and (await self._hypervisor.running()).get(guest_id) in ASLEEP:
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
            await self._run_to_end(guest_id)
            async with self.hooks.stopping(task, guest_id):
                await self.power_off(guest_id)
                await self.devices.release_stopped(guest_id)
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

    async def power_on(
        self,
        task: Task,
        guest_id: int,
        *,
        memory: str = "",
        paused: bool = False,
        despite: str = "",
        options: StartOptions = AS_CONFIGURED,
    ) -> None:
        """Start a VM, from the saved RAM in the volume `memory` if given. `despite` is a lock to ignore."""
        if guest_id in self._starting:
            raise TaskFailed(Message("VM {guest_id} already running", guest_id=guest_id))
        self._starting.add(guest_id)
        self._launching.add(guest_id)
        try:
            has_hook = "hookscript" in self._files.settings(guest_id)  # which may change the VM itself
            async with contextlib.nullcontext() if has_hook else self._operations.mutex(guest_id):
                await self._power_on(task, guest_id, memory, paused, despite, options)
        finally:
            self._starting.remove(guest_id)
            self._launching.discard(guest_id)

    def make_folder(self, guest_id: int) -> Path:
        folder = self._folder / str(guest_id)
        folder.mkdir(mode=FOLDER_MODE, parents=True, exist_ok=True)
        return folder

    async def _power_on(
        self, task: Task, guest_id: int, memory: str, paused: bool, despite: str, options: StartOptions
    ) -> None:
        await self._rule.check(guest_id)  # saving the firmware state already writes to the VM's volumes
        self.make_folder(guest_id)
        if self.hibernation.holds(guest_id):
            await self._wake(task, guest_id)
            return
        if guest_id in await self._hypervisor.running():
            raise TaskFailed(Message("VM {guest_id} already running", guest_id=guest_id))

        await self.firmware.save(guest_id, before_start=True)  # pending changes may replace the volumes or the UUID

        doomed: list[str] = []

        def begin(config: GuestConfig) -> None:
            snapshots.check_unlocked(config, despite)
            if config.main.get("template") == "1":
                raise Conflict(Message("you can't start a vm if it's a template"))
            before, doomed[:] = config.copy(), self._files.forced.volumes(guest_id).values()
            changes.apply_pending(config)
            removal.release(self._disks.ownership, guest_id, before, config)
            record(config)
            if not memory and not adoption.is_adopted(config):
                ensure_uuid(config.main)

        def record(config: GuestConfig) -> None:
            if not adoption.is_adopted(config):
                cloud_init.note_disc(config, dns)
            if not memory and not adoption.is_adopted(config):
                machine_type.pin(config.main, abilities.version)
                record_layout(config.main)

        stored = self._files.here(guest_id).config
        dns = await self.cloud_init.dns_to_pin(stored.main, guest_id)
        abilities = await self._hypervisor.abilities(
            retest_kvm=is_true((stored.main | stored.pending).get("kvm"), True)
        )
        async with self._operations.mutex(guest_id):
            before = self._files.here(guest_id).config
            await self._rule.begin(task, guest_id, begin, record)
            await self._delete_forced(task, guest_id, before, doomed)
        if abilities.problem:
            raise TaskFailed(abilities.problem)
        async with self.hooks.starting(task, guest_id), self._operations.mutex(guest_id):
            snapshots.check_unlocked(self._files.here(guest_id).config, despite)
            await self.guard(guest_id)
            config = options.applied(self._files.here(guest_id).config)  # a replica may have replaced its disks
            async with self.devices.assigning(task, guest_id, config, memory_only=bool(memory)) as assigned:
                node = replace(this_node(self._files, abilities, Source), assigned=assigned)
                await self._launch(
                    task, guest_id, config, node, memory=memory, paused=paused, timeout_s=options.timeout_s
                )
            self._launching.discard(guest_id)
        needs_kvm = is_true(config.main.get("kvm"), True) and not memory and not adoption.is_adopted(config)
        if needs_kvm and not abilities.kvm and not abilities.expects_emulation:
            task.warn(f"KVM is not available on {self._files.node}. Run pvecm check there, then reboot the VM.")

    async def _delete_forced(self, task: Task, guest_id: int, before: GuestConfig, doomed: list[str]) -> None:
        """A pending deletion has left these volumes as unused disks, which they remain after a failure."""
        forced, now = forced_deletions(before.pending), self._files.here(guest_id).config
        unused = removal.unused_volumes(now, now.main)
        detached = [each for key, each in snapshots.volumes(before, before.main) if key in forced and each in unused]
        for volume in (each for each in detached if each not in doomed):
            task.log(f"{volume} is kept as an unused disk: the deletion may have been requested for another volume.")
        if volumes := [each for each in detached if each in doomed]:
            try:
                changes.check_removable(now, volumes[0])
                async with self._operations.locked(task, guest_id, images=volumes):
                    drop = partial(removal.drop_unused, self._disks.ownership, guest_id, volumes)
                    await self._files.change(guest_id, drop, task.user)
            except QuireError as error:
                task.warn(f"Cannot delete {', '.join(volumes)}: {error.message}")

    async def _wake(self, task: Task, guest_id: int) -> None:
        """An interrupted resume may have restored the VM already."""
        is_restored = guest_id in await self._hypervisor.running()
        async with contextlib.nullcontext() if is_restored else self.hooks.starting(task, guest_id):
            await self.guard(guest_id)  # after the hook script, which may take minutes
            config = self._files.here(guest_id).config
            await self.vlans.prepare(config, task.warn)
            if is_restored:
                await self.hibernation.leave(task, guest_id)
                return
            async with self.devices.assigning(task, guest_id, config, memory_only=True):
                await self.firmware.load(task, guest_id, Firmware())
                for volume in filter(on_pool, opened_volumes(config)):
                    await self._disks.for_vm(volume)
                await self.hibernation.leave(task, guest_id)
            self._launching.discard(guest_id)

    async def _launch(
        self, task: Task, guest_id: int, config: GuestConfig, node: Node, *, memory: str, paused: bool, timeout_s: int
    ) -> None:
        await self.vlans.prepare(config, task.warn)
        task.step("preparing the disks", 0.2)
        await self.cloud_init.write(config.main, guest_id, task.warn)
        sources = {volume: await self._disks.for_vm(volume) for volume in opened_volumes(config)}
        machine = describe(config, guest_id, replace(node, source_of=sources.__getitem__))
        if not node.assigned.page_kib:  # huge pages no longer count as free memory
            self._room.check_memory(machine.memory_mib)
        machine = replace(machine, firmware=await self.firmware.load(task, guest_id, machine.firmware))
        if memory:
            await restore_paused(self._hypervisor, guest_id, config, (await self._disks.source(memory)).path)
            await self._hypervisor.resume(guest_id)
            return
        if adoption.is_adopted(config):
            paths = {volume: source.path for volume, source in sources.items()}
            await self._hypervisor.start(guest_id, adoption.own_xml(config, paths), timeout_s=timeout_s)
            return
        for note in config.notes:
            task.log(note)
        for warning in (*schema.warnings(config.kind, config.main), *machine.warnings):
            task.warn(warning)
        for notice in machine.notices:
            task.log(f"WARN: {notice}")
        task.step("starting the VM", 0.5)
        if not machine.kvm:
            task.log("This VM is emulated without KVM acceleration, so it runs slowly.")
        xml = domain_xml(machine, self.make_folder(guest_id))
        await self._hypervisor.start(guest_id, xml, paused=machine.freeze or paused, timeout_s=timeout_s)

    async def power_off(self, guest_id: int) -> None:
        """Stop a VM immediately and wait until it is gone. A stopped VM is no error."""
        with self._waiting(guest_id) as ended:
            await self._hypervisor.stop(guest_id)
            if guest_id in await self._hypervisor.running():
                await self._until_gone(guest_id, ended, GONE_S)

    async def is_up(self, guest_id: int) -> bool:
        """Whether the VM is running or being started."""
        return guest_id in self._starting or guest_id in await self._hypervisor.running()

    async def _run_to_end(self, guest_id: int) -> Run | None:
        """None for a stopped VM. Raises a QuireError if it is about to run, so that no stop reports a false success."""
        is_launching, is_new = guest_id in self._launching, self._operations.brief_lock(guest_id) == "create"
        run = (await self._hypervisor.running()).get(guest_id)
        if run is None and is_new:
            snapshots.check_unlocked(self._files.here(guest_id).config)
        if run is None and (is_launching or guest_id in self._launching):
            raise Conflict(Message("VM {guest_id} is still starting. Try again.", guest_id=guest_id))
        return run

    async def soft_off(self, task: Task, guest_id: int, wait_s: float, force: bool) -> None:
        """A stopped VM is no error."""
        if (run := await self._run_to_end(guest_id)) is None:
            task.log(f"VM {guest_id} is not running.")
            return
        async with self.hooks.stopping(task, guest_id):
            if force and run in ASLEEP:
                task.log("The VM is paused. Stopping it.")
                await self.power_off(guest_id)
            else:
                await self._shut_down(task, guest_id, wait_s, force)
            await self.devices.release_stopped(guest_id)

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

    def _begin(
        self, type_: str, guest_id: int, user: str, work: Callable[[Task], Awaitable[None]], despite: str = ""
    ) -> str:
        if self._files.settings(guest_id).get("lock") == "migrate":
            snapshots.check_unlocked(self._files.find(guest_id).config, despite)

        async def in_order(task: Task) -> None:
            earlier = {key: its_type for key, (its_id, its_type) in self._actions.items() if its_id == guest_id}
            self._actions[own := object()] = (guest_id, type_)
            try:
                await self._wait_for(earlier, type_, guest_id)
                await work(task)
            finally:
                del self._actions[own]

        return self._operations.tasks.start(type_, str(guest_id), user, in_order)

    async def _wait_for(self, earlier: dict[object, str], type_: str, guest_id: int) -> None:
        """A start waits for a stop, and any other action for a start. A stop never waits for a shutdown."""
        awaited = {"qmstop"} if type_ == "qmstart" else {"qmstart"}
        if type_ == "qmstart" and "qmshutdown" in earlier.values() and guest_id in await self._hypervisor.running():
            awaited.add("qmshutdown")

        def is_held() -> bool:
            if any(key in self._actions and each in awaited for key, each in earlier.items()):
                return True
            lock = self._operations.brief_lock(guest_id)
            is_starting = type_ != "qmstart" and guest_id in self._starting
            return is_starting or (bool(lock) if type_ in ("qmstart", "qmreboot") else lock == "create")

        await wait_briefly(is_held)

    def _simple(self, type_: str, guest_id: int, user: str, act: Callable[[int], Awaitable[None]], despite: str) -> str:
        self._files.here(guest_id)

        async def work(_task: Task) -> None:
            try:
                await act(guest_id)
            except NotFound:
                raise TaskFailed(Message("VM {guest_id} not running", guest_id=guest_id)) from None

        return self._begin(type_, guest_id, user, work, despite)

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


def opened_volumes(config: GuestConfig) -> list[str]:
    """All volumes that the VM opens, including CD/DVD images and the EFI disk."""
    found = (parse_properties(value, "file").get("file", "none") for key, value in config.main.items() if is_drive(key))
    return [volume if volume != "cdrom" else "/dev/cdrom" for volume in dict.fromkeys(found) if volume != "none"]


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
