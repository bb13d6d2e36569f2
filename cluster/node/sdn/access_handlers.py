"""Handlers for the switch that makes the hosts' bridges need SDN.Use."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from cluster.access import bridge_grants
from cluster.control import sdn_requests as requests
from cluster.control.access_requests import flag
from cluster.errors import Conflict
from cluster.message import Message, listed
from cluster.model import ClusterState
from cluster.network.sdn.access import bridges_are_restricted, render_access
from cluster.network.sdn.files import ACCESS
from cluster.node.access import require
from cluster.node.access.directory import Directory, Draft
from cluster.node.dispatch import handles
from cluster.node.sdn.rollout import older_nodes


@dataclass(frozen=True)
class BridgeAccessHandlers:
    directory: Directory
    state: Callable[[], ClusterState | None]

    @handles(requests.BridgeAccessRead, require.privilege("Sys.Audit", "/access"))
    async def read(self, request: requests.BridgeAccessRead) -> requests.BridgeAccessRow:
        is_restricted = bridges_are_restricted(self.directory.read)
        affected = [] if is_restricted else bridge_grants.affected(self.directory.users())
        return {"restrict": flag(is_restricted), "affected": affected}

    @handles(requests.BridgeAccessSet, require.privilege("Permissions.Modify", bridge_grants.BRIDGES))
    async def set(self, request: requests.BridgeAccessSet) -> None:
        if request.restrict and (older := older_nodes(self.state())):
            raise Conflict(
                Message("Upgrade {nodes} first: the older release does not check SDN.Use.", nodes=listed(older))
            )

        def edit(draft: Draft) -> None:
            if request.restrict and request.keep_access and not bridges_are_restricted(draft.tree.read):
                bridge_grants.keep_access(draft.users)
            draft.put(ACCESS, render_access(request.restrict))

        await self.directory.change(edit, user=request.user)
