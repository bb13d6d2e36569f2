"""rrddata: the figures of a node or a storage over time, a row per step of the timeframe.

Figures travel between nodes, so every node tells every node's. A figure that is not known is absent from its row.
"""

from __future__ import annotations

from typing import Any, Literal

import msgspec
from msgspec import UNSET, UnsetType

from cluster.control.node_requests import NodeHistory
from cluster.control.storage_requests import StorageHistory
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Parameters, Row
from datacenter.api.permission import NODE_AUDIT
from datacenter.api.storage.storages import SEES
from datacenter.api.types import NodeName, StorageId

SAME = (
    "maxcpu", "cpu", "memtotal", "memused", "memavailable", "swaptotal", "swapused", "roottotal", "rootused",
    "pressurecpusome", "pressureiosome", "pressureiofull", "pressurememorysome", "pressurememoryfull", "arcsize",
)  # fmt: skip
OTHERWISE = {"loadavg": "loadavg1", "iowait": "wait", "netin": "netin_rate", "netout": "netout_rate"}
METRICS = {**{name: name for name in SAME}, **OTHERWISE}


class HistoryParameters(Parameters, kw_only=True):
    node: NodeName
    timeframe: Literal["recent", "hour", "day", "week", "month", "year", "decade"]
    cf: Literal["AVERAGE", "MAX"] = "AVERAGE"


class StorageHistoryParameters(HistoryParameters, kw_only=True):
    storage: StorageId


class StoragePoint(Row, kw_only=True):
    time: int
    used: float | UnsetType = UNSET
    total: float | UnsetType = UNSET


Point: Any = msgspec.defstruct(
    "Point",
    [("time", int), *((name, float | UnsetType, UNSET) for name in METRICS)],
    bases=(Row,),
    kw_only=True,
    forbid_unknown_fields=True,
)


async def rrddata(_call: Call, asked: HistoryParameters) -> list[dict[str, Any]]:
    rows = await gateway.call(NodeHistory(asked.node, asked.timeframe, asked.cf == "MAX"))
    return [
        {"time": row["time"]} | with_integers({name: row[metric] for name, metric in METRICS.items() if metric in row})
        for row in rows
    ]


async def storage_rrddata(call: Call, params: StorageHistoryParameters) -> list[dict[str, float]]:
    rows = await gateway.call(StorageHistory(call.user, params.storage, params.timeframe, params.cf == "MAX"))
    return list(map(with_integers, rows))


def with_integers(point: dict[str, float]) -> dict[str, float]:
    """Typed clients decode counts and capacities as integers, and reject `16.0`."""
    return {name: round(value) if name.startswith("max") or value % 1 == 0 else value for name, value in point.items()}


ENDPOINTS = (
    Endpoint(
        "GET", "/nodes/{node}/rrddata", "Get the resource usage history of a node.", rrddata, NODE_AUDIT,
        HistoryParameters, list[Point],
    ),
    Endpoint(
        "GET", "/nodes/{node}/storage/{storage}/rrddata", "Get the usage history of a storage.", storage_rrddata, SEES,
        StorageHistoryParameters, list[StoragePoint], on_node=True,
    ),
)  # fmt: skip
