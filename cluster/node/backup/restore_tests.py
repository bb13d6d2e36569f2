"""Restore tests: restore a backup, boot it without a network, take a screenshot, and delete it. One at a time.

The guest runs under a reserved ID. A local file lists its volumes, so that they are freed after a daemon crash.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import re
import time
import zlib
from dataclasses import replace
from pathlib import Path
from xml.etree import ElementTree as ET

from cluster.backup import contents
from cluster.backup.contents import Restored
from cluster.backup.record import ANSWERED, FAILED, RUNNING, STILL, Drill
from cluster.backup.screenshots import png_of
from cluster.control.backup_requests import RunRestoreTest, Screenshot
from cluster.deadline import time_limit
from cluster.errors import Busy, NotFound, QuireError, TaskFailed
from cluster.guests.domain import domain_xml
from cluster.guests.drives import DriveWish
from cluster.guests.keys import Kind, is_mount
from cluster.guests.machine import Machine, Node, describe
from cluster.guests.restrictions import Origin
from cluster.guests.source import Source
from cluster.hypervisor.base import has_stopped
from cluster.message import Message
from cluster.node.backup.archives import Archives
from cluster.node.backup.records import Records
from cluster.node.backup.restore_volumes import Backup, RestoreVolumes, backup_of
from cluster.node.guests.admission import Proposal, storages_of
from cluster.node.guests.assembly import Guests
from cluster.node.guests.runtime.capacity import Room
from cluster.node.guests.runtime.host import this_node
from cluster.node.guests.tasks import Task
from cluster.node.host.memory import read_memory
from cluster.node.storage.watch import StorageWatch
from cluster.storage.names import is_vma

TEST_ID = 99
POLL_S = 0.5
AGENT_PATIENCE = 3  # factor on the wait for a still screen if a guest agent is expected
UNPACKED = 4  # the assumed compression ratio of a container's backup or a .vma file
TEXT_MAX = 4000
_ESCAPES = re.compile(r"\x1b(\[[0-9;?]*[ -~]|.)|[\x00-\x09\x0b-\x1f\x7f]")


class RestoreTests:
    def __init__(
        self, folder: Path, guests: Guests, storages: StorageWatch, archives: Archives, records: Records
    ) -> None:
        self._folder, self._guests, self._storages = folder, guests, storages
        self._archives, self._records, self._restore_volumes = archives, records, RestoreVolumes(guests, storages)
        self._pending, self._turn = folder / "under-way.json", asyncio.Lock()

    def picture(self, guest_id: int) -> Screenshot:
        drill, (png, text) = self._records.of(guest_id).drill, self._screenshots(guest_id)
        if drill is None or drill.node != self._guests.files.node:
            raise NotFound(Message("This node has no restore test screenshot for guest {guest_id}.", guest_id=guest_id))
        return {"picture": png.read_bytes() if png.exists() else b"", "text": text.read_text() if text.exists() else ""}

    async def run(self, task: Task, request: RunRestoreTest, volume: str) -> None:
        """Raises Busy if the node lacks the capacity, which does not count against the backup."""
        async with self._turn:
            await self._clean_up()
            task.log(f"Restore test of {volume}")
            began_s, reason = time.monotonic(), ""
            try:
                outcome, up_s = await self._test(task, request, volume)
            except Busy:
                raise
            except QuireError as error:
                outcome, up_s, reason = FAILED, time.monotonic(), error.message
            finally:
                await self._clean_up()
        node, seconds = self._guests.files.node, max(round(up_s - began_s), 1)
        drill = Drill(int(time.time()), volume, node, outcome, seconds, reason, task.upid)
        await self._records.note(task, request.vmid, drill=drill, **({} if reason else {"proof": drill}))
        if reason:
            raise TaskFailed(reason)
        task.log(f"Restored and started in {seconds} s: {outcome}.")

    def forget(self, guest_id: int) -> None:
        for file in self._screenshots(guest_id):
            file.unlink(missing_ok=True)

    async def recover(self) -> None:
        async with self._turn:
            await self._clean_up()

    async def _test(self, task: Task, request: RunRestoreTest, volume: str) -> tuple[str, float]:
        """Returns the outcome, and the time at which the guest was up."""
        self.forget(request.vmid)
        storage, name = self._archives.locate(volume)
        with self._archives.open(storage) as archive:
            backup = backup_of(storage, name, await archive.do("settings", name=name))
            plan = contents.isolated(self._restore_volumes.plan(backup, request.storage, {}, {}))
            self._check(task, request.vmid, backup, plan)
            volumes = {each.key: self._volume_for(each) for each in plan.wishes}
            self._folder.mkdir(mode=0o700, exist_ok=True)
            self._pending.write_text(json.dumps([*volumes.values()]))
            await self._restore_volumes.make(TEST_ID, plan, volumes)
            await self._restore_volumes.fill(task, archive, backup, plan, volumes)
        task.step(Message("Starting"), 0.9)
        if plan.config.kind is Kind.CONTAINER:
            await self._guests.containers.host.start(TEST_ID, plan.config, await self._guests.disks.paths(volumes))
            return await self._watch_container(request)
        sources = {each: await self._guests.disks.for_vm(each) for each in volumes.values()}
        abilities = await self._guests.hypervisor.abilities()
        machine = describe(plan.config, TEST_ID, this_node(self._guests.files, abilities, lambda each: sources[each]))
        firmware = await self._guests.power.firmware.load_variables(task, TEST_ID, plan.config.main, machine.firmware)
        machine = replace(machine, firmware=firmware)
        await self._guests.hypervisor.start(TEST_ID, _strict(machine, self._guests.power.make_folder(TEST_ID)))
        return await self._watch_machine(request, request.still_s * (AGENT_PATIENCE if machine.agent else 1))

    def _volume_for(self, wish: DriveWish) -> str:
        """Nodes may test on the same shared storage at once. A pool takes the owner and the format from the name."""
        can, stem = self._storages.one(wish.storage).can, f"drill-{self._guests.files.node}-{wish.key}"
        prefix = "subvol" if is_mount(wish.key) and can.container_format == "subvol" else "vm"
        return self._guests.disks.named(TEST_ID, wish, f"{prefix}-{TEST_ID}-{stem}" if can.is_pool else stem)

    def _check(self, task: Task, guest_id: int, backup: Backup, plan: Restored) -> None:
        """A test may use at most half of a storage's free space."""
        try:
            # The test guest lacks the host resources of the original, which must not count as their removal.
            old = contents.isolated(Restored(self._guests.files.find(guest_id).config, [], [])).config
            proposal = Proposal(task.user, guest_id, old, plan.config, Origin.BACKUP, storages=storages_of(plan.wishes))
            self._guests.admission.trim(proposal)
            self._guests.admission.admit(proposal)
            if self._guests.hypervisor.opens_disks and plan.config.kind is Kind.MACHINE:
                memory_mib = describe(plan.config, TEST_ID, Node(Source)).memory_mib
                Room(lambda: read_memory().available, lambda storage: None).check_memory(memory_mib)
        except QuireError as error:
            raise Busy(Message("The restore test was skipped. {reason}", reason=error.message)) from None
        needed = backup.size * (UNPACKED if plan.config.kind is Kind.CONTAINER or is_vma(backup.name) else 1)
        for storage in {each.storage for each in plan.wishes}:
            if (room := self._storages.room(storage)) is not None and needed > room / 2:
                raise Busy(
                    Message("The restore test was skipped. {storage} does not have enough free space.", storage=storage)
                )

    async def _watch_machine(self, request: RunRestoreTest, still_s: float) -> tuple[str, float]:
        """The screen counts as still when it only repeats earlier frames, so a cursor may blink."""
        hypervisor, seen, screen = self._guests.hypervisor, set[int](), b""
        began_s = changed_s = time.monotonic()
        try:
            while time.monotonic() - began_s < request.timeout_s:
                answers = await self._agent_responds()
                try:
                    screen = await hypervisor.backups.screen(TEST_ID)
                except QuireError:
                    if not await has_stopped(hypervisor, TEST_ID):
                        raise
                    raise TaskFailed(
                        Message("The VM stopped unexpectedly. Check that it has a bootable disk.")
                    ) from None
                if answers:
                    return ANSWERED, time.monotonic()
                if (digest := zlib.crc32(screen)) not in seen:
                    seen.add(digest)
                    changed_s = time.monotonic()
                elif time.monotonic() - changed_s >= still_s:
                    return STILL, changed_s
                await asyncio.sleep(POLL_S)
            return RUNNING, time.monotonic()
        finally:
            self._screenshots(request.vmid)[0].write_bytes(await asyncio.to_thread(png_of, screen))

    async def _agent_responds(self) -> bool:
        try:
            await self._guests.hypervisor.ask_agent(TEST_ID, "guest-ping")
        except QuireError:
            return False
        return True

    async def _watch_container(self, request: RunRestoreTest) -> tuple[str, float]:
        """A container has responded when its first terminal shows output."""
        host, began_s, text = self._guests.containers.host, time.monotonic(), ""
        ended = TaskFailed(Message("The container stopped unexpectedly."))
        if TEST_ID not in await host.running():
            raise ended
        line = await host.console(TEST_ID, "tty")
        try:
            while not text.strip() and time.monotonic() - began_s < min(
                request.timeout_s, AGENT_PATIENCE * request.still_s
            ):
                with contextlib.suppress(TimeoutError, OSError):
                    await line.write(b"\r")
                    async with time_limit(POLL_S):
                        while chunk := await line.read():
                            text = (text + _ESCAPES.sub("", chunk.decode(errors="replace")))[-TEXT_MAX:].lstrip("\n")
                        await asyncio.sleep(POLL_S)
                if TEST_ID not in await host.running():
                    raise ended
        finally:
            line.close()
            self._screenshots(request.vmid)[1].write_text(text)
        return (ANSWERED, time.monotonic()) if text.strip() else (RUNNING, began_s)

    async def _clean_up(self) -> None:
        if not self._pending.exists():
            return
        if TEST_ID in await self._guests.containers.host.running():
            await self._guests.containers.power.power_off(TEST_ID)
        if TEST_ID in await self._guests.hypervisor.running():
            await self._guests.power.power_off(TEST_ID)
        await self._guests.disks.free(TEST_ID, json.loads(self._pending.read_text() or "[]"), lambda line: None)
        self._pending.unlink()

    def _screenshots(self, guest_id: int) -> tuple[Path, Path]:
        return self._folder / f"{guest_id}.png", self._folder / f"{guest_id}.txt"


def _strict(machine: Machine, sockets: Path) -> str:
    """Makes a BIOS without a boot device reboot, which stops this VM. Otherwise its still screen would pass."""
    root = ET.fromstring(domain_xml(machine, sockets))
    if not machine.firmware.uefi:
        ET.SubElement(next(root.iter("os")), "bios", rebootTimeout="0")
    return ET.tostring(root, encoding="unicode")
