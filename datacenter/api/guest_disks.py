"""/nodes/{node}/qemu/{vmid}: its disks made larger, moved and taken out; and what can be done with them as they are."""

from __future__ import annotations

from typing import Literal

import msgspec

from cluster.control import guest_requests as ask
from cluster.errors import InvalidInput
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Row
from datacenter.api.guests import AUDIT, GUEST, TASK_TIMEOUT_S, OfGuest, post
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


async def resize(call: Call, asked: ResizeParameters) -> str:
    request = ask.ResizeDisk(asked.vmid, asked.disk, asked.size, asked.digest or "", user=call.user)
    return str((await gateway.call(request))["upid"])


async def unlink(call: Call, asked: UnlinkParameters) -> None:
    request = ask.ChangeGuest(asked.vmid, delete=listed(asked.idlist), force=asked.force, user=call.user)
    await gateway.call(request, timeout_s=TASK_TIMEOUT_S)


async def move(call: Call, asked: MoveParameters) -> str:
    if (asked.storage is None) == (asked.target_vmid is None):
        raise InvalidInput(HEADLINE, fields={"storage": "either a storage or a target-vmid is needed"})
    request = ask.MoveDisk(
        asked.vmid, asked.disk, asked.storage or "", asked.format or "", asked.delete, asked.target_vmid,
        asked.target_disk or "", asked.digest or "", user=call.user,
    )  # fmt: skip
    return str((await gateway.call(request))["upid"])


async def feature(call: Call, asked: FeatureParameters) -> Feature:
    found = await gateway.call(ask.GuestFeature(asked.vmid, asked.feature, asked.snapname or "", user=call.user))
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
