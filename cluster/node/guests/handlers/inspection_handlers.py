"""Handlers for `qm showcmd`, `qm monitor`, `pvesm path` and the `rescan` commands. Only root may use them."""

from __future__ import annotations

import os
from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import partial

from cluster.control import guest_requests as requests
from cluster.control.command_requests import MonitorCommand, RescanVolumes, VolumePath
from cluster.errors import Changed, Conflict, NotFound, NotRunning
from cluster.guests import changes, snapshots
from cluster.guests.adoption import is_adopted
from cluster.guests.config import GuestConfig
from cluster.guests.domain import domain_xml
from cluster.guests.drives import owner_of
from cluster.guests.firmware import choose_ovmf
from cluster.guests.keys import Kind, is_drive
from cluster.guests.machine import describe
from cluster.guests.properties import parse_properties, render_properties, size_bytes, size_text
from cluster.hypervisor.base import Hypervisor
from cluster.node.access import require
from cluster.node.dispatch import handles
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.runtime.host import this_node
from cluster.node.guests.runtime.launcher import opened_volumes
from cluster.node.guests.runtime.power import PowerControl
from cluster.node.guests.tasks import GuestTasks
from cluster.node.guests.volumes.disks import Disks
from cluster.node.guests.volumes.unreferenced import unreferenced_disks, volume_sizes
from cluster.node.storage.watch import StorageWatch
from cluster.storage import names


@dataclass(frozen=True)
class InspectionHandlers:
    files: GuestFiles
    tasks: GuestTasks
    disks: Disks
    power: PowerControl
    hypervisor: Hypervisor
    storages: StorageWatch

    @handles(requests.ShowCommand, require.root)
    async def show_command(self, request: requests.ShowCommand) -> str:
        """Host devices and huge pages are assigned by a start, so they are left out."""
        self.files.check_vm(request.vmid)
        self.files.check_native(request.vmid)
        config = self.files.here(request.vmid).config
        changes.apply_pending(config)
        if request.snapshot:
            config.main = snapshots.settings_of(config, request.snapshot)
        sources = {volume: await self.disks.for_vm(volume) for volume in opened_volumes(config)}
        machine = describe(
            config, request.vmid, this_node(self.files, await self.hypervisor.abilities(), sources.__getitem__)
        )
        if machine.firmware.variables is not None:
            machine = replace(
                machine, firmware=replace(machine.firmware, ovmf=choose_ovmf(config.main, 0, os.path.exists))
            )
        return await self.hypervisor.command_line(domain_xml(machine, self.power.make_folder(request.vmid)))

    @handles(MonitorCommand, require.root)
    async def monitor(self, request: MonitorCommand) -> str:
        self.files.check_vm(request.vmid)
        if request.vmid not in await self.hypervisor.running():
            raise NotRunning(f"VM {request.vmid} not running")
        arguments = {"command-line": request.command.reveal()}
        return str(await self.hypervisor.monitor(request.vmid, "human-monitor-command", arguments) or "")

    @handles(VolumePath, require.root)
    async def volume_path(self, request: VolumePath) -> str:
        storage = self.storages.here(request.storage)
        try:
            return str((await self.disks.on_storage(storage.name, "look", name=request.volume))["path"])
        except NotFound:
            if storage.can.is_pool:
                raise
        place = names.place_of(request.volume)
        return os.path.join(names.folder_of(storage, place.content), place.file)

    @handles(RescanVolumes, require.root)
    async def rescan_containers(self, request: RescanVolumes) -> list[str]:
        return await self._rescan(Kind.CONTAINER, request)

    @handles(requests.RescanDisks, require.root)
    async def rescan_vms(self, request: requests.RescanDisks) -> list[str]:
        return await self._rescan(Kind.MACHINE, request)

    async def _rescan(self, kind: Kind, request: requests.RescanDisks | RescanVolumes) -> list[str]:
        """A guest whose config changes during the scan is skipped, because its volumes may have changed too."""
        guests = [self.files.here(each) for each in ([request.vmid] if request.vmid else self.files.own_ids())]
        lines: list[str] = []
        sizes = await volume_sizes(self.disks, self.storages.enabled(), kind, request.vmid, lines.append)
        loose = defaultdict(list)
        for volume in unreferenced_disks(self.disks.ownership, sizes):
            loose[owner_of(volume)].append(volume)
        for found in (each for each in guests if each.kind is kind and not is_adopted(each.config)):
            edit = partial(_rescanned, found.guest_id, sizes, loose[found.guest_id])
            try:
                if self.tasks.is_held(found.guest_id):
                    raise Conflict("a task is running")
                lines += (
                    edit(found.config)
                    if request.dryrun
                    else await self.files.change(found.guest_id, edit, request.user, found.digest)
                )
            except (Conflict, Changed, NotFound) as error:
                lines.append(f"WARN: {kind.title} {found.guest_id} is skipped: {error.message}")
        return lines


def _rescanned(guest_id: int, sizes: Mapping[str, int], loose: list[str], config: GuestConfig) -> list[str]:
    snapshots.check_unlocked(config)
    lines, guest = [], f"{config.kind.title} {guest_id}"
    default = "file" if config.kind is Kind.MACHINE else "volume"
    for key, volume in list(snapshots.volumes(config, config.main)):
        options = parse_properties(config.main[key], default)
        has_size = is_drive(key) or key.startswith(("rootfs", "mp"))
        if has_size and sizes.get(volume) and size_bytes(old := options.get("size", "0")) != sizes[volume]:
            config.main[key] = render_properties(options | {"size": (new := size_text(sizes[volume]))}, default)
            lines.append(f"{guest} ({key}): size of disk '{volume}' updated from {old} to {new}")
    for volume in loose:
        config.main[key := snapshots.free_unused(config.main)] = volume
        lines.append(f"{guest} add unreferenced volume '{volume}' as '{key}' to config")
    return lines
