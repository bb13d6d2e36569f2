"""/nodes/{node}/bridges: bridges that are applied at once and then confirmed. Specific to Quire."""

from __future__ import annotations

from typing import Annotated

from msgspec import Meta

from cluster.control.network_requests import (
    BridgeConfirm,
    BridgeList,
    BridgeMake,
    BridgeRemove,
    BridgeRow,
)
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint
from datacenter.api.guests.vms import TASK_TIMEOUT_S, OfNode
from datacenter.api.pass_through import asks
from datacenter.api.permission import NODE_AUDIT, perm
from datacenter.api.types import Upid

PATH = "/nodes/{node}/bridges"
MODIFY = perm("/nodes/{node}", "Sys.Modify")

InterfaceName = Annotated[str, Meta(min_length=1, max_length=15, description="an interface name")]


class OfBridge(OfNode, kw_only=True):
    bridge: InterfaceName


class NewBridge(OfBridge, kw_only=True):
    """The bridge takes over the addresses and routes of `port`. Confirm it within `timeout` seconds."""

    port: InterfaceName
    timeout: Annotated[int, Meta(ge=1, le=600)] = 60


async def make(call: Call, asked: NewBridge) -> str:
    request = BridgeMake(call.user, asked.bridge, asked.port, asked.timeout)
    return (await gateway.call(request, timeout_s=TASK_TIMEOUT_S))["upid"]


ENDPOINTS = (
    Endpoint(
        "GET",
        PATH,
        "List the bridges on a node.",
        asks(BridgeList, TASK_TIMEOUT_S),
        NODE_AUDIT,
        OfNode,
        list[BridgeRow],
        on_node=True,
    ),
    Endpoint(
        "POST",
        PATH,
        "Create a bridge. The change is reverted unless it is confirmed within the timeout.",
        make,
        MODIFY,
        NewBridge,
        Upid,
        on_node=True,
    ),
    Endpoint(
        "POST",
        f"{PATH}/{{bridge}}/confirm",
        "Confirm a newly created bridge.",
        asks(BridgeConfirm, TASK_TIMEOUT_S),
        MODIFY,
        OfBridge,
        on_node=True,
    ),
    Endpoint(
        "DELETE",
        f"{PATH}/{{bridge}}",
        "Delete a bridge that Quire created.",
        asks(BridgeRemove, TASK_TIMEOUT_S),
        MODIFY,
        OfBridge,
        on_node=True,
    ),
)
