"""Requests about the physical disks of the node that handles them. Sizes are in bytes."""

from __future__ import annotations

from typing import Literal, NotRequired, TypedDict

from cluster.control.request import Request
from cluster.control.responses import TaskStarted

RaidLevel = Literal["single", "mirror", "raid10", "raidz", "raidz2", "raidz3"]
Compression = Literal["on", "off", "gzip", "lz4", "lzjb", "zle", "zstd"]
Osds = TypedDict("Osds", {"osdid": int, "osdid-list": list[int] | None})


class HostDisk(Osds):
    """A disk or partition. `used` is absent for an empty disk, and `in_use` says why a disk cannot be erased.

    `former_osd` describes OSDs on it that neither run nor belong to this cluster's Ceph."""

    devpath: str
    size: int
    type: str
    gpt: int
    parent: NotRequired[str]
    vendor: NotRequired[str]
    model: NotRequired[str]
    serial: NotRequired[str]
    wwn: NotRequired[str]
    rpm: NotRequired[int]
    health: NotRequired[str]
    wearout: NotRequired[int | str]
    used: NotRequired[str]
    mounted: NotRequired[int]
    by_id_link: NotRequired[str]
    in_use: NotRequired[str]
    former_osd: NotRequired[str]


class UsageEntry(TypedDict):
    """A directory's `size` and `files` exclude what has an entry of its own."""

    path: str
    type: Literal["file", "directory"]
    size: int
    files: int
    volid: NotRequired[str]
    content: NotRequired[str]
    protected: NotRequired[int]  # 1 for a file of the configuration store


class DiskUsage(TypedDict):
    """`complete` is 0 if the scan reached its time limit. `inodes` is 0 if the file system has no fixed number."""

    mountpoint: str
    total: int
    used: int
    avail: int
    inodes: int
    inodes_avail: int
    complete: int
    entries: list[UsageEntry]


class SmartAttribute(TypedDict):
    id: str
    name: str
    flags: str
    value: int
    normalized: int
    worst: int
    threshold: int
    fail: str
    raw: str


class Smart(TypedDict):
    """`wearout` is the remaining life in percent."""

    health: str
    type: NotRequired[str]
    attributes: NotRequired[list[SmartAttribute]]
    text: NotRequired[str]
    wearout: NotRequired[int]


class ThinPoolRow(TypedDict):
    lv: str
    vg: str
    lv_size: int
    used: int
    metadata_size: int
    metadata_used: int


class ZfsPoolRow(TypedDict):
    name: str
    size: int
    alloc: int
    free: int
    frag: int
    dedup: float
    health: str


class Vdev(TypedDict):
    """A disk of a ZFS pool, or a group of them, with its error counts."""

    name: str
    msg: str
    leaf: int
    state: NotRequired[str]
    read: NotRequired[int]
    write: NotRequired[int]
    cksum: NotRequired[int]
    children: NotRequired[list[Vdev]]


class ZfsPoolStatus(TypedDict):
    name: str
    state: str
    errors: str
    leaf: int
    children: list[Vdev]
    status: NotRequired[str]
    action: NotRequired[str]
    scan: NotRequired[str]


class LvmSpace(TypedDict):
    name: str
    size: int
    free: int
    leaf: int


class VolumeGroup(LvmSpace):
    """`children` are its physical volumes."""

    lvcount: int
    children: list[LvmSpace]


class VolumeGroups(TypedDict):
    leaf: int
    children: list[VolumeGroup]


class DirectoryRow(TypedDict):
    unitfile: str
    path: str
    device: str
    type: str
    options: str


class ListDisks(Request[list[HostDisk]], tag="disks.list"):
    user: str
    include_partitions: bool = False
    skipsmart: bool = False
    type: str = ""


class ShowDiskUsage(Request[DiskUsage], tag="disks.usage"):
    """The largest files and directories on the file system of the state directory."""

    user: str


class DiskSmart(Request[Smart], tag="disks.smart"):
    user: str
    disk: str
    healthonly: bool = False


class ListThinPools(Request[list[ThinPoolRow]], tag="disks.lvmthin"):
    user: str


class ListZfsPools(Request[list[ZfsPoolRow]], tag="disks.zfs"):
    user: str


class ShowZfsPool(Request[ZfsPoolStatus], tag="disks.zfs-status"):
    user: str
    name: str


class ListVolumeGroups(Request[VolumeGroups], tag="disks.lvm"):
    user: str


class ListDirectories(Request[list[DirectoryRow]], tag="disks.directory"):
    user: str


class CreateZfsPool(Request[TaskStarted], tag="disks.create-zfs"):
    user: str
    name: str
    devices: list[str]
    raidlevel: RaidLevel
    ashift: int = 12
    compression: Compression = "on"
    add_storage: bool = False


class CreateThinPool(Request[TaskStarted], tag="disks.create-lvmthin"):
    user: str
    name: str
    device: str
    add_storage: bool = False


class CreateDirectory(Request[TaskStarted], tag="disks.create-directory"):
    user: str
    name: str
    device: str
    filesystem: Literal["ext4", "xfs"] = "ext4"
    add_storage: bool = False


class WipeDisk(Request[TaskStarted], tag="disks.wipe"):
    user: str
    disk: str


class DestroyPool(Request[TaskStarted], tag="disks.destroy-pool"):
    """A thin pool if there is a `volume_group`, otherwise a ZFS pool."""

    user: str
    name: str
    volume_group: str = ""
    cleanup_config: bool = False
    cleanup_disks: bool = False
