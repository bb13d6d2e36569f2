"""Ceph's monitors, managers and metadata servers, and the start and stop of any daemon."""

from __future__ import annotations

from typing import Annotated, Literal

import msgspec
from msgspec import Meta

from cluster.control.ceph_requests import (
    CephSafety,
    CheckCephSafety,
    ControlCephDaemons,
    CreateCephService,
    DestroyCephService,
)
from datacenter.api.ceph.common import OfCephNode, on_node, report, view
from datacenter.api.endpoint import OpenRow
from datacenter.api.permission import AUDIT
from datacenter.api.types import Flag

_ID = r"[a-zA-Z0-9](?:[a-zA-Z0-9-]*[a-zA-Z0-9])?"
DaemonId = Annotated[
    str, Meta(max_length=63, pattern=rf"\A{_ID}\Z", description="a name of at most 63 letters, digits and dashes")
]
Service = Annotated[
    str,
    Meta(
        max_length=67,
        pattern=rf"\A(?:ceph(?:\.target)?|(?:mon|mgr|mds|osd)(?:\.{_ID})?)\Z",
        description="ceph.target, a type like osd, or a daemon like osd.0",
    ),
]
Addresses = Annotated[str, Meta(max_length=200, description="an IP address", extra={"list": True})]


class OfCephMonitor(OfCephNode, kw_only=True):
    name: DaemonId = msgspec.field(name="monid")


class CephMonitorParameters(OfCephMonitor, kw_only=True):
    mon_address: Addresses = msgspec.field(default="", name="mon-address")


class OfCephManager(OfCephNode, kw_only=True):
    name: DaemonId = msgspec.field(name="id")


class OfCephMds(OfCephNode, kw_only=True):
    name: DaemonId


class CephMdsParameters(OfCephMds, kw_only=True):
    hotstandby: bool = False


class CephStartParameters(OfCephNode, kw_only=True):
    service: Service | None = None


class CephStopParameters(CephStartParameters, kw_only=True):
    """Without `force`, it is refused if data would become unavailable or Ceph would lose its quorum.

    So is a restart that would break Ceph's upgrade order."""

    force: bool = False


class CephSafetyParameters(OfCephNode, kw_only=True):
    service: Literal["osd", "mon", "mds"]
    id: DaemonId
    action: Literal["stop", "destroy"]


class CephMonitor(OpenRow):
    name: str
    addr: str
    rank: int
    quorum: Flag


class CephDaemonRow(OpenRow):
    name: str
    state: str


ENDPOINTS = (
    report("mon", "List Ceph's monitors.", list[CephMonitor]),
    on_node(
        "POST",
        "mon/{monid}",
        "Create a monitor. The first one also creates a manager.",
        CreateCephService,
        CephMonitorParameters,
        kind="mon",
    ),
    on_node(
        "DELETE",
        "mon/{monid}",
        "Destroy a monitor, unless Ceph would lose its quorum.",
        DestroyCephService,
        OfCephMonitor,
        kind="mon",
    ),
    view("mgr", "List Ceph's managers.", list[CephDaemonRow]),
    on_node("POST", "mgr/{id}", "Create a manager.", CreateCephService, OfCephManager, kind="mgr"),
    on_node("DELETE", "mgr/{id}", "Destroy a manager.", DestroyCephService, OfCephManager, kind="mgr"),
    view("mds", "List Ceph's metadata servers.", list[CephDaemonRow]),
    on_node("POST", "mds/{name}", "Create a metadata server.", CreateCephService, CephMdsParameters, kind="mds"),
    on_node("DELETE", "mds/{name}", "Destroy a metadata server.", DestroyCephService, OfCephMds, kind="mds"),
    on_node(
        "POST", "start", "Start Ceph daemons of the node.", ControlCephDaemons, CephStartParameters, action="start"
    ),
    on_node("POST", "stop", "Stop Ceph daemons of the node.", ControlCephDaemons, CephStopParameters, action="stop"),
    on_node(
        "POST", "restart", "Restart Ceph daemons of the node.", ControlCephDaemons, CephStopParameters, action="restart"
    ),
    on_node(
        "GET",
        "cmd-safety",
        "Check whether a daemon can be stopped or destroyed now.",
        CheckCephSafety,
        CephSafetyParameters,
        CephSafety,
        AUDIT,
    ),
)
