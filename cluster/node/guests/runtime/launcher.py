"""Starts a VM from its current config, or resumes it from saved RAM."""

from __future__ import annotations

import contextlib
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from cluster.errors import Conflict, TaskFailed
from cluster.guests import adoption, cloud_init, machine_type, schema, snapshots
from cluster.guests.config import GuestConfig
from cluster.guests.domain import domain_xml
from cluster.guests.firmware import Firmware
from cluster.guests.keys import is_drive
from cluster.guests.layout import record_layout
from cluster.guests.machine import Node, describe
from cluster.guests.properties import is_true, parse_properties
from cluster.guests.source import Source
from cluster.guests.start_options import AS_CONFIGURED, StartOptions
from cluster.guests.volume_ids import on_pool
from cluster.hypervisor.base import Hypervisor
from cluster.message import Message
from cluster.node.devices.assignment import HostDevices
from cluster.node.guest_networks.vlans import VlanBridges
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.operations import Operations
from cluster.node.guests.runtime.activity import Action, PowerActivity
from cluster.node.guests.runtime.capacity import Room
from cluster.node.guests.runtime.cloud_init import CloudInitDrives
from cluster.node.guests.runtime.hibernation import Hibernation
from cluster.node.guests.runtime.hooks import Hooks
from cluster.node.guests.runtime.host import this_node
from cluster.node.guests.runtime.pending_changes import PendingChanges
from cluster.node.guests.runtime.start_rule import Edit, StartRule
from cluster.node.guests.runtime.tagged_nics import restore_paused
from cluster.node.guests.tasks import Task
from cluster.node.guests.volumes.disks import Disks
from cluster.node.guests.volumes.firmware import FirmwareState, ensure_uuid

FOLDER_MODE = 0o711


@dataclass
class Launcher:
    """`folder` has a directory with the sockets of each running VM."""

    files: GuestFiles
    operations: Operations
    hypervisor: Hypervisor
    disks: Disks
    folder: Path
    rule: StartRule
    room: Room
    guard: Callable[[int], Awaitable[None]]
    vlans: VlanBridges
    activity: PowerActivity
    pending: PendingChanges
    cloud_init: CloudInitDrives
    hibernation: Hibernation
    devices: HostDevices
    hooks: Hooks
    firmware: FirmwareState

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
        with self.activity.starting(guest_id) as start:
            has_hook = "hookscript" in self.files.settings(guest_id)  # which may change the VM itself
            async with contextlib.nullcontext() if has_hook else self.operations.mutex(guest_id):
                await self._power_on(task, start, memory, paused, despite, options)

    def make_folder(self, guest_id: int) -> Path:
        folder = self.folder / str(guest_id)
        folder.mkdir(mode=FOLDER_MODE, parents=True, exist_ok=True)
        return folder

    async def _power_on(
        self, task: Task, start: Action, memory: str, paused: bool, despite: str, options: StartOptions
    ) -> None:
        guest_id = start.guest_id
        await self.rule.check(guest_id)  # saving the firmware state already writes to the VM's volumes
        self.make_folder(guest_id)
        if self.hibernation.holds(guest_id):
            await self._wake(task, start)
            return
        if guest_id in await self.hypervisor.running():
            raise TaskFailed(Message("VM {guest_id} already running", guest_id=guest_id))

        await self.firmware.save(guest_id, before_start=True)  # pending changes may replace the volumes or the UUID

        def begin(apply_pending: Edit, config: GuestConfig) -> None:
            snapshots.check_unlocked(config, despite)
            if config.main.get("template") == "1":
                raise Conflict(Message("you can't start a vm if it's a template"))
            apply_pending(config)
            record(config)
            if not memory and not adoption.is_adopted(config):
                ensure_uuid(config.main)

        def record(config: GuestConfig) -> None:
            if not adoption.is_adopted(config):
                cloud_init.note_disc(config, dns)
            if not memory and not adoption.is_adopted(config):
                machine_type.pin(config.main, abilities.version)
                record_layout(config.main)

        stored = self.files.here(guest_id).config
        dns = await self.cloud_init.dns_to_pin(stored.main, guest_id)
        abilities = await self.hypervisor.abilities(retest_kvm=is_true((stored.main | stored.pending).get("kvm"), True))
        await self.pending.apply(
            task, guest_id, lambda edit: self.rule.begin(task, guest_id, partial(begin, edit), record)
        )
        if abilities.problem:
            raise TaskFailed(abilities.problem)
        async with self.hooks.starting(task, guest_id), self.operations.mutex(guest_id):
            snapshots.check_unlocked(self.files.here(guest_id).config, despite)
            await self.guard(guest_id)
            config = options.applied(self.files.here(guest_id).config)  # a replica may have replaced its disks
            async with self.devices.assigning(task, guest_id, config, memory_only=bool(memory)) as assigned:
                node = replace(this_node(self.files, abilities, Source), assigned=assigned)
                await self._launch(
                    task, guest_id, config, node, memory=memory, paused=paused, timeout_s=options.timeout_s
                )
            start.is_launching = False
        needs_kvm = is_true(config.main.get("kvm"), True) and not memory and not adoption.is_adopted(config)
        if needs_kvm and not abilities.kvm and not abilities.expects_emulation:
            task.warn(f"KVM is not available on {self.files.node}. Run pvecm check there, then reboot the VM.")

    async def _wake(self, task: Task, start: Action) -> None:
        """An interrupted resume may have restored the VM already."""
        guest_id = start.guest_id
        is_restored = guest_id in await self.hypervisor.running()
        async with contextlib.nullcontext() if is_restored else self.hooks.starting(task, guest_id):
            await self.guard(guest_id)  # after the hook script, which may take minutes
            config = self.files.here(guest_id).config
            await self.vlans.prepare(config, task.warn)
            if is_restored:
                await self.hibernation.leave(task, guest_id)
                return
            async with self.devices.assigning(task, guest_id, config, memory_only=True):
                await self.firmware.load(task, guest_id, Firmware())
                sources = [await self.disks.for_vm(each) for each in filter(on_pool, opened_volumes(config))]
                await self.hibernation.leave(task, guest_id, sources)
            start.is_launching = False

    async def _launch(
        self, task: Task, guest_id: int, config: GuestConfig, node: Node, *, memory: str, paused: bool, timeout_s: int
    ) -> None:
        await self.vlans.prepare(config, task.warn)
        task.step("preparing the disks", 0.2)
        await self.cloud_init.write(config.main, guest_id, task.warn)
        sources = {volume: await self.disks.for_vm(volume) for volume in opened_volumes(config)}
        machine = describe(config, guest_id, replace(node, source_of=sources.__getitem__))
        if not node.assigned.page_kib:  # huge pages no longer count as free memory
            self.room.check_memory(machine.memory_mib)
        machine = replace(machine, firmware=await self.firmware.load(task, guest_id, machine.firmware))
        if memory:
            saved = await self.disks.source(memory)
            await restore_paused(self.hypervisor, guest_id, config, saved.path, sources.values())
            await self.hypervisor.resume(guest_id)
            return
        if adoption.is_adopted(config):
            paths = {volume: source.path for volume, source in sources.items()}
            await self.hypervisor.start(guest_id, adoption.own_xml(config, paths), timeout_s=timeout_s)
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
        await self.hypervisor.start(guest_id, xml, paused=machine.freeze or paused, timeout_s=timeout_s)


def opened_volumes(config: GuestConfig) -> list[str]:
    """All volumes that the VM opens, including CD/DVD images and the EFI disk."""
    found = (parse_properties(value, "file").get("file", "none") for key, value in config.main.items() if is_drive(key))
    return [volume if volume != "cdrom" else "/dev/cdrom" for volume in dict.fromkeys(found) if volume != "none"]
