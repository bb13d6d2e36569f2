"""Requests for Ceph's configuration, daemons, pools and flags, as in Proxmox VE. A change returns its task's UPID."""

from __future__ import annotations

from typing import Literal, NotRequired, TypedDict

from cluster.control.access_requests import Flag
from cluster.control.preview_requests import Consequence
from cluster.control.request import Request

Object = dict[str, object]
FlagName = Literal[
    "nobackfill", "nodeep-scrub", "nodown", "noin", "noout", "norebalance", "norecover", "noscrub", "notieragent",
    "noup", "pause",
]  # fmt: skip
ServiceKind = Literal["mon", "mgr", "mds"]
View = Literal["mgr", "mds", "fs", "rules", "crush", "releases", "cfg/raw", "cfg/db", "metadata", "versions"]


class CephFlag(TypedDict):
    name: str
    description: str
    value: Flag


class CephSafety(TypedDict):
    """Quire may allow the deletion of an OSD that Ceph does not call `safe`. `status` names the remaining copies."""

    safe: Flag
    allowed: Flag
    status: NotRequired[str]


class CephOsdDetails(TypedDict):
    osd: Object
    devices: list[Object]


class CephOsdVolume(TypedDict):
    creation_time: str
    lv_name: str
    lv_path: str
    lv_size: int
    lv_uuid: str
    vg_name: str


class CephReport(Request[Object | list[Object]], tag="ceph.report"):
    """Of the cluster behind `storage`; by default the deployed one, or that of the node's first Ceph storage."""

    user: str
    report: Literal["status", "pool", "osd", "mon"]
    storage: str = ""


class ReadCeph(Request[Object | list[Object] | str], tag="ceph.read"):
    user: str
    view: View


class ReadCephValues(Request[dict[str, dict[str, str]]], tag="ceph.values"):
    """Each is `section:name`."""

    user: str
    names: list[str]


class ReadCephLog(Request[list[str]], tag="ceph.log"):
    user: str
    node: str


class ReadCephFlags(Request[list[CephFlag]], tag="ceph.flags"):
    """Empty unless Ceph is deployed."""

    user: str


class SetCephFlags(Request[str], tag="ceph.flags.set"):
    user: str
    flags: dict[FlagName, bool] = {}


class SetCephFlag(Request[None], tag="ceph.flag.set"):
    user: str
    flag: FlagName
    value: bool


class InstallCeph(Request[str], tag="ceph.install"):
    """Refused unless apt offers the release `version`, if one is given."""

    user: str
    version: str = ""


class InitCeph(Request[None], tag="ceph.init"):
    user: str
    network: str = ""
    cluster_network: str = ""
    size: int | None = None
    min_size: int | None = None
    disable_cephx: bool = False


class UnlockCeph(Request[None], tag="ceph.unlock"):
    user: str
    gone_for_good: bool = False


class PurgeCeph(Request[str], tag="ceph.purge"):
    user: str
    logs: bool = False
    crash: bool = False
    force: bool = False


class ControlCephDaemons(Request[str], tag="ceph.daemons.control"):
    user: str
    action: Literal["start", "stop", "restart"]
    service: str = ""
    force: bool = False


class CheckCephSafety(Request[CephSafety], tag="ceph.safety"):
    user: str
    service: Literal["osd", "mon", "mds"]
    id: str
    action: Literal["stop", "destroy"]


class CreateCephService(Request[str], tag="ceph.service.create"):
    user: str
    kind: ServiceKind
    name: str
    mon_address: list[str] = []
    hotstandby: bool = False


class DestroyCephService(Request[str], tag="ceph.service.destroy"):
    user: str
    kind: ServiceKind
    name: str


class CreateCephOsd(Request[str], tag="ceph.osd.create"):
    """Sizes are in GiB."""

    user: str
    dev: str
    db_dev: str = ""
    db_dev_size: float = 0.0
    wal_dev: str = ""
    wal_dev_size: float = 0.0
    encrypted: bool = False
    crush_device_class: str = ""
    osds_per_device: int = 1


class DestroyCephOsd(Request[str], tag="ceph.osd.destroy"):
    user: str
    osdid: int
    cleanup: bool = False


class ChangeCephOsd(Request[None], tag="ceph.osd.change"):
    user: str
    osdid: int
    action: Literal["in", "out", "scrub"]
    deep: bool = False


class PreviewCephOsdOut(Request[list[Consequence]], tag="ceph.osd.preview-out"):
    user: str
    osdid: int


class ShowCephOsd(Request[CephOsdDetails], tag="ceph.osd.show"):
    user: str
    osdid: int


class ShowCephOsdVolume(Request[CephOsdVolume], tag="ceph.osd.volume"):
    user: str
    osdid: int
    type: Literal["block", "db", "wal"] = "block"


class ShowCephPool(Request[Object], tag="ceph.pool.show"):
    user: str
    name: str
    verbose: bool = False


class ChangeCephPool(Request[str], tag="ceph.pool.change"):
    user: str
    name: str
    size: int | None = None
    min_size: int | None = None
    pg_num: int | None = None
    pg_num_min: int | None = None
    pg_autoscale_mode: str | None = None
    crush_rule: str | None = None
    target_size: str | None = None
    target_size_ratio: float | None = None
    application: str | None = None


class CreateCephPool(ChangeCephPool, tag="ceph.pool.create"):
    add_storages: bool | None = None
    erasure_coding: str = ""


class PreviewCephPool(Request[list[Consequence]], tag="ceph.pool.preview"):
    """For a change, or for a `new` pool."""

    user: str
    name: str
    size: int | None = None
    min_size: int | None = None
    crush_rule: str | None = None
    new: bool = False


class DestroyCephPool(Request[str], tag="ceph.pool.destroy"):
    user: str
    name: str
    force: bool = False
    remove_storages: bool = False
    remove_ecprofile: bool = True


class CreateCephFs(Request[str], tag="ceph.fs.create"):
    user: str
    name: str
    pg_num: int | None = None
    add_storage: bool = False


class DestroyCephFs(Request[str], tag="ceph.fs.destroy"):
    user: str
    name: str
    remove_storages: bool = False
    remove_pools: bool = False
