"""Apply config changes to a running VM."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import replace
from functools import partial

from cluster.errors import QuireError
from cluster.guests import nics
from cluster.guests.changes import Plan
from cluster.guests.config import GuestConfig
from cluster.guests.domain import device_xml
from cluster.guests.keys import is_drive
from cluster.guests.machine import Machine, describe
from cluster.guests.properties import parse_properties
from cluster.guests.source import Source
from cluster.hypervisor.base import Hypervisor
from cluster.node.guest_networks.vlans import VlanBridges
from cluster.node.guests.disks import Disks
from cluster.node.guests.files import GuestFiles
from cluster.node.guests.host import this_node
from cluster.node.guests.power import undo_all


class Hotplug:
    def __init__(self, files: GuestFiles, hypervisor: Hypervisor, disks: Disks, vlans: VlanBridges) -> None:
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
                if was is not None and becomes is not None and (is_drive(key) or nics.updates_in_place(was, becomes)):
                    await self._update(guest_id, key, old, new)
                else:
                    await self._replug(guest_id, key, old, new, undo)
            except QuireError as error:
                report(f"WARN: {key} is pending until the next start: {error.message}")
                refused.append(key)
                await undo_all(undo, report)
        return refused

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
                sources[volume] = await self._disks.source("/dev/cdrom" if volume == "cdrom" else volume)
        abilities = await self._hypervisor.abilities()
        node = this_node(self._files, abilities, lambda volume: sources.get(volume, Source(volume)))
        return describe(config, guest_id, node)
