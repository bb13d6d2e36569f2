"""Ceph's OSDs."""

from __future__ import annotations

from typing import Annotated, Any, Literal

import msgspec
from msgspec import Meta

from cluster.control import ceph_requests as requests
from cluster.control.ceph_requests import ChangeCephOsd
from cluster.control.preview_requests import Consequence
from datacenter.api.ceph.common import CrushName, OfCephNode, on_node, report
from datacenter.api.endpoint import Row
from datacenter.api.permission import AUDIT, ROOT
from datacenter.api.types import Count

OSD = "osd/{osdid}"
Device = Annotated[str, Meta(max_length=255, pattern=r"\A/dev/[!-~]+\Z", description="a device, like /dev/sdb")]
PerDevice = Annotated[int, Meta(ge=1, le=16, description="a whole number from 1 to 16")]


class CephOsdParameters(OfCephNode, kw_only=True):
    dev: Device
    db_dev: Device | None = None
    db_dev_size: Annotated[float, Meta(ge=1, le=2**20, description="a size of at least 1 GiB")] | None = None
    wal_dev: Device | None = None
    wal_dev_size: Annotated[float, Meta(ge=0.5, le=2**20, description="a size of at least 0.5 GiB")] | None = None
    encrypted: bool = False
    crush_device_class: CrushName | None = msgspec.field(default=None, name="crush-device-class")
    osds_per_device: PerDevice = msgspec.field(default=1, name="osds-per-device")


class OfCephOsd(OfCephNode, kw_only=True):
    osdid: Count


class CephOsdDestroyParameters(OfCephOsd, kw_only=True):
    cleanup: bool = False


class CephScrubParameters(OfCephOsd, kw_only=True):
    deep: bool = False


class CephVolumeParameters(OfCephOsd, kw_only=True):
    type: Literal["block", "db", "wal"] = "block"


class CephOsds(Row):
    """`root` is the CRUSH tree. An OSD has its usage only if the manager can be queried."""

    flags: str
    root: dict[str, Any]


class CephOsdMetadata(Row):
    osd: dict[str, Any]
    devices: list[dict[str, Any]]


ENDPOINTS = (
    report("osd", "List Ceph's OSDs.", CephOsds),
    on_node("POST", "osd", "Create an OSD on an empty disk.", requests.CreateCephOsd, CephOsdParameters, str, ROOT),
    on_node(
        "DELETE",
        OSD,
        "Destroy a stopped OSD, if all data is available without it.",
        requests.DestroyCephOsd,
        CephOsdDestroyParameters,
        permission=ROOT,
    ),
    on_node("POST", f"{OSD}/in", "Mark an OSD as in.", ChangeCephOsd, OfCephOsd, None, action="in"),
    on_node("POST", f"{OSD}/out", "Mark an OSD as out.", ChangeCephOsd, OfCephOsd, None, action="out"),
    on_node(
        "GET",
        f"{OSD}/out-preview",
        "Check what marking an OSD as out would do.",
        requests.PreviewCephOsdOut,
        OfCephOsd,
        list[Consequence],
    ),
    on_node("POST", f"{OSD}/scrub", "Scrub an OSD.", ChangeCephOsd, CephScrubParameters, None, action="scrub"),
    on_node("GET", f"{OSD}/metadata", "Get an OSD's details.", requests.ShowCephOsd, OfCephOsd, CephOsdMetadata, AUDIT),
    on_node(
        "GET",
        f"{OSD}/lv-info",
        "Get a logical volume of an OSD.",
        requests.ShowCephOsdVolume,
        CephVolumeParameters,
        requests.CephOsdVolume,
        AUDIT,
    ),
)
