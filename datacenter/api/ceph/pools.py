"""Ceph's pools and file systems."""

from __future__ import annotations

from typing import Annotated, Literal

import msgspec
from msgspec import Meta

from cluster.control import ceph_requests as requests
from cluster.control.preview_requests import Consequence
from datacenter.api.call import Call
from datacenter.api.ceph.common import MAY_AUDIT, NODE, CrushName, OfCephNode, Replicas, on_node, report, view
from datacenter.api.endpoint import Endpoint, OpenRow, Row

POOL, FS = "pool/{name}", "fs/{name}"
_STORAGE = " Adding or removing a storage also requires Datastore.Allocate on /storage."
Name = Annotated[
    str, Meta(max_length=128, pattern=r"\A[!-.0-9;-~]+\Z", description="a name without spaces, colons and slashes")
]
Size = Annotated[str, Meta(max_length=20, pattern=r"\A[0-9]+(?:\.[0-9]+)?[KMGT]?\Z", description="a size, like 500G")]
Coding = Annotated[str, Meta(max_length=400, description="like k=4,m=2")]


class OfCephPool(OfCephNode, kw_only=True):
    name: Name


class CephPoolStatusParameters(OfCephPool, kw_only=True):
    verbose: bool = False


class CephPoolParameters(OfCephPool, kw_only=True):
    size: Replicas | None = None
    min_size: Replicas | None = None
    pg_num: Annotated[int, Meta(ge=1, le=32768, description="a whole number from 1 to 32768")] | None = None
    pg_num_min: Annotated[int, Meta(ge=0, le=32768, description="a whole number from 0 to 32768")] | None = None
    pg_autoscale_mode: Literal["on", "off", "warn"] | None = None
    crush_rule: CrushName | None = None
    target_size: Size | None = None
    target_size_ratio: Annotated[float, Meta(ge=0, le=10**6, description="a number from 0 to 1000000")] | None = None
    application: Literal["rbd", "cephfs", "rgw"] | None = None


class CephNewPoolParameters(CephPoolParameters, kw_only=True):
    """`erasure-coding` creates the pools NAME-data and NAME-metadata, and by default a storage."""

    add_storages: bool | None = None
    erasure_coding: Coding = msgspec.field(default="", name="erasure-coding")


class CephPoolPreviewParameters(OfCephPool, kw_only=True):
    """With `new`, it previews the creation of a replicated pool."""

    size: Replicas | None = None
    min_size: Replicas | None = None
    crush_rule: CrushName | None = None
    new: bool = False


class CephPoolDestroyParameters(OfCephPool, kw_only=True):
    """`force` deletes it despite a storage or other objects, but never while it may contain disk images."""

    force: bool = False
    remove_storages: bool = False
    remove_ecprofile: bool = True


class CephFsParameters(OfCephPool, kw_only=True):
    pg_num: Annotated[int, Meta(ge=8, le=32768, description="a whole number from 8 to 32768")] | None = None
    add_storage: bool = msgspec.field(default=False, name="add-storage")


class CephFsDestroyParameters(OfCephPool, kw_only=True, rename="kebab"):
    """Its files must be deleted, and its storages disabled."""

    remove_storages: bool = False
    remove_pools: bool = False


class CephPool(OpenRow):
    pool: int
    pool_name: str
    type: str
    size: int
    min_size: int
    pg_num: int
    bytes_used: int
    percent_used: float


class CephPoolStatus(OpenRow):
    """`pg_num` is the requested number, which Ceph approaches gradually."""

    id: int
    name: str
    size: int
    min_size: int
    pg_num: int
    crush_rule: str


class CephPoolSubpath(Row):
    name: str


class CephFsRow(OpenRow):
    name: str
    data_pool: str
    metadata_pool: str


async def index(_call: Call, _params: OfCephPool) -> list[CephPoolSubpath]:
    return [CephPoolSubpath(name="status")]


ENDPOINTS = (
    report("pool", "List Ceph's pools.", list[CephPool]),
    on_node("POST", "pool", f"Create a pool.{_STORAGE}", requests.CreateCephPool, CephNewPoolParameters),
    Endpoint(
        "GET", f"{NODE}/{POOL}", "List the subpaths of this path.", index, MAY_AUDIT, OfCephPool, list[CephPoolSubpath]
    ),
    on_node(
        "GET",
        f"{POOL}/status",
        "Get a pool's settings.",
        requests.ShowCephPool,
        CephPoolStatusParameters,
        CephPoolStatus,
    ),
    on_node(
        "GET",
        f"{POOL}/preview",
        "Check what a change of a pool's size, minimum or rule would do.",
        requests.PreviewCephPool,
        CephPoolPreviewParameters,
        list[Consequence],
    ),
    on_node("PUT", POOL, "Change a pool's settings.", requests.ChangeCephPool, CephPoolParameters),
    on_node("DELETE", POOL, f"Delete an empty pool.{_STORAGE}", requests.DestroyCephPool, CephPoolDestroyParameters),
    view("fs", "List the CephFS file systems.", list[CephFsRow]),
    on_node("POST", FS, f"Create a CephFS file system.{_STORAGE}", requests.CreateCephFs, CephFsParameters),
    on_node("DELETE", FS, f"Delete an empty file system.{_STORAGE}", requests.DestroyCephFs, CephFsDestroyParameters),
)
