"""Requests about this node's bridges."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cluster.control.conversation import Handler
from cluster.control.network_requests import BridgeConfirm, BridgeList, BridgeMake, BridgeRemove
from cluster.control.request import Request
from cluster.node.simulation import hardware

if TYPE_CHECKING:
    from cluster.node.parts import Parts


def handlers(node: Parts) -> dict[type[Request], Handler]:
    def demand(user: str, privilege: str) -> None:
        node.access.rights.demand(user, f"/nodes/{node.options.name}", privilege)

    async def listed(request: BridgeList) -> Any:
        demand(request.user, "Sys.Audit")
        return await node.bridges.rows() or (hardware.BRIDGES if node.server else [])

    async def make(request: BridgeMake) -> Any:
        demand(request.user, "Sys.Modify")
        return {"upid": await node.bridges.begin(request.bridge, request.port, request.confirm_s, request.user)}

    async def confirm(request: BridgeConfirm) -> Any:
        demand(request.user, "Sys.Modify")
        await node.bridges.confirm(request.bridge)

    async def remove(request: BridgeRemove) -> Any:
        demand(request.user, "Sys.Modify")
        await node.bridges.remove(request.bridge)

    return {BridgeList: listed, BridgeMake: make, BridgeConfirm: confirm, BridgeRemove: remove}
