"""/nodes/{node}/disks: a node's physical disks, their health, and new storages on them."""

from __future__ import annotations

from typing import Annotated, Any, Literal

from msgspec import Meta, field

from cluster.control import disk_requests as requests
from cluster.control.request import Request
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Handler, Parameters
from datacenter.api.pass_through import asks
from datacenter.api.permission import AUDIT, NODE_OR_CLUSTER_AUDIT, ROOT, perm
from datacenter.api.types import NodeName, StorageId

LOOK_S = 60.0
_DEVICE = r"/dev/[A-Za-z0-9_.:+@/-]+"
Device = Annotated[str, Meta(pattern=rf"\A{_DEVICE}\Z", max_length=300, description="a device path, like /dev/sdb")]
Devices = Annotated[
    str,
    Meta(
        pattern=rf"\A{_DEVICE}(?:[,; ]+{_DEVICE})*\Z",
        max_length=16384,
        description="a comma-separated list of device paths",
        extra={"list": True},
    ),
]
Ashift = Annotated[int, Meta(ge=9, le=16, description="the sector size as a power of two, from 9 to 16")]


class OfNode(Parameters, kw_only=True):
    node: NodeName


class DiskListParameters(OfNode, kw_only=True):
    include_partitions: bool = field(default=False, name="include-partitions")
    skipsmart: bool = False
    type: Literal["unused"] | None = None


class OneDisk(OfNode, kw_only=True):
    disk: Device


class SmartParameters(OneDisk, kw_only=True):
    healthonly: bool = False


class OnePool(OfNode, kw_only=True):
    name: StorageId


class NewOnDisks(OnePool, kw_only=True):
    add_storage: bool = False


class NewZfsPool(NewOnDisks, kw_only=True):
    devices: Devices
    raidlevel: requests.RaidLevel
    ashift: Ashift = 12
    compression: requests.Compression = "on"


class NewThinPool(NewOnDisks, kw_only=True):
    device: Device


class NewDirectory(NewThinPool, kw_only=True):
    filesystem: Literal["ext4", "xfs"] = "ext4"


class DestroyedPool(OnePool, kw_only=True):
    """`cleanup-config` removes the pool's storages from this node, and requires Datastore.Allocate on /storage.
    `cleanup-disks` wipes its disks."""

    cleanup_config: bool = field(default=False, name="cleanup-config")
    cleanup_disks: bool = field(default=False, name="cleanup-disks")


class DestroyedThinPool(DestroyedPool, kw_only=True):
    volume_group: StorageId = field(name="volume-group")


def _starts(request: type[Request]) -> Handler:
    ask = asks(request, LOOK_S)

    async def handler(call: Call, parameters: Any) -> str:
        return str((await ask(call, parameters))["upid"])

    return handler


_DISKS = "/nodes/{node}/disks"
_MODIFY = perm("/", "Sys.Modify")
_ALSO = " With `add_storage`, which requires Datastore.Allocate on /storage, it is also added as a storage."


def _get(
    path: str, summary: str, request: type[Request], returns: Any, parameters: type[Parameters] = OfNode
) -> Endpoint:
    return Endpoint("GET", _DISKS + path, summary, asks(request, LOOK_S), AUDIT, parameters, returns, on_node=True)


ENDPOINTS: tuple[Endpoint, ...] = (
    Endpoint(
        "GET",
        f"{_DISKS}/list",
        "List the node's disks.",
        asks(requests.ListDisks, LOOK_S),
        NODE_OR_CLUSTER_AUDIT,
        DiskListParameters,
        list[requests.HostDisk],
        on_node=True,
    ),
    Endpoint(
        "GET",
        f"{_DISKS}/usage",
        "List the largest files and directories on the file system of the node's state directory.",
        asks(requests.ShowDiskUsage, LOOK_S),
        perm("/nodes/{node}", "Sys.Modify"),
        OfNode,
        requests.DiskUsage,
        on_node=True,
    ),
    _get("/smart", "Get the SMART health of a disk.", requests.DiskSmart, requests.Smart, SmartParameters),
    _get("/lvm", "List the LVM volume groups.", requests.ListVolumeGroups, requests.VolumeGroups),
    _get("/lvmthin", "List the LVM thin pools.", requests.ListThinPools, list[requests.ThinPoolRow]),
    _get("/directory", "List the mount units for /mnt/pve.", requests.ListDirectories, list[requests.DirectoryRow]),
    _get("/zfs", "List the ZFS pools.", requests.ListZfsPools, list[requests.ZfsPoolRow]),
    _get("/zfs/{name}", "Get the state of a ZFS pool's disks.", requests.ShowZfsPool, requests.ZfsPoolStatus, OnePool),
    Endpoint(
        "POST",
        f"{_DISKS}/zfs",
        f"Create a ZFS pool on empty disks.{_ALSO}",
        _starts(requests.CreateZfsPool),
        _MODIFY,
        NewZfsPool,
        str,
        on_node=True,
    ),
    Endpoint(
        "POST",
        f"{_DISKS}/lvmthin",
        f"Create an LVM thin pool on an empty disk.{_ALSO}",
        _starts(requests.CreateThinPool),
        _MODIFY,
        NewThinPool,
        str,
        on_node=True,
    ),
    Endpoint(
        "POST",
        f"{_DISKS}/directory",
        f"Create a file system on an empty disk, and mount it at /mnt/pve/NAME.{_ALSO}",
        _starts(requests.CreateDirectory),
        _MODIFY,
        NewDirectory,
        str,
        on_node=True,
    ),
    Endpoint(
        "DELETE",
        f"{_DISKS}/zfs/{{name}}",
        "Destroy a ZFS pool that has no datasets, snapshots or files.",
        _starts(requests.DestroyPool),
        _MODIFY,
        DestroyedPool,
        str,
        on_node=True,
    ),
    Endpoint(
        "DELETE",
        f"{_DISKS}/lvmthin/{{name}}",
        "Destroy an LVM thin pool that has no volumes.",
        _starts(requests.DestroyPool),
        _MODIFY,
        DestroyedThinPool,
        str,
        on_node=True,
    ),
    Endpoint(
        "PUT",
        f"{_DISKS}/wipedisk",
        "Erase the partition table and the signatures of a disk that is not in use.",
        _starts(requests.WipeDisk),
        ROOT,
        OneDisk,
        str,
        on_node=True,
    ),
)
