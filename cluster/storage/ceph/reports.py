"""A Ceph cluster's status, pools, OSDs and monitors, in the shapes of Proxmox VE's API. Blocking."""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from typing import Any

from cluster.ceph import api_reports
from cluster.ceph.api_reports import Row
from cluster.errors import Unavailable
from cluster.storage.ceph.connection import command
from cluster.storage.definition import Storage


def report(storage: Storage, name: str) -> Any:
    return _REPORTS[name](storage)


def _status(storage: Storage) -> Row:
    health, monitors = command(storage, "health", detail="detail"), command(storage, "mon dump")
    return {**command(storage, "status"), "health": health, "monmap": monitors}


def _pools(storage: Storage) -> list[Row]:
    return api_reports.pools(*(command(storage, each) for each in ("osd dump", "df", "osd crush rule dump")))


def _osds(storage: Storage) -> Row:
    usage = []
    if command(storage, "status")["mgrmap"]["available"]:
        with contextlib.suppress(Unavailable):  # a key with the profile rbd may not query the manager
            usage = command(storage, "osd df")["nodes"]
    return api_reports.osd_tree(command(storage, "osd tree"), command(storage, "osd dump"), usage)


def _monitors(storage: Storage) -> list[Row]:
    return api_reports.monitors(command(storage, "mon dump"))


def _choices(storage: Storage) -> list[str]:
    """The pools or file systems that a storage of this type could use."""
    if storage.kind == "cephfs":
        return [each["name"] for each in command(storage, "fs ls")]
    pools = command(storage, "osd dump")["pools"]
    return [each["pool_name"] for each in pools if each["type"] == 1 and set(each["application_metadata"]) <= {"rbd"}]


_REPORTS: dict[str, Callable[[Storage], Any]] = {
    "status": _status,
    "pool": _pools,
    "osd": _osds,
    "mon": _monitors,
    "choices": _choices,
}
