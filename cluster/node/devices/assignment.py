"""Assigns host resources to a starting VM, follows its USB devices, and returns everything after it has stopped."""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import AsyncIterator, Callable
from functools import partial
from pathlib import Path

from cluster.devices import selection
from cluster.devices.model import PciDevice
from cluster.devices.simulated import SimulatedSysfs
from cluster.devices.sysfs import Sysfs
from cluster.errors import QuireError, TaskFailed
from cluster.guests.config import GuestConfig
from cluster.guests.host_resources import HostResource, host_resources
from cluster.guests.machine import Node, describe
from cluster.guests.passthrough import Assigned, UsbAddress
from cluster.guests.passthrough_xml import usb_xml
from cluster.guests.properties import is_true
from cluster.guests.source import Source
from cluster.hypervisor.absent import NoHypervisor
from cluster.hypervisor.base import Hypervisor
from cluster.hypervisor.libvirt import LibvirtHypervisor
from cluster.message import Message
from cluster.node.devices.claims import Claim, Claims
from cluster.node.devices.huge_pages import free_pages, reserve_pages
from cluster.node.devices.resolver import Resolver
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.tasks import Task

POLL_S = 2.0
_HARMLESS_DRIVERS = ("", "vfio-pci", "pci-stub")

log = logging.getLogger(__name__)


class HostDevices:
    """`folder` holds the records of running VMs."""

    def __init__(self, files: GuestFiles, hypervisor: Hypervisor, folder: Path) -> None:
        self._files, self._hypervisor = files, hypervisor
        self.sysfs = Sysfs() if isinstance(hypervisor, LibvirtHypervisor | NoHypervisor) else SimulatedSysfs()
        self.resolver = Resolver(files, self.sysfs)
        self._claims, self._lock, self._claimed = Claims(folder), asyncio.Lock(), asyncio.Event()
        self._failures: dict[int, str] = {}

    @contextlib.asynccontextmanager
    async def assigning(
        self, task: Task, guest_id: int, config: GuestConfig, *, memory_only: bool = False
    ) -> AsyncIterator[Assigned]:
        """Start the VM inside. `memory_only` is for one that continues from saved or migrated RAM."""
        resources = [] if memory_only else host_resources(config.main)
        if not resources and "hugepages" not in config.main and guest_id not in self._claims:
            yield Assigned()
            return
        async with self._lock:  # until QEMU has taken its huge pages, they look free
            await self._release(guest_id)
            await self._release_stopped()
            claim = self._claims[guest_id] = Claim()
            try:
                await self._claim(task, guest_id, config, resources)
                yield claim.assigned
            except Exception:
                with contextlib.suppress(QuireError):  # the watch retries
                    await self._release_stopped()
                raise
            finally:
                self._claimed.set()

    async def release_stopped(self, guest_id: int) -> None:
        if guest_id in self._claims:
            async with self._lock:
                await self._release_stopped()

    async def update_usb(self, guest_id: int, warn: Callable[[str], None]) -> None:
        """Apply the USB settings of a running VM. Raises TaskFailed."""
        async with self._lock:
            if not self._claims.get(guest_id, Claim()).has_usb_controller:
                raise TaskFailed(Message("The VM gets its USB controller when it starts with a USB device."))
            await self._follow_usb(guest_id, warn)

    async def watch(self) -> None:
        """Never returns. It idles while no VM has a host resource."""
        while True:
            self._claimed.clear()
            if not self._claims:
                await self._claimed.wait()
            await asyncio.sleep(POLL_S)
            with contextlib.suppress(QuireError):  # the node's status reports a hypervisor that does not respond
                await self.poll()

    async def poll(self) -> None:
        async with self._lock:
            await self._release_stopped()
            for guest_id in [each for each, claim in self._claims.items() if claim.has_usb_controller]:
                try:
                    await self._follow_usb(guest_id, lambda warning: None)
                    self._failures.pop(guest_id, None)
                except (QuireError, OSError) as error:
                    if self._failures.get(guest_id) != str(error):
                        log.warning("The USB devices of VM %d cannot be updated: %s", guest_id, error)
                    self._failures[guest_id] = str(error)

    async def _claim(self, task: Task, guest_id: int, config: GuestConfig, resources: list[HostResource]) -> None:
        claim = self._claims[guest_id]
        for each in (each for each in resources if each.kind == "dir"):
            claim.assigned.folders[each.key] = await self.resolver.directory(self.resolver.entries(each)[0])
        if usb := [each for each in resources if each.kind == "usb"]:
            claim.has_usb_controller, claim.assigned.usb = True, await self._wanted_usb(guest_id, usb, task.warn)
        try:
            await self._claim_pci(task, guest_id, [each for each in resources if each.kind == "pci"])
            if size := config.main.get("hugepages"):
                await asyncio.to_thread(
                    reserve_pages, self.sysfs, describe(config, guest_id, Node(Source)), size, claim
                )
                if is_true(config.main.get("keephugepages")):
                    claim.pages.clear()
            self._claims.save(guest_id)
        except OSError as error:
            raise TaskFailed(f"The host resources of VM {guest_id} cannot be prepared: {error}") from None

    async def _claim_pci(self, task: Task, guest_id: int, resources: list[HostResource]) -> None:
        """libvirt rebinds only the functions that the VM gets, but VFIO needs their whole group."""
        claim, others = self._claims[guest_id], self._claims.pci_holders(self.sysfs.mediated_parent)
        devices, taken = list[PciDevice](), list[PciDevice]()
        for each in resources:
            devices = await self.resolver.pci()
            functions = self.resolver.free_functions(each, devices, others, [one.address for one in taken])
            if type_ := each.options.get("mdev"):
                uuid = claim.assigned.mdev[each.key] = f"{each.number:08}-0000-0000-0000-{guest_id:012}"
                self._claims.save(guest_id)
                await asyncio.to_thread(self.sysfs.create_mediated, functions[0].address, type_, uuid)
            else:
                claim.assigned.pci[each.key] = [one.address for one in functions]
                taken += functions
        selection.check_combination(devices, taken, guest_id)
        for device in selection.group_of(devices, taken):
            if device not in taken and device.driver not in _HARMLESS_DRIVERS:
                task.log(f"Unbinding {device.address} from {device.driver}: it is in IOMMU group {device.group}.")
                claim.unbound.append(device.address)
                self._claims.save(guest_id)
                await asyncio.to_thread(self.sysfs.unbind, device.address)

    async def _wanted_usb(
        self, guest_id: int, resources: list[HostResource], warn: Callable[[str], None]
    ) -> dict[str, UsbAddress]:
        """Of several identical devices, each key keeps the one that it has."""
        current, entries = (
            self._claims[guest_id].assigned.usb,
            {one.key: self.resolver.entries(one) for one in resources},
        )
        devices = await asyncio.to_thread(self.sysfs.usb, {}, with_use=False)
        found = {
            key: [(one.bus, one.number) for one in selection.matching_usb(devices, each[0])]
            for key, each in entries.items()
        }
        wanted = {key: current[key] for key in found if current.get(key) in found[key]}
        busy = {
            one for other, claim in self._claims.items() if other != guest_id for one in claim.assigned.usb.values()
        }
        missing = [key for key in found if key not in wanted]
        if any(set(found[key]) - busy for key in missing):
            busy |= {(one.bus, one.number) for one in await self.resolver.usb() if one.host_use}
        for key in missing:
            if free := [each for each in found[key] if each not in busy and each not in wanted.values()]:
                wanted[key] = free[0]
            else:
                reason = "in use by the host or a VM" if found[key] else "not plugged in"
                warn(f"{key}: the device is {reason}. It is attached as soon as it is available.")
        return wanted

    async def _follow_usb(self, guest_id: int, warn: Callable[[str], None]) -> None:
        """libvirt knows a device by its number, which changes when it is plugged in again."""
        attached = self._claims[guest_id].assigned.usb
        wanted = await self._wanted_usb(guest_id, host_resources(self._files.settings(guest_id), "usb"), warn)
        for key, address in sorted(attached.items() - wanted.items()):
            children = await self._hypervisor.monitor(guest_id, "qom-list", {"path": "/machine/peripheral"})
            if not children or any(each["name"] == f"ua-{key}" for each in children):  # an earlier try may have worked
                await self._hypervisor.detach(guest_id, usb_xml(key, address))
            del attached[key]
            self._claims.save(guest_id)
        for key, address in sorted(wanted.items() - attached.items()):
            await self._hypervisor.attach(guest_id, usb_xml(key, address))
            attached[key] = address
            self._claims.save(guest_id)

    async def _release_stopped(self) -> None:
        for guest_id in self._claims.keys() - (await self._hypervisor.running()).keys():
            if not self._files.is_migrating(guest_id):
                await self._release(guest_id)

    async def _release(self, guest_id: int) -> None:
        if (claim := self._claims.get(guest_id)) is None:
            return
        steps = [
            *(partial(self.sysfs.remove_mediated, each) for each in claim.assigned.mdev.values()),
            *(partial(self.sysfs.probe, each) for each in claim.unbound),
            partial(free_pages, self.sysfs, claim),
        ]
        for step in steps:
            try:
                await asyncio.to_thread(step)
            except OSError as error:
                log.warning("A resource of VM %d could not be returned to the host: %s", guest_id, error)
        self._claims.remove(guest_id)
