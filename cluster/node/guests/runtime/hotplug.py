"""Apply config changes to a running VM."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import replace
from functools import partial
from typing import Any

from cluster.errors import QuireError, TaskFailed
from cluster.guests import nics
from cluster.guests.changes import Plan, allows_hotplug
from cluster.guests.config import GuestConfig
from cluster.guests.domain import device_xml
from cluster.guests.keys import is_drive, series_name
from cluster.guests.machine import Machine, describe
from cluster.guests.properties import parse_properties
from cluster.guests.source import Source
from cluster.hypervisor.base import Hypervisor
from cluster.message import Message
from cluster.node.devices.assignment import HostDevices
from cluster.node.guest_networks.vlans import VlanBridges
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.runtime.host import this_node
from cluster.node.guests.volumes.disks import Disks


class Hotplug:
    def __init__(
        self, files: GuestFiles, hypervisor: Hypervisor, disks: Disks, vlans: VlanBridges, devices: HostDevices
    ) -> None:
        self._devices = devices
        self._files, self._hypervisor, self._disks, self._vlans = files, hypervisor, disks, vlans

    async def apply(self, guest_id: int, before: GuestConfig, plan: Plan, report: Callable[[str], None]) -> list[str]:
        """Return the keys that could not be applied."""
        after = self._files.here(guest_id).config
        old, new = await self._described(guest_id, before), await self._described(guest_id, after)
        for warning in (*new.warnings, *new.notices):
            if warning.partition(":")[0] in plan.live:
                report(f"WARN: {warning}")
        refused = []
        for key, (was, becomes) in plan.live.items():
            undo: list[Callable[[], Awaitable[None]]] = []
            try:
                await self._vlans.prepare(after, lambda warning: report(f"WARN: {warning}"), key)
                if series_name(key) == "usb":
                    await self._devices.update_usb(guest_id, lambda warning: report(f"WARN: {warning}"))
                elif was is not None and becomes is not None and is_drive(key):
                    await self._update(guest_id, key, old, new)
                elif kept := await self._with_nic_in_place(guest_id, key, was, becomes, new):
                    await self._update(guest_id, key, old, kept)
                elif allows_hotplug(before.main, key) or allows_hotplug(after.main, key):
                    await self._replug(guest_id, key, old, new, undo)
                else:
                    raise TaskFailed(Message("The new bridge has another MTU, and network hotplug is disabled."))
            except QuireError as error:
                report(f"WARN: {key} is pending until the next start: {error.message}")
                refused.append(key)
                await _undo_all(undo, report)
        return refused

    async def _with_nic_in_place(
        self, guest_id: int, key: str, was: str | None, becomes: str | None, new: Machine
    ) -> Machine | None:
        """None if the device has to be replaced. A VirtIO NIC keeps the MTU with which it was plugged in."""
        if was is None or becomes is None or not key.startswith("net") or not nics.updates_in_place(was, becomes):
            return None
        (nic,) = (each for each in new.networks if each.key == key)
        if nic.model != "virtio" or not nic.bridge:
            return new
        mtu = await self._hypervisor.monitor(guest_id, "qom-get", {"path": f"ua-{key}", "property": "host_mtu"})
        mtu = mtu if isinstance(mtu, int) else nic.mtu
        moves = parse_properties(was).get("bridge") != parse_properties(becomes).get("bridge")
        if moves and (mtu or nics.DEFAULT_MTU) != (nic.mtu or nics.DEFAULT_MTU):
            return None
        return replace(new, networks=tuple(replace(each, mtu=mtu) if each is nic else each for each in new.networks))

    async def _update(self, guest_id: int, key: str, old: Machine, new: Machine) -> None:
        """libvirt requires the device's current boot index, which differs from the config's once another is gone."""
        index = None
        if key in new.boot:
            index = await self._hypervisor.monitor(guest_id, "qom-get", {"path": f"ua-{key}", "property": "bootindex"})
        order = {key: str(index)} if isinstance(index, int) and index > 0 else {}
        bridges = {network.bridge for network in (*old.networks, *new.networks) if network.key == key}
        if len(bridges) > 1:  # the link goes down and up, so that the guest requests an address in the new network
            down = replace(new, networks=tuple(replace(network, link_down=True) for network in new.networks))
            await self._hypervisor.change(guest_id, device_xml(down, key, order)[-1])
        await self._hypervisor.change(guest_id, device_xml(new, key, order)[-1])

    async def _replug(
        self, guest_id: int, key: str, old: Machine, new: Machine, undo: list[Callable[[], Awaitable[None]]]
    ) -> None:
        """Unplug the old device, if any, and plug in the new one, if any."""
        for xml in reversed(device_xml(old, key)):
            await self._hypervisor.detach(guest_id, xml)
            undo.append(partial(self._hypervisor.attach, guest_id, xml))
        for disk in new.disks:
            if disk.key == key and disk.iothread:
                await self._hypervisor.add_iothread(guest_id, disk.iothread)
        for xml in device_xml(new, key):
            await self._hypervisor.attach(guest_id, xml)
            undo.append(partial(self._hypervisor.detach, guest_id, xml))

    async def _described(self, guest_id: int, config: GuestConfig) -> Machine:
        sources: dict[str, Source] = {}
        for key, value in config.main.items():
            volume = parse_properties(value, "file").get("file", "none") if is_drive(key) else "none"
            if volume != "none":
                sources[volume] = await self._disks.for_vm("/dev/cdrom" if volume == "cdrom" else volume)
        abilities = await self._hypervisor.abilities()
        node = this_node(self._files, abilities, lambda volume: sources.get(volume, Source(volume)))
        return describe(config, guest_id, node)


async def _undo_all(undo: list[Callable[[], Awaitable[Any]]], report: Callable[[str], None]) -> None:
    """In reverse order. A failing step is logged and does not stop the others."""
    for each in reversed(undo):
        try:
            await each()
        except QuireError as error:
            report(f"WARN: rollback failed: {error.message}")
