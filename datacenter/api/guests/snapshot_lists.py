"""The snapshots of all guests, and their bulk deletion. Proxmox VE has no such paths."""

from __future__ import annotations

import re
from typing import Annotated, Literal

from msgspec import Meta

from cluster.control.snapshot_requests import LISTED_MAX, ClusterSnapshots, DeleteSnapshots, NodeSnapshots, SnapshotRow
from cluster.errors import wrong_field
from cluster.message import Message
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Listed, Parameters
from datacenter.api.guests.vms import begun
from datacenter.api.permission import Within
from datacenter.api.types import Count, Filter, NodeName, Upid

ALL, OF_NODE, DELETE = "/cluster/snapshots", "/nodes/{node}/snapshots", "/nodes/{node}/delsnapshots"
VISIBLE = Within("Only the snapshots of guests with VM.Audit are listed.")
_SNAPSHOT = re.compile(r"([0-9]{1,9}):([A-Za-z0-9_-]{1,40})(?::([0-9]{1,12}))?")
GuestIds = Annotated[
    str,
    Meta(
        description="a comma-separated list of guest IDs",
        max_length=8192,
        pattern=r"\A(?:[0-9]{1,9}(?:,[0-9]{1,9})*)?\Z",
        extra={"list": True},
    ),
]
Snapshots = Annotated[
    str, Meta(description="a list of VMID:NAME or VMID:NAME:SNAPTIME", max_length=64 << 10, extra={"list": True})
]


class ClusterSnapshotsParameters(Parameters, kw_only=True):
    kind: Literal["old", "scheduled", "unscheduled"] | None = None
    search: Filter | None = None
    start: Count = 0
    limit: Annotated[int, Meta(ge=1, le=LISTED_MAX, description="a whole number from 1 to 2000")] = LISTED_MAX


class NodeSnapshotsParameters(Parameters, kw_only=True):
    node: NodeName
    vms: GuestIds = ""


class DeleteSnapshotsParameters(Parameters, kw_only=True):
    node: NodeName
    snapshots: Snapshots


async def of_cluster(call: Call, params: ClusterSnapshotsParameters) -> Listed:
    request = ClusterSnapshots(call.user, params.kind or "", params.search or "", params.start, params.limit)
    found = await gateway.call(request)
    return Listed(found["rows"], found["total"])


async def of_node(call: Call, params: NodeSnapshotsParameters) -> list[SnapshotRow]:
    return await gateway.call(NodeSnapshots(call.user, [int(each) for each in params.vms.split(",") if each]))


async def delete(call: Call, params: DeleteSnapshotsParameters) -> str:
    snapshots = []
    for text in params.snapshots.split(","):
        if (found := _SNAPSHOT.fullmatch(text.strip())) is None:
            raise wrong_field("snapshots", Message("must be a list of VMID:NAME or VMID:NAME:SNAPTIME"))
        snapshots.append((int(found[1]), found[2], int(found[3]) if found[3] else None))
    return await begun(DeleteSnapshots(call.user, snapshots))


ENDPOINTS = (
    Endpoint(
        "GET",
        ALL,
        "List the snapshots of all guests, oldest first.",
        of_cluster,
        VISIBLE,
        ClusterSnapshotsParameters,
        list[SnapshotRow],
    ),
    Endpoint(
        "GET",
        OF_NODE,
        "List the snapshots of a node's guests with their sizes.",
        of_node,
        VISIBLE,
        NodeSnapshotsParameters,
        list[SnapshotRow],
        on_node=True,
    ),
    Endpoint(
        "POST",
        DELETE,
        "Delete several snapshots of a node's guests.",
        delete,
        Within("Requires VM.Snapshot on each guest."),
        DeleteSnapshotsParameters,
        Upid,
        on_node=True,
    ),
)
