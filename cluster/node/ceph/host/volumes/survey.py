"""Reads the host's disks and logical volumes, and checks them for a new OSD."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Callable, Mapping
from pathlib import Path

from cluster.ceph.disks import Disk, OsdSpec
from cluster.errors import Conflict, NotFound
from cluster.host_disks.facts import Collector, is_installed
from cluster.host_disks.inventory import Facts
from cluster.message import Message
from cluster.node.ceph.host.volumes import layout
from cluster.node.ceph.host.volumes.lvm import LV_FIELDS, PV_FIELDS, Lvm, parse
from cluster.node.host_disks import guard

BOOT_ID = Path("/proc/sys/kernel/random/boot_id")


class Survey:
    def __init__(self, guest_paths: Callable[[], Mapping[str, int]]) -> None:
        self._guest_paths, self._collector = guest_paths, Collector()

    async def lvm(self) -> Lvm:
        report = self._collector.scanner.lvm_report
        physical = await report("pvs", PV_FIELDS) if is_installed("pvs") else []
        return parse(physical, await report("lvs", LV_FIELDS) if physical else [])

    async def disks(self) -> list[Disk]:
        return (await self._read())[0]

    async def disk(self, path: str) -> Disk:
        resolved = await asyncio.to_thread(os.path.realpath, path)
        for disk in await self.disks():
            if disk.path == resolved:
                return disk
        raise NotFound(Message("{device} is not a whole disk of this node.", device=path))

    async def plan(self, spec: OsdSpec, fsid: str) -> list[layout.NewVolume]:
        """Raises Conflict."""
        disks, facts, lvm = await self._read()
        planned = layout.plan(spec, disks, lvm, fsid)
        devices = {each.path: each for each in facts.disks}
        for device in (devices[each.disk] for each in planned if each.is_first):
            if reason := await guard.obstacle(device, facts):
                raise Conflict(reason)
            if used := guard.content(device, facts, await self._collector.scanner.run(*guard.PROBE, device.path)):
                raise Conflict(layout.holds_data(device.path, used))
        return planned

    async def _read(self) -> tuple[list[Disk], Facts, Lvm]:
        facts = await self._collector.facts(self._guest_paths())
        lvm, boot_id = await self.lvm() if facts.groups else Lvm(), BOOT_ID.read_text().strip()
        return [layout.describe(each, facts, lvm, boot_id) for each in facts.disks], facts, lvm
