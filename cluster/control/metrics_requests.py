"""Requests for the metrics that collectors pull, and for metric servers.

Each reading is a response, to keep responses small.
"""

from __future__ import annotations

from typing import TypedDict

import msgspec

from cluster.control.request import Request
from cluster.secret import Secret


class Reading(TypedDict):
    """`nodes` has the values by node, object ID and metric. An offline node has no objects."""

    time_s: int
    local_node: str
    nodes: dict[str, dict[str, dict[str, float]]]


class CurrentMetrics(Request[Reading], tag="metrics.current"):
    user: str


class EarlierMetrics(Request[Reading | None], tag="metrics.earlier"):
    """The newest recorded reading before that time."""

    user: str
    before_s: int


class MetricServerList(Request[dict[str, dict[str, str | int]]], tag="metrics.servers"):
    """The options of each server, by name."""

    user: str


class SetMetricServer(Request[None], tag="metrics.server.set"):
    """With `type` it adds a server. Without `token`, the stored one is kept."""

    user: str
    id: str
    values: dict[str, str]
    token: Secret | None = None
    type: str = ""
    delete: list[str] = msgspec.field(default_factory=list)
    digest: str = ""


class RemoveMetricServer(Request[None], tag="metrics.server.remove"):
    user: str
    id: str
