"""Requests for the metrics that external collectors pull. Each reading is a response, to keep responses small."""

from __future__ import annotations

from typing import TypedDict

from cluster.control.request import Request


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
