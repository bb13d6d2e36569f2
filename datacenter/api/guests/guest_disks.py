"""/nodes/{node}/qemu/{vmid}: resizing, moving and detaching disks."""

from __future__ import annotations

from typing import Literal

import msgspec

from cluster.control import guest_requests as requests
from cluster.errors import InvalidInput
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Row
from datacenter.api.guests.vms import AUDIT, GUEST, TASK_TIMEOUT_S, OfGuest, begun, post
from datacenter.api.parameters import HEADLINE
from datacenter.api.pass_through import listed
from datacenter.api.permission import perm
from datacenter.api.types import Count, Digest, Flag, GuestId, StorageId, Upid, WordList

DISK = perm("/vms/{vmid}", "VM.Config.Disk")


class ResizeParameters(OfGuest, kw_only=True):
    disk: str
    size: str
    digest: Digest | None = None
    skiplock: bool = False


class UnlinkParameters(OfGuest, kw_only=True):
    idlist: WordList
    force: bool = False


class MoveParameters(OfGuest, kw_only=True):
    """To `storage`, or to another guest."""

    disk: str
    storage: StorageId | None = None
    format: Literal["raw", "qcow2", "vmdk"] | None = None
    delete: bool = False
    digest: Digest | None = None
    bwlimit: Count | None = None
    target_vmid: GuestId | None = msgspec.field(default=None, name="target-vmid")
    target_disk: str | None = msgspec.field(default=None, name="target-disk")
    target_digest: Digest | None = msgspec.field(default=None, name="target-digest")


class FeatureParameters(OfGuest, kw_only=True):
    feature: Literal["snapshot", "clone", "copy"]
    snapname: str | None = None


class Feature(Row, kw_only=True):
    has: Flag = msgspec.field(name="hasFeature")
    nodes: list[str]


async def resize(call: Call, params: ResizeParameters) -> str:
    return await begun(
        requests.ResizeDisk(
            params.vmid, params.disk, params.size, params.digest or "", user=call.user, skip_lock=params.skiplock
        )
    )


async def unlink(call: Call, params: UnlinkParameters) -> None:
    request = requests.ChangeGuest(params.vmid, delete=listed(params.idlist), force=params.force, user=call.user)
    await gateway.call(request, timeout_s=TASK_TIMEOUT_S)


async def move(call: Call, params: MoveParameters) -> str:
    if (params.storage is None) == (params.target_vmid is None):
        raise InvalidInput(HEADLINE, fields={"storage": "either a storage or a target-vmid is needed"})
    request = requests.MoveDisk(
        params.vmid, params.disk, params.storage or "", params.format or "", params.delete, params.target_vmid,
        params.target_disk or "", params.digest or "", call.user, params.bwlimit, params.target_digest or "",
    )  # fmt: skip
    return await begun(request)


async def feature(call: Call, params: FeatureParameters) -> Feature:
    found = await gateway.call(
        requests.GuestFeature(params.vmid, params.feature, params.snapname or "", user=call.user)
    )
    return Feature(has=1 if found["has"] else 0, nodes=found["nodes"])


ENDPOINTS = (
    Endpoint(
        "PUT", f"{GUEST}/resize", "Increase the size of a disk.", resize, DISK, ResizeParameters, Upid, on_node=True,
    ),
    Endpoint("PUT", f"{GUEST}/unlink", "Detach disks from a VM.", unlink, DISK, UnlinkParameters, on_node=True),
    post("/move_disk", "Move a disk to another storage or VM.", move, DISK, MoveParameters),
    Endpoint("GET", f"{GUEST}/feature", "Check whether a VM supports snapshots, cloning or copying.", feature, AUDIT,
             FeatureParameters, Feature, on_node=True),
)  # fmt: skip
