"""Ceph's cluster-wide operations. All but `restart-bulk` are specific to Quire."""

from __future__ import annotations

from typing import Annotated, Literal

import msgspec
from msgspec import Meta

from cluster.control import ceph_operation_requests as requests
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.ceph.common import CrushName
from datacenter.api.endpoint import Endpoint, Parameters
from datacenter.api.pass_through import asks, listed
from datacenter.api.permission import AUDIT, ROOT, perm
from datacenter.api.types import Digest, NodeName, StorageId

CANDIDATES, OPERATION = "/cluster/ceph/candidates", "/cluster/ceph/operation"
DEPLOY, ADD_DISKS, REPLACE_DISK = "/cluster/ceph/deploy", "/cluster/ceph/add-disks", "/cluster/ceph/replace-disk"
ADD_NODE, RETIRE_NODE = "/cluster/ceph/add-node", "/cluster/ceph/retire-node"
RESTART, RESTART_NODE = "/cluster/ceph/restart-bulk", "/nodes/{node}/ceph/restart-bulk"
REVIEW = "/review"  # below each of the five changes, with the same parameters
MODIFY = perm("/", "Sys.Modify")
TIMEOUT_S = 150.0

Network = Annotated[str, Meta(max_length=64, description="a network in CIDR notation, like 10.0.0.0/24")]
DiskId = Annotated[str, Meta(min_length=1, max_length=80, description="a disk ID from /cluster/ceph/candidates")]
DiskIds = Annotated[
    str,
    Meta(
        max_length=32768,
        description="a comma-separated list of disk IDs from /cluster/ceph/candidates",
        extra={"list": True},
    ),
]
Replicas = Annotated[int, Meta(ge=1, le=7, description="a whole number from 1 to 7")]


class CephDeployParameters(Parameters, kw_only=True):
    """Ceph runs on the nodes of `disks`. `pool` also names the storage. `cephfs` adds the storage `cephfs`."""

    network: Network
    disks: DiskIds
    cluster_network: Network = msgspec.field(default="", name="cluster-network")
    pool: StorageId = "ceph"
    size: Replicas = 3
    min_size: Replicas = 2
    cephfs: bool = False
    encrypted: bool = False
    device_class: CrushName = msgspec.field(default="", name="crush-device-class")


class CephAddDisksParameters(Parameters, kw_only=True):
    """By default, the new OSDs are encrypted if any existing one is."""

    disks: DiskIds
    encrypted: bool | None = None
    device_class: CrushName = msgspec.field(default="", name="crush-device-class")


class CephAddNodeParameters(Parameters, kw_only=True):
    """By default, the node gets a monitor if there are fewer than three, or an even number."""

    name: NodeName
    disks: DiskIds = ""
    monitor: bool | None = None
    encrypted: bool | None = None
    device_class: CrushName = msgspec.field(default="", name="crush-device-class")


class CephReplaceDiskParameters(Parameters, kw_only=True):
    """`disk` is an empty disk in the same node. By default, it is encrypted like the old one."""

    osdid: Annotated[int, Meta(ge=0, le=2**31 - 1, description="a whole number of at least 0")]
    disk: DiskId
    encrypted: bool | None = None


class CephRetireNodeParameters(Parameters, kw_only=True):
    """`dead` confirms that an offline node will never return.

    `degraded` then accepts that the other nodes cannot restore its replicas, for example before it is reinstalled."""

    name: NodeName
    dead: bool = False
    degraded: bool = False


class CephOperationParameters(Parameters, kw_only=True):
    command: Literal["retry", "cancel"]
    id: Digest | None = None


class _RestartParameters(Parameters, kw_only=True, rename="kebab"):
    timeout: Annotated[int, Meta(ge=30, le=1800, description="a number of seconds from 30 to 1800")] = 600
    dry_run: bool = False
    force: bool = False
    only_outdated: bool = False


class CephClusterRestartParameters(_RestartParameters, kw_only=True):
    """The type `all` restarts monitors, managers, OSDs and metadata servers in that order, which finishes an upgrade.

    `force` starts despite health warnings. Each daemon still waits until it is safe to stop."""

    service_type: requests.ServiceType


class CephNodeRestartParameters(_RestartParameters, kw_only=True):
    """`resume` continues a restart that failed or was stopped."""

    node: NodeName
    service_type: Literal["osd"]
    set_noout: bool = True
    resume: bool = False


async def restart_node(call: Call, params: CephNodeRestartParameters) -> str:
    given = {name: value for name, value in msgspec.structs.asdict(params).items() if name != "node"}
    return await gateway.call(requests.RestartCephDaemons(**given, user=call.user, local=True), TIMEOUT_S)


def _change(
    path: str, kind: type[requests.Change], parameters: type[Parameters], summary: str, review_summary: str
) -> tuple[Endpoint, Endpoint]:
    def change(params: Parameters) -> requests.Change:
        given = msgspec.structs.asdict(params)
        if "disks" in given:
            given["disks"] = tuple(listed(given["disks"]))
        return kind(**given)

    async def start(call: Call, params: Parameters) -> str:
        return await gateway.call(requests.StartCephChange(change(params), call.user), TIMEOUT_S)

    async def review(call: Call, params: Parameters) -> requests.Review:
        return await gateway.call(requests.ReviewCephChange(change(params), call.user), TIMEOUT_S)

    return (
        Endpoint("POST", path, summary, start, ROOT, parameters, str),
        Endpoint("POST", path + REVIEW, review_summary, review, ROOT, parameters, requests.Review),
    )


ENDPOINTS = (
    Endpoint(
        "GET",
        CANDIDATES,
        "List the networks and disks of all nodes that Ceph can use.",
        asks(requests.ListCephCandidates, TIMEOUT_S),
        AUDIT,
        returns=requests.Candidates,
    ),
    *_change(
        DEPLOY,
        requests.Deploy,
        CephDeployParameters,
        "Deploy Ceph, with a pool and its storage.",
        "Check a Ceph deployment without changing anything.",
    ),
    *_change(
        ADD_DISKS,
        requests.AddDisks,
        CephAddDisksParameters,
        "Create OSDs on disks of any nodes.",
        "Check the addition of disks without changing anything.",
    ),
    *_change(
        REPLACE_DISK,
        requests.ReplaceDisk,
        CephReplaceDiskParameters,
        "Replace the disk of an OSD, and keep its ID.",
        "Check the replacement of a disk without changing anything.",
    ),
    *_change(
        ADD_NODE,
        requests.AddNode,
        CephAddNodeParameters,
        "Extend Ceph to another node of the cluster.",
        "Check the addition of a node without changing anything.",
    ),
    *_change(
        RETIRE_NODE,
        requests.RetireNode,
        CephRetireNodeParameters,
        "Move Ceph's data and services off a node, and destroy its OSDs.",
        "Check the retirement of a node without changing anything.",
    ),
    Endpoint(
        "GET",
        OPERATION,
        "Get the progress of the current or the last Ceph operation.",
        asks(requests.ReadCephOperation),
        perm("/", "Sys.Audit", "Datastore.Audit", any=True),
        returns=requests.OperationProgress | None,
    ),
    Endpoint(
        "PUT",
        OPERATION,
        "Retry or cancel the Ceph operation. Except for a restart, only root@pam may.",
        asks(requests.ControlCephOperation, TIMEOUT_S),
        MODIFY,
        CephOperationParameters,
        str,
    ),
    Endpoint(
        "POST",
        RESTART,
        "Restart the Ceph daemons of a type on all nodes, one at a time.",
        asks(requests.RestartCephDaemons, TIMEOUT_S),
        MODIFY,
        CephClusterRestartParameters,
        str,
    ),
    Endpoint(
        "POST",
        RESTART_NODE,
        "Restart the OSDs of a node, one at a time.",
        restart_node,
        MODIFY,
        CephNodeRestartParameters,
        str,
        on_node=True,
    ),
)
