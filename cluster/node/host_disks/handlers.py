"""Handlers and permission checks for this node's physical disks."""

from __future__ import annotations

from cluster.control import disk_requests as requests
from cluster.control.responses import TaskStarted
from cluster.errors import Conflict, wrong_field
from cluster.guests.ownership import references
from cluster.host_disks import inventory
from cluster.host_disks.facts import Collector, is_installed
from cluster.host_disks.inventory import Facts
from cluster.message import Message
from cluster.node.access import require
from cluster.node.access.directory import Directory
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles
from cluster.node.guests.files import GuestFiles
from cluster.node.host_disks import simulated
from cluster.node.host_disks.provisioning import DiskProvisioning
from cluster.node.options import Options
from cluster.node.tasks.task_runner import TaskRunner


def _may_create(
    rights: Rights, request: requests.CreateZfsPool | requests.CreateThinPool | requests.CreateDirectory
) -> None:
    rights.demand(request.user, "/", "Sys.Modify")
    if request.add_storage:
        rights.demand(request.user, "/storage", "Datastore.Allocate")


class HostDiskHandlers:
    def __init__(self, options: Options, guest_files: GuestFiles, directory: Directory, tasks: TaskRunner) -> None:
        self._is_real = options.engine == "corosync" and not options.simulated_hardware
        self._guest_files, self._collector = guest_files, Collector()
        self._provisioning = DiskProvisioning(options.name, self._facts, directory, tasks)

    @handles(requests.ListDisks, require.audit)
    async def list_disks(self, request: requests.ListDisks) -> list[requests.HostDisk]:
        facts, smart = await self._facts(), {}
        if not request.skipsmart and self._is_real:
            smart = await self._collector.smart_of_all(facts)
        elif not request.skipsmart:
            smart = {each.path: simulated.SMART for each in facts.disks}
        rows = inventory.rows(facts, smart, with_partitions=request.include_partitions)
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
        if not self._is_real or not is_installed("lvs"):
            return []
        fields = "lv_name,vg_name,lv_attr,lv_size,data_percent,lv_metadata_size,metadata_percent"
        return [
            {
                "lv": row["lv_name"],
                "vg": row["vg_name"],
                "lv_size": int(row["lv_size"]),
                "used": int(int(row["lv_size"]) * float(row["data_percent"] or 0) / 100),
                "metadata_size": int(row["lv_metadata_size"]),
                "metadata_used": int(int(row["lv_metadata_size"]) * float(row["metadata_percent"] or 0) / 100),
            }
            for row in await self._collector.scanner.lvm_report("lvs", fields)
            if row["lv_attr"].startswith("t")
        ]

    @handles(requests.ListZfsPools, require.audit)
    async def zfs_pools(self, request: requests.ListZfsPools) -> list[requests.ZfsPoolRow]:
        if not self._is_real or not is_installed("zpool"):
            return []
        output = await self._collector.scanner.run(
            "zpool", "list", "-Hp", "-o", "name,health,size,alloc,free,frag,dedup"
        )
        rows: list[requests.ZfsPoolRow] = []
        for name, health, *figures in (line.split("\t") for line in output.splitlines()):
            size, alloc, free, frag, dedup = (each.strip("-%x") or "0" for each in figures)  # a faulted pool has none
            rows.append(
                {
                    "name": name,
                    "health": health,
                    "size": int(size),
                    "alloc": int(alloc),
                    "free": int(free),
                    "frag": int(frag),
                    "dedup": float(dedup),
                }
            )
        return rows

    @handles(requests.CreateZfsPool, _may_create)
    async def create_zfs_pool(self, request: requests.CreateZfsPool) -> TaskStarted:
        return {"upid": await self._changing().zfs_pool(request)}

    @handles(requests.CreateThinPool, _may_create)
    async def create_thin_pool(self, request: requests.CreateThinPool) -> TaskStarted:
        return {"upid": await self._changing().thin_pool(request)}

    @handles(requests.CreateDirectory, _may_create)
    async def create_directory(self, request: requests.CreateDirectory) -> TaskStarted:
        return {"upid": await self._changing().directory(request)}

    @handles(requests.WipeDisk, require.root)
    async def wipe(self, request: requests.WipeDisk) -> TaskStarted:
        return {"upid": await self._changing().wipe(request)}

    def _changing(self) -> DiskProvisioning:
        if not self._is_real:
            raise Conflict(Message("The disks of a demo node are simulated and cannot be changed."))
        return self._provisioning

    async def _facts(self) -> Facts:
        if not self._is_real:
            return simulated.FACTS
        files = self._guest_files
        named = (each for guest_id in files.own_ids() for each in references(files.here(guest_id).config, guest_id))
        return await self._collector.facts(
            {each.volume: each.guest_id for each in named if each.volume.startswith("/dev/")}
        )
