"""The EFI disks and TPM state of this node's VMs: prepared at every start, and saved to their volumes."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
from collections.abc import Callable, Mapping
from dataclasses import replace
from pathlib import Path
from weakref import WeakValueDictionary

from cluster.deadline import time_limit
from cluster.errors import Conflict, QuireError, TaskFailed
from cluster.guests import adoption, creation, snapshots, tpm_volume
from cluster.guests.config import Values
from cluster.guests.firmware import (
    EFI_DISK,
    STATE_DISKS,
    TPM_DISK,
    Firmware,
    choose_ovmf,
    is_uefi,
    ovmf_warnings,
    store_size,
    tpm_version,
)
from cluster.guests.properties import parse_properties, render_properties
from cluster.guests.source import Source
from cluster.hypervisor.base import Hypervisor, Run
from cluster.hypervisor.state_files import StateFiles
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.tasks import Task
from cluster.node.guests.volumes.disks import Disks
from cluster.node.guests.volumes.state_volumes import copy_state, read_state, write_state
from cluster.node.guests.volumes.working_copies import WorkingCopies, uuid_of, volume_of

SAVE_EVERY_S = 2.0

log = logging.getLogger(__name__)


def ensure_uuid(values: Values) -> None:
    """libvirt finds a TPM's state by the VM's UUID, and would generate a new one at every start."""
    smbios = parse_properties(values.get("smbios1", ""))
    if TPM_DISK in values and "uuid" not in smbios:
        values["smbios1"] = render_properties(smbios | {"uuid": creation.new_uuid(os.urandom)})


class FirmwareState:
    """`is_starting` is true for a VM from before `load` until the hypervisor has started it."""

    def __init__(
        self,
        files: GuestFiles,
        hypervisor: Hypervisor,
        disks: Disks,
        is_starting: Callable[[int], bool],
        local: StateFiles | None = None,
    ) -> None:
        self._files, self._hypervisor, self._disks, self._is_starting = files, hypervisor, disks, is_starting
        self._local = local or StateFiles()
        self._copies = WorkingCopies(files, disks, self._local)
        self._locks: WeakValueDictionary[int, asyncio.Lock] = WeakValueDictionary()
        self._failures: dict[int, str] = {}
        self._with_state = files.cached(lambda: {*files.containing(EFI_DISK), *files.containing(TPM_DISK)})
        self._checked: set[int] | None = None  # the result of `_with_state` at the last full check

    async def load(self, task: Task, guest_id: int, firmware: Firmware) -> Firmware:
        """Prepare the files that a stopped VM starts with. Returns `firmware` completed with them."""
        config = self._files.here(guest_id).config
        if not self._hypervisor.opens_disks or adoption.is_adopted(config):
            return firmware
        try:
            for other in self._tpm_users(guest_id):
                if self._is_starting(other) or other in await self._hypervisor.running():
                    raise Conflict(f"VM {other} is running with the same UUID. Change smbios1 of VM {guest_id}.")
                await self.save(other)
            async with self._lock(guest_id):
                await self._save(guest_id, None)
                if path := self._copies.path(guest_id, config.main, TPM_DISK):
                    volume = volume_of(config.main, TPM_DISK)
                    state = await self._copies.stored(TPM_DISK, volume)
                    tpm_volume.check_version(state, volume, tpm_version(config.main))
                    await self._copies.check_out(guest_id, TPM_DISK, volume, path, state)
                firmware = await self.load_variables(task, guest_id, config.main, firmware)
        except OSError as error:
            raise TaskFailed(f"The firmware state of VM {guest_id} cannot be prepared: {error}") from None
        for kept in self._local.conflicts(guest_id):
            task.warn(f"{kept} holds a firmware state that differed from the VM's volume. Delete it if the VM works.")
        return firmware

    async def save(self, guest_id: int, *, before_start: bool = False) -> None:
        """Bring a VM's EFI disk and TPM state volume up to date, whether the VM runs or not."""
        if not self._hypervisor.opens_disks or not self._has_work(guest_id, self._copies.settings(guest_id), None):
            return
        async with self._lock(guest_id):
            was_starting = self._is_starting(guest_id)
            run = (await self._hypervisor.running()).get(guest_id)
            if run is not None or before_start or not (was_starting or self._is_starting(guest_id)):
                await self._save(guest_id, run)

    async def copy(self, guest_id: int, key: str, snapshot: str, target: str) -> None:
        """Write the current content of one of the two disks, or its content in `snapshot`, to the volume `target`."""
        await self.save(guest_id)
        config = self._files.here(guest_id).config
        values = snapshots.find(config, snapshot) if snapshot else config.main
        if snapshot and snapshots.COPY_KEYS[key] not in values:
            raise Conflict(f"Snapshot '{snapshot}' has no copy of {key}. Roll back to it, and clone the VM instead.")
        await copy_state(self._disks, values.get(snapshots.COPY_KEYS[key]) or volume_of(values, key), target)

    async def forget(self, guest_id: int) -> None:
        """Delete the working copies of a VM that has migrated to another node."""
        if self._hypervisor.opens_disks:
            async with self._lock(guest_id):
                for key, checkout in self._local.checkouts(guest_id).items():
                    await self._copies.discard(guest_id, key, checkout)

    async def watch(self) -> None:
        """Save changes soon after they are made, so that a failover finds them. Never returns."""
        changed = asyncio.Event()
        self._hypervisor.subscribe(lambda happening: changed.set())
        while True:
            had_event = changed.is_set()
            changed.clear()
            with contextlib.suppress(QuireError):  # the node's status reports a hypervisor that does not answer
                await (self.save_all() if had_event else self.save_changed())
            with contextlib.suppress(TimeoutError):
                async with time_limit(SAVE_EVERY_S):
                    await changed.wait()

    async def save_all(self) -> None:
        self._checked = None
        await self.save_changed()

    async def save_changed(self) -> None:
        """Stopped VMs without a working copy are checked only once after each change of the store."""
        if not self._hypervisor.opens_disks or not self._files.ids():  # the store may not be loaded yet
            return
        with_state, guests = self._with_state(), {*self._local.recorded_guests(), *self._failures}
        if with_state is not self._checked:
            guests |= with_state
        elif with_state:
            guests |= with_state.intersection(await self._hypervisor.running())
        own = {each: self._files.settings(each) for each in guests if self._files.is_here(each)}
        running = await self._hypervisor.running() if guests else {}  # after the configs: a migration may end between
        self._checked = with_state
        # During a migration, neither node can tell from a stopped domain that the VM has stopped.
        settled = (each for each in guests if own.get(each, {}).get("lock") != "migrate")
        await asyncio.gather(*(self._save_if_changed(each, own.get(each, {}), running.get(each)) for each in settled))

    async def _save_if_changed(self, guest_id: int, values: Mapping[str, str], run: Run | None) -> None:
        try:
            if self._has_work(guest_id, values, run):
                await self.save(guest_id)
            self._failures.pop(guest_id, None)
        except (QuireError, OSError) as error:
            if self._failures.get(guest_id) != str(error):
                log.warning("The firmware state of VM %d is not saved yet: %s", guest_id, error)
            self._failures[guest_id] = str(error)

    def _has_work(self, guest_id: int, values: Mapping[str, str], run: Run | None) -> bool:
        checkouts = self._local.checkouts(guest_id)
        is_due = any(run is None or not self._copies.is_saved(each) for each in checkouts.values())
        return is_due or bool(self._unrecorded(guest_id, values))

    def _unrecorded(self, guest_id: int, values: Mapping[str, str]) -> dict[str, Path]:
        checkouts = self._local.checkouts(guest_id)
        paths = {key: self._copies.path(guest_id, values, key) for key in STATE_DISKS if key not in checkouts}
        return {key: path for key, path in paths.items() if path and path.exists()}

    async def _save(self, guest_id: int, run: Run | None) -> None:
        for key, path in self._unrecorded(guest_id, self._copies.settings(guest_id)).items():
            if key == EFI_DISK and run not in (Run.RUNNING, None):
                continue  # after a live migration the file is still the template until QEMU resumes
            if key == TPM_DISK and run is None and await self._is_tpm_in_use(guest_id, path):
                continue
            await self._copies.adopt(guest_id, key, path, running=run is not None)
        for key, checkout in self._local.checkouts(guest_id).items():
            if run is None:
                await self._copies.check_in(guest_id, key, checkout)
            else:
                await self._copies.flush(guest_id, key, checkout, running=True)

    async def _is_tpm_in_use(self, guest_id: int, path: Path) -> bool:
        """By another VM with the same UUID, which may be arriving from another node."""
        own = uuid_of(self._copies.settings(guest_id))
        running = (each for each in await self._hypervisor.running() if self._files.kind(each))
        return any(uuid_of(self._files.settings(each)) == own for each in running) or bool(self._holders(path))

    def _tpm_users(self, guest_id: int) -> set[int]:
        """The other VMs whose state may be in this VM's TPM directory."""
        path = self._copies.path(guest_id, self._copies.settings(guest_id), TPM_DISK)
        return {*self._copies.sharing_tpm(guest_id), *self._holders(path)} - {guest_id} if path else set()

    def _holders(self, path: Path) -> list[int]:
        checkouts = {each: self._local.checkouts(each).get(TPM_DISK) for each in self._local.recorded_guests()}
        return [each for each, checkout in checkouts.items() if checkout and checkout.path == str(path)]

    async def load_variables(
        self, task: Task, guest_id: int, values: Mapping[str, str], firmware: Firmware
    ) -> Firmware:
        """The EFI disk's part of `load`, also for a restore test, whose VM has no config file."""
        volume = volume_of(values, EFI_DISK)
        if not (volume and is_uefi(values) and self._hypervisor.opens_disks):
            return firmware
        content = await read_state(self._disks, volume)
        ovmf = choose_ovmf(values, store_size(content), os.path.exists)
        for warning in ovmf_warnings(values, ovmf):
            task.warn(warning)
        if not store_size(content):
            task.log(f"Initializing {EFI_DISK} from {ovmf.template}.")
            content = await asyncio.to_thread(Path(ovmf.template).read_bytes)
            await write_state(self._disks, volume, content)
        source = await self._disks.source(volume)
        is_raw_file = source.is_file and source.format == "raw"
        if not is_raw_file or await self._disks.size(volume) != ovmf.store_size:  # QEMU maps the whole file
            path, state = self._local.efi_path(guest_id), content[: ovmf.store_size].ljust(ovmf.store_size, b"\0")
            await self._copies.check_out(guest_id, EFI_DISK, volume, path, state)
            source = Source(str(path))
        return replace(firmware, variables=source, ovmf=ovmf)

    def _lock(self, guest_id: int) -> asyncio.Lock:
        return self._locks.setdefault(guest_id, asyncio.Lock())
