"""A node's own part of a rollout. It goes through the handlers of the node's network API, and so through its checks."""

from __future__ import annotations

import contextlib

from cluster.control.network_requests import (
    InterfaceEdit,
    NetworkApply,
    NetworkCheck,
    NetworkRevert,
    NetworkStatus,
    Preview,
)
from cluster.control.rollout_requests import NodeChange
from cluster.errors import Busy, Conflict, QuireError, Unavailable
from cluster.message import Message
from cluster.node.access.rights import Rights
from cluster.node.host_network.handlers import HostNetworkHandlers
from cluster.node.network_rollout.messages import (
    ApplyState,
    CheckChange,
    FollowChange,
    RolloutCall,
    StartChange,
    Started,
)
from cluster.node.tasks.task_runner import TaskRunner

FOLLOW_S = 1.0


class Member:
    def __init__(self, node: str, api: HostNetworkHandlers, tasks: TaskRunner, rights: Rights) -> None:
        self._node, self._api, self._tasks, self._rights = node, api, tasks, rights

    async def respond(self, call: RolloutCall) -> Preview | Started | ApplyState:
        self._rights.demand_active(call.user)
        self._rights.demand(call.user, f"/nodes/{self._node}", "Sys.Modify")
        if isinstance(call, CheckChange):
            return await self._check(call.user, call.change, call.local_address)
        return await (self._start(call) if isinstance(call, StartChange) else self._follow(call))

    async def _check(self, user: str, change: NodeChange, address: str) -> Preview:
        preview = await self._edit(user, change, address, dry_run=True)
        preview = preview or await self._api.check(NetworkCheck(user, local_address=address))
        # In this order, an edit by someone else is either seen here or changes the digest that the apply requires.
        state = await self._api.status(NetworkStatus(user, address))
        if "upid" in state:
            raise Busy(Message("Another network change is being applied. Wait until it has finished."))
        if state["changes"] and state["digest"] != change.digest:
            raise Conflict(Message("Other network changes are pending. Review them, and apply or revert them first."))
        if change.digest and not state["changes"]:
            raise Conflict(Message("The pending network changes were applied or reverted in the meantime."))
        return preview

    async def _start(self, call: StartChange) -> Started:
        user, change, address = call.user, call.change, call.local_address
        preview = await self._check(user, change, address)
        if not preview["changes"]:
            return {"upid": "", "digest": ""}
        await self._edit(user, change, address, dry_run=False)
        digest, confirm_s = preview["digest"], call.confirm_s if preview["confirm"] else 0
        try:
            upid = (await self._api.apply(NetworkApply(user, confirm_s, digest, address)))["upid"]
        except QuireError:
            if not change.digest:
                await self._discard(user, digest)
            raise
        return {"upid": upid, "digest": digest}

    async def _follow(self, call: FollowChange) -> ApplyState:
        with contextlib.suppress(Unavailable):  # still running
            await self._tasks.wait(call.upid, FOLLOW_S)
        task = self._tasks.status(call.upid)
        if task.end_time_s is None:
            until = (await self._api.status(NetworkStatus(call.user))).get("until", 0)
            return {"status": "", "failed": False, "step": task.step, "until": until}
        if task.failed and call.discard:
            await self._discard(call.user, call.discard)
        return {"status": task.status, "failed": task.failed, "step": "", "until": 0}

    async def _edit(self, user: str, change: NodeChange, address: str, *, dry_run: bool) -> Preview | None:
        if change.action == "apply":
            return None
        return await self._api.edit(InterfaceEdit(user, change.action, change.iface, change.settings, dry_run, address))

    async def _discard(self, user: str, digest: str) -> None:
        """Refused if someone has added changes since. The edit then stays pending with them."""
        with contextlib.suppress(QuireError):
            await self._api.revert(NetworkRevert(user, digest))
