"""/cluster/metrics/export: the metrics of nodes, guests and storages, for collectors that pull them."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Literal

from cluster.control.metrics_requests import CurrentMetrics, EarlierMetrics, Reading
from cluster.errors import wrong_field
from cluster.message import Message
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Parameters, Row
from datacenter.api.pass_through import listed
from datacenter.api.permission import AUDIT
from datacenter.api.types import NameList, Time

_COUNTERS = frozenset({"net_in", "net_out", "disk_read", "disk_write"})


class MetricsExportParameters(Parameters, kw_only=True, rename="kebab"):
    """`history` adds a reading for each of the last 30 minutes. Only readings after `start-time` are returned."""

    history: bool = False
    local_only: bool = False
    node_list: NameList | None = None
    start_time: Time = 0


class ExportedMetric(Row, kw_only=True):
    id: str
    metric: str
    timestamp: int
    type: Literal["gauge", "derive"]
    value: float


class ExportedMetrics(Row, kw_only=True):
    """Oldest first."""

    data: list[ExportedMetric]


async def export(call: Call, params: MetricsExportParameters) -> ExportedMetrics:
    current = await gateway.call(CurrentMetrics(call.user))
    nodes = set(listed(params.node_list or "") or ([current["local_node"]] if params.local_only else current["nodes"]))
    if unknown := nodes - current["nodes"].keys():
        raise wrong_field("node-list", Message("No node named {name} is part of the cluster.", name=min(unknown)[:63]))
    rows: list[ExportedMetric] = []
    reading: Reading | None = current
    while reading and reading["time_s"] > params.start_time:
        rows[:0] = _rows(reading, sorted(nodes))
        reading = await gateway.call(EarlierMetrics(call.user, reading["time_s"])) if params.history else None
    return ExportedMetrics(data=rows)


def _rows(reading: Reading, nodes: Iterable[str]) -> list[ExportedMetric]:
    return [
        ExportedMetric(
            id=id_,
            metric=name,
            timestamp=reading["time_s"],
            type="derive" if name in _COUNTERS else "gauge",
            value=value,
        )
        for node in nodes
        for id_, values in reading["nodes"].get(node, {}).items()
        for name, value in values.items()
    ]


ENDPOINTS = (
    Endpoint(
        "GET",
        "/cluster/metrics/export",
        "Get the metrics of the online nodes, and of their guests and storages.",
        export,
        AUDIT,
        MetricsExportParameters,
        ExportedMetrics,
    ),
)
