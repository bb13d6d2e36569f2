"""Handlers for this node's network interfaces and bridges."""

from __future__ import annotations

from dataclasses import dataclass

from cluster.control import network_requests as requests
from cluster.control.responses import TaskStarted
from cluster.network.host import diff, edits, rows
from cluster.node.access import require
from cluster.node.access.bridges import BridgeAccess
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles
from cluster.node.host_network.assembly import HostNetwork

_WITH_VNETS = ("any_bridge", "include_sdn", "vnet")
_TYPES = {"any_bridge": ("bridge", "vnet"), "any_local_bridge": ("bridge",)}


@dataclass(frozen=True)
class HostNetworkHandlers:
    node: str
    network: HostNetwork
    rights: Rights
    access: BridgeAccess

    @handles(requests.InterfaceList, require.active_user)
    async def list_interfaces(self, request: requests.InterfaceList) -> requests.InterfaceListing:
        links, change = await self.network.users.links(), await self.network.changes.pending()
        found, wanted = rows.listing(change, links), request.type
        if wanted in _WITH_VNETS:
            found += (rows.vnet_row(vnet, links) for vnet in self.network.users.vnets())
        if wanted not in ("", "include_sdn"):
            found = [row for row in found if row["type"] in _TYPES.get(wanted, (wanted,))]
        bridges = {str(row["iface"]) for row in found if row["type"] in _TYPES["any_bridge"]}
        hidden = {name for name in bridges if not self.access.may_see(request.user, name)}
        usable = {name: {"usable": int(self.access.may_use(request.user, name))} for name in bridges}
        shown = [{**row, **usable.get(str(row["iface"]), {})} for row in found if row["iface"] not in hidden]
        # The diff would show the bridges that the list hides.
        may_audit = self.rights.held(request.user, f"/nodes/{self.node}").keys() & {"Sys.Audit", "Sys.Modify"}
        return {"rows": shown, "changes": diff.changes_text(change) if may_audit else ""}

    @handles(requests.InterfaceRead, require.active_user)
    async def read_interface(self, request: requests.InterfaceRead) -> requests.InterfaceRow:
        self._demand(request.user, "Sys.Audit")
        links, change = await self.network.users.links(), await self.network.changes.pending()
        edits.existing(change.after, request.iface)
        return next(row for row in rows.listing(change, links) if row["iface"] == request.iface)

    @handles(requests.NetworkStatus, require.active_user)
    async def status(self, request: requests.NetworkStatus) -> requests.NetworkState:
        self._demand(request.user, "Sys.Audit")
        return await self.network.changes.state(request.local_address)

    @handles(requests.InterfaceEdit, require.active_user)
    async def edit(self, request: requests.InterfaceEdit) -> requests.Preview | None:
        self._demand(request.user, "Sys.Modify")
        return await self.network.changes.edit(request)

    @handles(requests.NetworkCheck, require.active_user)
    async def check(self, request: requests.NetworkCheck) -> requests.Preview:
        self._demand(request.user, "Sys.Modify")
        return await self.network.changes.check(request.local_address, request.digest)

    @handles(requests.NetworkApply, require.active_user)
    async def apply(self, request: requests.NetworkApply) -> TaskStarted:
        self._demand(request.user, "Sys.Modify")
        changes = self.network.changes
        return {"upid": await changes.apply(request.user, request.confirm_s, request.digest, request.local_address)}

    @handles(requests.NetworkConfirm, require.active_user)
    async def confirm(self, request: requests.NetworkConfirm) -> None:
        self._demand(request.user, "Sys.Modify")
        await self.network.applies.confirm()

    @handles(requests.NetworkRevert, require.active_user)
    async def revert(self, request: requests.NetworkRevert) -> None:
        self._demand(request.user, "Sys.Modify")
        await self.network.changes.revert(request.digest)

    @handles(requests.BridgeList, require.active_user)
    async def list_bridges(self, request: requests.BridgeList) -> list[requests.BridgeRow]:
        self._demand(request.user, "Sys.Audit")
        return await self.network.bridges.rows()

    @handles(requests.BridgeMake, require.active_user)
    async def create_bridge(self, request: requests.BridgeMake) -> TaskStarted:
        self._demand(request.user, "Sys.Modify")
        return {
            "upid": await self.network.bridges.create(request.bridge, request.port, request.confirm_s, request.user)
        }

    @handles(requests.BridgeConfirm, require.active_user)
    async def confirm_bridge(self, request: requests.BridgeConfirm) -> None:
        self._demand(request.user, "Sys.Modify")
        await self.network.bridges.confirm(request.bridge)

    @handles(requests.BridgeRemove, require.active_user)
    async def remove_bridge(self, request: requests.BridgeRemove) -> None:
        self._demand(request.user, "Sys.Modify")
        await self.network.bridges.remove(request.bridge, request.user)

    def _demand(self, user: str, privilege: str) -> None:
        self.rights.demand(user, f"/nodes/{self.node}", privilege)
