"""Handlers and permission checks for this node's physical disks."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Callable, Sequence

from cluster.ceph.disks import Disk
from cluster.control import disk_requests as requests
from cluster.control.responses import TaskStarted
from cluster.errors import Conflict, NotFound, wrong_field
from cluster.host_disks import inventory, pools
from cluster.host_disks.facts import Collector, is_installed, mount_units
from cluster.host_disks.inventory import Facts
from cluster.message import Message
from cluster.model import Node
from cluster.node.access import require
from cluster.node.access.directory import Directory
from cluster.node.access.rights import Rights
from cluster.node.ceph.loader import CephLoader
from cluster.node.dispatch import handles
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.runtime.device_paths import device_paths
from cluster.node.host_disks import loop_disks, simulated
from cluster.node.host_disks.pool_removal import PoolRemoval
from cluster.node.host_disks.provisioning import DiskProvisioning
from cluster.node.options import Options
from cluster.node.tasks.task_runner import TaskContext, TaskRunner


def _may_create(
    rights: Rights, request: requests.CreateZfsPool | requests.CreateThinPool | requests.CreateDirectory
) -> None:
    rights.demand(request.user, "/", "Sys.Modify")
    if request.add_storage:
        rights.demand(request.user, "/storage", "Datastore.Allocate")


def _may_destroy(rights: Rights, request: requests.DestroyPool) -> None:
    rights.demand(request.user, "/", "Sys.Modify")
    if request.cleanup_config:
        rights.demand(request.user, "/storage", "Datastore.Allocate")


class HostDiskHandlers:
    def __init__(
        self,
        options: Options,
        guest_files: GuestFiles,
        directory: Directory,
        tasks: TaskRunner,
        rights: Rights,
        nodes: Callable[[], Sequence[Node]],
        ceph: CephLoader,
    ) -> None:
        self._ceph, self._tasks = ceph, tasks
        self._options, self._node, self._rights = options, options.name, rights
        self._is_real = options.engine == "corosync" and not (options.simulated_hardware or options.ceph_devices)
        self._guest_files, self._collector = guest_files, Collector()
        self._provisioning = DiskProvisioning(options.name, self._facts, directory, tasks)
        self._removal = PoolRemoval(
            self._provisioning, self._collector.scanner, self._facts, guest_files, nodes, directory, tasks
        )

    @handles(requests.ListDisks, require.active_user)
    async def list_disks(self, request: requests.ListDisks) -> list[requests.HostDisk]:
        if not self._rights.may(request.user, "/", "Sys.Audit"):
            self._rights.demand(request.user, f"/nodes/{self._node}", "Sys.Audit")
        facts, smart = await self._facts(), {}
        if not request.skipsmart and self._is_real:
            smart = await self._collector.smart_of_all(facts)
        elif not request.skipsmart:
            smart = {each.path: simulated.SMART for each in facts.disks}
        rows = list(inventory.rows(facts, smart, with_partitions=request.include_partitions))
        former = await self._former_osds(facts)
        for row in (each for each in rows if each["devpath"] in former):
            row.pop("in_use", None)
            row["former_osd"] = former[row["devpath"]][1]
        return [each for each in rows if request.type != "unused" or "used" not in each]

    @handles(requests.DiskSmart, require.audit)
    async def smart(self, request: requests.DiskSmart) -> requests.Smart:
        disks = (await self._facts()).disks
        disk = next((each for each in disks if request.disk in (each.path, inventory.stable_path(each))), None)
        if disk is None:
            raise wrong_field("disk", Message("is not a disk of this node"))
        smart = await self._collector.smart(disk.path) if self._is_real else simulated.SMART
        return {"health": smart["health"]} if request.healthonly else smart

    @handles(requests.ListThinPools, require.audit)
    async def thin_pools(self, request: requests.ListThinPools) -> list[requests.ThinPoolRow]:
        return pools.thin_pools(await self._lvm_report("lvs", pools.THIN_FIELDS))

    @handles(requests.ListVolumeGroups, require.audit)
    async def volume_groups(self, request: requests.ListVolumeGroups) -> requests.VolumeGroups:
        return pools.volume_groups(await self._lvm_report("pvs", pools.GROUP_FIELDS))

    @handles(requests.ListDirectories, require.audit)
    async def directories(self, request: requests.ListDirectories) -> list[requests.DirectoryRow]:
        return pools.directories(await asyncio.to_thread(mount_units)) if self._is_real else []

    @handles(requests.ListZfsPools, require.audit)
    async def zfs_pools(self, request: requests.ListZfsPools) -> list[requests.ZfsPoolRow]:
        return await self._zfs_pools()

    @handles(requests.ShowZfsPool, require.audit)
    async def zfs_pool(self, request: requests.ShowZfsPool) -> requests.ZfsPoolStatus:
        if request.name not in (each["name"] for each in await self._zfs_pools()):
            raise NotFound(f"ZFS pool '{request.name}' does not exist")
        return pools.zfs_status(await self._collector.scanner.run("zpool", "status", "-Pp", request.name))

    @handles(requests.CreateZfsPool, _may_create)
    async def create_zfs_pool(self, request: requests.CreateZfsPool) -> TaskStarted:
        return {"upid": await self._changing().zfs_pool(request)}

    @handles(requests.CreateThinPool, _may_create)
    async def create_thin_pool(self, request: requests.CreateThinPool) -> TaskStarted:
        return {"upid": await self._changing().thin_pool(request)}

    @handles(requests.CreateDirectory, _may_create)
    async def create_directory(self, request: requests.CreateDirectory) -> TaskStarted:
        return {"upid": await self._changing().directory(request)}

    @handles(requests.DestroyPool, _may_destroy)
    async def destroy_pool(self, request: requests.DestroyPool) -> TaskStarted:
        self._check_real()
        return {"upid": await self._removal.start(request)}

    @handles(requests.WipeDisk, require.root)
    async def wipe(self, request: requests.WipeDisk) -> TaskStarted:
        path, facts = await asyncio.to_thread(os.path.realpath, request.disk), await self._facts()
        device = next((each for each in facts.disks if each.path == path), None)
        if device is None or (former := (await self._former_osds(facts)).get(path)) is None:
            return {"upid": await self._changing().wipe(request)}

        async def work(task: TaskContext) -> None:
            await (await self._ceph.load()).ceph.former_osds.wipe(former[0], task.log)
            if self._is_real:  # a partition table may remain
                await self._provisioning.wipe_unused(task, device)

        return {"upid": self._tasks.start("wipedisk", device.name, request.user, work)}

    async def _former_osds(self, facts: Facts) -> dict[str, tuple[Disk, str]]:
        """By path, each disk that holds only former OSDs, and a description of them."""
        if not any(each.startswith("ceph") for each in facts.groups.values()):
            return {}
        ceph = (await self._ceph.load()).ceph
        disks = {each.path: each for each in await ceph.host.disks()}
        former = await ceph.former_osds.among(list(disks.values()))
        return {path: (disks[path], content) for path, content in former.items()}

    async def _lvm_report(self, program: str, fields: str) -> pools.Report:
        if not self._is_real or not is_installed(program):
            return []
        return await self._collector.scanner.lvm_report(program, fields)

    async def _zfs_pools(self) -> list[requests.ZfsPoolRow]:
        if not self._is_real or not is_installed("zpool"):
            return []
        return pools.zfs_pools(await self._collector.scanner.run("zpool", "list", "-Hp", "-o", pools.ZFS_FIELDS))

    def _changing(self) -> DiskProvisioning:
        self._check_real()
        return self._provisioning

    def _check_real(self) -> None:
        if not self._is_real:
            raise Conflict(Message("The disks of a demo node are simulated and cannot be changed."))

    async def _facts(self) -> Facts:
        if loops := self._options.ceph_devices:
            return await loop_disks.facts(self._node, loops)
        if not self._is_real:
            return simulated.facts(self._options)
        return await self._collector.facts(device_paths(self._guest_files, with_snapshots=True))
