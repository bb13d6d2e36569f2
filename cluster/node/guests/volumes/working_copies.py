"""Keep the working copies of TPM state and UEFI variables in step with their volumes.

libvirt 9.0 cannot run a TPM from a volume or UEFI variables from qcow2, so a running VM uses local files. The volume
is authoritative while the VM is stopped, and the working copy while it runs. See docs/decisions/guests.md.
"""

from __future__ import annotations

import asyncio
import hashlib
import logging
import uuid
from collections.abc import Mapping
from pathlib import Path

from cluster.errors import Conflict, NotFound
from cluster.guests import tpm_volume
from cluster.guests.firmware import EFI_DISK, TPM_DISK, tpm_version
from cluster.guests.keys import Kind
from cluster.guests.properties import is_true, parse_properties
from cluster.hypervisor.state_files import Checkout, StateFiles
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.volumes.disks import Disks
from cluster.node.guests.volumes.state_volumes import read_state, write_state

log = logging.getLogger(__name__)


def volume_of(values: Mapping[str, str], key: str) -> str:
    """Empty if the VM has no such disk, or if the disk is a file of the host."""
    volume = parse_properties(values.get(key, ""), "file").get("file", "")
    return volume if ":" in volume and not volume.startswith("/") else ""


def uuid_of(values: Mapping[str, str]) -> str:
    """In libvirt's spelling; empty if the VM has no valid one."""
    try:
        return str(uuid.UUID(parse_properties(values.get("smbios1", "")).get("uuid", "")))
    except ValueError:
        return ""


class WorkingCopies:
    """The caller runs one call at a time for each guest."""

    def __init__(self, files: GuestFiles, disks: Disks, local: StateFiles) -> None:
        self._files, self._disks, self._local = files, disks, local

    def settings(self, guest_id: int) -> Mapping[str, str]:
        """Empty unless the guest is a VM on this node that can run."""
        try:
            found = self._files.here(guest_id)
        except NotFound:
            return {}
        return {} if is_true(found.config.main.get("template")) else found.config.main

    def path(self, guest_id: int, values: Mapping[str, str], key: str) -> Path | None:
        if not volume_of(values, key):
            return None
        if key == EFI_DISK:
            return self._local.efi_path(guest_id)
        return self._local.tpm_path(uuid_of(values), tpm_version(values)) if uuid_of(values) else None

    def sharing_tpm(self, guest_id: int) -> list[int]:
        """The other VMs on this node with the same UUID, which libvirt gives the same TPM directory."""
        path = self.path(guest_id, self.settings(guest_id), TPM_DISK)
        others = (each for each, place in self._files.ids().items() if place == (self._files.node, Kind.MACHINE))
        return [
            each
            for each in others
            if path and each != guest_id and self.path(each, self._files.settings(each), TPM_DISK) == path
        ]

    def is_saved(self, checkout: Checkout) -> bool:
        state = self._local.read(Path(checkout.path))
        return not state or _digest(state) == checkout.saved

    async def stored(self, key: str, volume: str) -> bytes:
        content = await read_state(self._disks, volume)
        return tpm_volume.unpack(content) if key == TPM_DISK else content

    async def check_out(self, guest_id: int, key: str, volume: str, path: Path, state: bytes) -> None:
        await asyncio.to_thread(self._local.remove, path)
        await self._record(guest_id, key, Checkout(volume, str(path), _digest(state)))
        if state:
            await asyncio.to_thread(self._local.write, path, state)

    async def adopt(self, guest_id: int, key: str, path: Path, *, running: bool) -> Checkout:
        """Record a working copy that came with a live migration, or that release 0.2.0 left."""
        volume, state = volume_of(self.settings(guest_id), key), self._local.read(path)
        stored = await self.stored(key, volume)
        if key == TPM_DISK and not stored:
            for other in self.sharing_tpm(guest_id):  # in release 0.2.0 they all used this state
                if (theirs := volume_of(self.settings(other), key)) and not await self.stored(key, theirs):
                    await self._store(key, theirs, state)
        # Only the state of a running VM is known to be newer than a volume that has one.
        is_newer = running or not stored or _digest(stored) == _digest(state)
        checkout = Checkout(volume, str(path), _digest(stored) if is_newer else "")
        await self._record(guest_id, key, checkout)
        return checkout

    async def flush(self, guest_id: int, key: str, checkout: Checkout, *, running: bool) -> None:
        """Write a changed working copy to the volume. Raises Conflict if the volume was changed by something else."""
        if self.is_saved(checkout):
            return
        volume, state = volume_of(self.settings(guest_id), key), self._local.read(Path(checkout.path))
        if not volume:
            raise Conflict(f"VM {guest_id} no longer has {key} on this node.")
        is_in_use = running and volume == checkout.volume
        if not is_in_use and _digest(await self.stored(key, volume)) not in (checkout.saved, checkout.saving):
            raise Conflict(f"{key} of VM {guest_id} ({volume}) differs from the state that the VM was started with.")
        await self._record(guest_id, key, Checkout(volume, checkout.path, checkout.saved, _digest(state)))
        await self._store(key, volume, state)
        await self._record(guest_id, key, Checkout(volume, checkout.path, _digest(state)))

    async def check_in(self, guest_id: int, key: str, checkout: Checkout) -> None:
        """After the VM has stopped: save its state, then delete the working copy."""
        try:
            await self.flush(guest_id, key, checkout, running=False)
        except Conflict as error:
            kept = await asyncio.to_thread(self._local.set_aside, guest_id, Path(checkout.path))
            log.warning("%s The local state is kept in %s.", error.message, kept)
        await self.discard(guest_id, key, checkout)

    async def discard(self, guest_id: int, key: str, checkout: Checkout) -> None:
        await asyncio.to_thread(self._local.remove, Path(checkout.path))
        await self._record(guest_id, key, None)

    async def _store(self, key: str, volume: str, state: bytes) -> None:
        await write_state(self._disks, volume, tpm_volume.pack(state) if key == TPM_DISK else state)

    async def _record(self, guest_id: int, key: str, checkout: Checkout | None) -> None:
        await asyncio.to_thread(self._local.record, guest_id, key, checkout)


def _digest(state: bytes) -> str:
    return hashlib.sha256(state.rstrip(b"\0")).hexdigest()
