"""Requests for the cached state of Ceph. The types of the summary are in `cluster/ceph/summary_types.py`."""

from __future__ import annotations

from cluster.ceph.summary_types import Summary
from cluster.control.request import Request


class CephSummary(Request[Summary], tag="ceph_status.summary"):
    """Of the cluster behind `storage`. The default is the deployed cluster, or else the first Ceph storage."""

    user: str
    storage: str = ""


class CephFigures(Request[dict[str, float]], tag="ceph_status.figures"):
    """For Prometheus. Empty unless Quire has deployed Ceph."""
