"""Handlers for this node's bridges. Each requires a privilege on this node."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from cluster.control.network_requests import (
    BridgeConfirm,
    BridgeList,
    BridgeMake,
    BridgeRemove,
    BridgeRow,
    NetworkRevert,
)
from cluster.control.responses import TaskStarted
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles
from cluster.node.host_network.trials import Bridges


@dataclass(frozen=True)
class BridgeHandlers:
    node: str
    bridges: Bridges
    rights: Rights
    fallback: Sequence[BridgeRow]  # listed if the host has no bridge

    @handles(BridgeList, require.active_user)
    async def list_bridges(self, request: BridgeList) -> list[BridgeRow]:
        self.rights.demand(request.user, f"/nodes/{self.node}", "Sys.Audit")
        return await self.bridges.rows() or list(self.fallback)

    @handles(BridgeMake, require.active_user)
    async def create(self, request: BridgeMake) -> TaskStarted:
        self.rights.demand(request.user, f"/nodes/{self.node}", "Sys.Modify")
        return {"upid": await self.bridges.begin(request.bridge, request.port, request.confirm_s, request.user)}

    @handles(BridgeConfirm, require.active_user)
    async def confirm(self, request: BridgeConfirm) -> None:
        self.rights.demand(request.user, f"/nodes/{self.node}", "Sys.Modify")
        await self.bridges.confirm(request.bridge)

    @handles(NetworkRevert, require.active_user)
    async def revert(self, request: NetworkRevert) -> None:
        self.rights.demand(request.user, f"/nodes/{self.node}", "Sys.Modify")
        await self.bridges.revert()

    @handles(BridgeRemove, require.active_user)
    async def remove(self, request: BridgeRemove) -> None:
        self.rights.demand(request.user, f"/nodes/{self.node}", "Sys.Modify")
        await self.bridges.remove(request.bridge)
