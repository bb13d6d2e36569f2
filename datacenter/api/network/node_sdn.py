"""/nodes/{node}/sdn: the state of the virtual networks on a node."""

from __future__ import annotations

from typing import Literal, TypedDict

from cluster.control.vnet_requests import VnetStatusRow, ZoneStatuses
from cluster.errors import NotFound
from cluster.message import Message
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.empty_lists import NodeFilters
from datacenter.api.endpoint import Endpoint
from datacenter.api.guests.vms import OfNode
from datacenter.api.permission import Within

PATH = "/nodes/{node}/sdn/zones"
VISIBLE = Within("Lists only the zones and VNets on which the caller has SDN.Audit, SDN.Allocate or SDN.Use.")


class ZoneList(NodeFilters, kw_only=True):
    """`type` and `full` are accepted as in release 0.2.0, and have no effect."""


class OfZone(OfNode, kw_only=True):
    zone: str


class ZoneOnNode(TypedDict):
    """A zone and its status on the node."""

    zone: str
    status: Literal["available", "pending", "error"]


async def zones(call: Call, params: ZoneList) -> list[ZoneOnNode]:
    rows = await gateway.call(ZoneStatuses(call.user, params.node))
    return [{"zone": row["zone"], "status": row["status"]} for row in rows]


async def content(call: Call, params: OfZone) -> list[VnetStatusRow]:
    for row in await gateway.call(ZoneStatuses(call.user, params.node)):
        if row["zone"] == params.zone:
            return row["vnets"]
    raise NotFound(Message("Zone {zone} is not applied on {node}.", zone=params.zone, node=params.node))


ENDPOINTS = (
    Endpoint("GET", PATH, "List the status of the SDN zones on a node.", zones, VISIBLE, ZoneList, list[ZoneOnNode]),
    Endpoint(
        "GET",
        f"{PATH}/{{zone}}/content",
        "List the status of a zone's VNets on a node.",
        content,
        VISIBLE,
        OfZone,
        list[VnetStatusRow],
    ),
)
