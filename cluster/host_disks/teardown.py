"""Decides whether a ZFS or thin pool is empty, and which storages and devices go with it. Pure."""

from __future__ import annotations

from collections.abc import Collection

from cluster.control.disk_requests import DestroyPool
from cluster.errors import Conflict, NotFound
from cluster.host_disks.inventory import Device, Facts, use_of
from cluster.host_disks.pools import Report
from cluster.storage.definition import Storage

LVM_FIELDS, ZFS_FIELDS = "lv_name,vg_name,lv_attr,pool_lv", "name,mounted,mountpoint"


def in_use(pool: str, reason: str) -> Conflict:
    return Conflict(f"Cannot destroy the pool {pool}: {reason}.")


def check_thin_pool(request: DestroyPool, report: Report) -> None:
    """Raises NotFound, Conflict."""
    name, group = request.name, request.volume_group
    volumes = {row["lv_name"]: row for row in report if row["vg_name"] == group}
    if name not in volumes or not volumes.pop(name)["lv_attr"].startswith("t"):
        raise NotFound(f"no such thin pool {group}/{name}")
    if inside := [each for each, row in volumes.items() if row["pool_lv"] == name]:
        raise in_use(name, f"it contains {inside[0]}. Move or delete its volumes first, including those in the trash")
    if request.cleanup_disks and volumes:
        raise in_use(name, f"its disks also hold {group}/{min(volumes)}. Omit cleanup-disks")


def only_mount_point(pool: str, listing: str) -> str:
    """Where the pool's only dataset is mounted. Raises Conflict if it has others, or snapshots."""
    datasets = {name: rest for name, *rest in (line.split("\t", 2) for line in listing.splitlines())}
    mounted, path = datasets.pop(pool)
    if datasets:
        raise in_use(
            pool, f"it contains {max(datasets)}. Move or delete its datasets first, including disks in the trash"
        )
    if mounted != "yes" or not path.startswith("/"):
        raise in_use(pool, "ZFS has not mounted it, so it may contain files. Mount it first")
    return path


def is_on_pool(storage: Storage, request: DestroyPool) -> bool:
    settings = storage.properties
    if request.volume_group:
        place = settings.get("vgname"), settings.get("thinpool")
        return storage.kind == "lvmthin" and place == (request.volume_group, request.name)
    return storage.kind == "zfspool" and settings.get("pool", "").partition("/")[0] == request.name


def members_of(request: DestroyPool, facts: Facts) -> set[str]:
    owners = facts.groups if request.volume_group else facts.pools
    return {path for path, owner in owners.items() if owner == (request.volume_group or request.name)}


def devices_to_wipe(members: Collection[str], facts: Facts) -> list[Device]:
    """A partition's disk is wiped only if ZFS partitioned it for itself. Raises Conflict."""
    found: dict[str, Device] = {}
    for disk in facts.disks:
        for device in (disk, *disk.partitions):
            others = [use_of(each, facts) for each in disk.partitions if each is not device]
            found[device.path] = disk if others == ["ZFS reserved"] else device
    if unknown := set(members) - found.keys():
        raise Conflict(f"Cannot wipe {min(unknown)}: it is not a disk or partition of this node. Omit cleanup-disks.")
    return [found[path] for path in sorted(members)]
