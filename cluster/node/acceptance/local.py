"""Carries out the leading node's calls on this node, and deletes this node's temporary VMs and backups."""

from __future__ import annotations

import asyncio
import contextlib
import os
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from cluster import codec
from cluster.acceptance import guest
from cluster.access.names import ROOT
from cluster.control.availability_requests import ChangeResource
from cluster.control.check_requests import CheckHost
from cluster.control.guest_requests import CreateGuest, DestroyGuest, EndGuest
from cluster.control.request import Request
from cluster.control.storage_requests import StorageStates, VolumeList, VolumeRemove
from cluster.errors import Busy, Conflict, NotFound, PeerError, QuireError, TaskFailed, Unavailable
from cluster.guests.ownership import own_volumes
from cluster.health.hosts.findings import warning
from cluster.message import Message
from cluster.node.acceptance import messages
from cluster.node.acceptance.records import Records, name_of
from cluster.node.acceptance.reset import Reset
from cluster.node.backup.assembly import Backups
from cluster.node.guests.assembly import Guests
from cluster.node.host.facts import read_facts
from cluster.node.polling import poll
from cluster.node.tasks.details import because
from cluster.node.tasks.task_runner import TaskRunner
from cluster.version import VERSION

TASK_S, ROLLBACK_S, UNLOCK_S = 300.0, 60.0, 60.0
DMI = Path("/sys/class/dmi/id")


@dataclass(frozen=True)
class LocalSteps:
    records: Records
    guests: Guests
    backups: Backups
    bridges: Callable[[], Awaitable[dict[str, str]]]
    tasks: TaskRunner
    reset: Reset
    image: Path

    async def respond(self, call: messages.AcceptanceCall) -> object:
        await self.records.catch_up()
        match call:
            case messages.SurveyHost():
                return await self._survey()
            case messages.RunRequest():
                await self._run_request(call)
            case messages.ListBackups():
                return await self._backups(call.vmid, call.storage)
            case messages.DeleteVm():
                await self._delete(call.vmid)
            case messages.CheckReset():
                await self.reset.check(call.vmid)
            case messages.ResetHost():
                await self.reset.run(call.vmid)
            case messages.HasRebooted():
                return self.reset.has_rebooted()
        return None

    async def clean_up(self) -> None:
        """One VM that cannot be deleted does not keep the others."""
        failures = []
        for vmid in self.records.leftovers():
            try:
                await self._delete(vmid)
            except QuireError as error:
                failures.append(error)
        if failures:
            raise failures[0]

    async def _survey(self) -> messages.Survey:
        node, abilities = self.records.node, await self.guests.hypervisor.abilities()
        try:
            findings = await self.records.ask(CheckHost(node))
        except (Busy, PeerError) as error:
            missing = warning("host-checks", node, error.message, why="", advice=Message("Run pvecm check."))
            findings = codec.to_builtins([missing])
        return messages.Survey(
            description=await asyncio.to_thread(_description, abilities.version),
            findings=findings,
            storages=await self.records.ask(StorageStates(ROOT, node)),
            bridges=await self.bridges(),
            image=str(self.image),
            has_kvm=abilities.kvm,
            expects_emulation=abilities.expects_emulation,
        )

    async def _run_request(self, call: messages.RunRequest) -> None:
        async with self.records.turn(call.vmid):
            entry = self.records.entries().get(call.vmid)
            if entry is None or entry.upid != self.records.running():
                raise Conflict(Message("The acceptance test has ended."))
            if isinstance(call.request, CreateGuest):
                self._write_image()
            elif not self._is_test_vm(call.vmid):
                raise Conflict(Message("VM {vmid} was renamed, moved or deleted during the test.", vmid=call.vmid))
            await self._finish(call.request)

    def _write_image(self) -> None:
        try:
            self.image.write_bytes(guest.BOOT_SECTOR)
            os.truncate(self.image, guest.DISK_BYTES)
        except OSError as error:
            raise Unavailable(f"Cannot write {self.image}: {error.strerror}.") from None

    async def _finish(self, request: Request) -> None:
        """Raises TaskFailed with the task's reason."""
        with because(Message("Acceptance test")):
            upid = (await self.records.ask(request))["upid"]
        try:
            ended = await self.tasks.wait(upid, TASK_S)
        except BaseException as error:
            self.tasks.stop(upid)
            with contextlib.suppress(Unavailable):
                await self.tasks.wait(upid, ROLLBACK_S)
            if isinstance(error, Unavailable):
                raise TaskFailed(Message("The task did not end within {seconds} s.", seconds=int(TASK_S))) from None
            raise
        if ended.failed:
            raise TaskFailed(ended.detail or ended.status)

    async def _backups(self, vmid: int, storage: str) -> list[str]:
        return [each["volid"] for each in await self.records.ask(VolumeList(ROOT, storage, "backup", vmid))]

    def _is_test_vm(self, vmid: int) -> bool:
        files = self.guests.files
        return files.is_here(vmid) and files.settings(vmid).get("name") == name_of(vmid)

    async def _delete(self, vmid: int) -> None:
        """Only what an entry names. A VM that someone has renamed is theirs, with its backups."""
        async with self.records.turn(vmid):
            await self.records.catch_up()
            await poll(lambda: not self._is_busy(vmid), UNLOCK_S)
            if self.records.owner(vmid) != self.records.node:
                return
            self.image.unlink(missing_ok=True)
            entry = self.records.entries()[vmid]
            if self._is_test_vm(vmid):
                await self._delete_vm(vmid)
            if entry.backup_storage and vmid not in self.guests.files.ids():
                if self.records.owner(vmid) != self.records.node:
                    return  # the VM was migrated after its backup
                await self._delete_backups(vmid, entry.backup_storage)
            await self.records.remove(vmid)

    def _is_busy(self, vmid: int) -> bool:
        """After a crash, the guest's recovery goes first."""
        files = self.guests.files
        return files.is_here(vmid) and (self.guests.tasks.is_held(vmid) or "lock" in files.settings(vmid))

    async def _delete_vm(self, vmid: int) -> None:
        if self._is_busy(vmid):
            raise Busy(Message("VM {vmid} is locked.", vmid=vmid))
        if len(own_volumes(self.guests.files.here(vmid).config, vmid)) > 1:
            raise Conflict(Message("VM {vmid} has a disk that the test did not create.", vmid=vmid))
        with contextlib.suppress(NotFound):
            await self.records.ask(ChangeResource(f"vm:{vmid}", "remove"))
        if await self.guests.power.is_up(vmid):
            await self._finish(EndGuest(vmid, "stop"))
        await self._finish(DestroyGuest(vmid, for_good=True))

    async def _delete_backups(self, vmid: int, storage: str) -> None:
        """The storage had none with this ID when the entry was written."""
        self.backups.restore_tests.forget(vmid)
        with contextlib.suppress(NotFound):  # the storage was removed
            for volume in await self._backups(vmid, storage):
                await self._finish(VolumeRemove(ROOT, storage, volume.partition(":")[2]))
            with self.backups.archives.open(storage) as archive:
                await archive.do("tidy", guest=vmid, logs=True)


def _description(qemu: str) -> str:
    """Without serial numbers."""
    facts: dict[str, Any] = read_facts()
    model = ""
    with contextlib.suppress(OSError, ValueError):
        model = " ".join((DMI / name).read_text().strip() for name in ("sys_vendor", "product_name"))
    software = (facts["os-release"], f"Linux {facts['current-kernel']['release']}", f"QEMU {qemu}", f"Quire {VERSION}")
    return ", ".join(filter(None, (model, facts["cpuinfo"].get("model"), *software)))
