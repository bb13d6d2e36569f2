"""Handlers that list updates, run apt on this node, and plan and control rolling updates."""

from __future__ import annotations

import asyncio
import secrets
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import cast

from cluster.control import update_requests as requests
from cluster.control.update_requests import NodePlan, NodeUpdates, RollingUpdate, Turn
from cluster.deadline import time_limit
from cluster.errors import Conflict, QuireError, wrong_field
from cluster.health import spare_votes
from cluster.message import Message
from cluster.model import ClusterState
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles
from cluster.node.events.cluster_log import ClusterLog
from cluster.node.migration.calls import call
from cluster.node.peer_lines import OpenLine
from cluster.node.updates.assembly import Updates
from cluster.node.updates.messages import DescribeUpdates
from cluster.node.updates.record import may_update
from cluster.updates import rolling

DESCRIBE_S = 60.0
PAST_S, FUTURE_S = 300, 366 * 86400


@dataclass(frozen=True)
class UpdateHandlers:
    node: str
    updates: Updates
    state: Callable[[], ClusterState | None]
    open_line: OpenLine
    cluster_log: ClusterLog
    rights: Rights

    @handles(requests.RefreshPackages, require.active_user)
    async def refresh(self, request: requests.RefreshPackages) -> str:
        self.rights.demand(request.user, f"/nodes/{self.node}", "Sys.Modify")
        return self.updates.local.refresh(request.user)

    @handles(requests.UpgradePackages, require.active_user)
    async def upgrade(self, request: requests.UpgradePackages) -> str:
        self.rights.demand(request.user, f"/nodes/{self.node}", "Sys.Modify", "Sys.PowerMgmt")
        if (run := self.updates.record.read()) and run.is_working:
            raise Conflict(Message("A rolling update is in progress. Pause it first."))
        return self.updates.local.upgrade(request.user)

    @handles(requests.ClusterUpdates, require.audit)
    async def list_updates(self, request: requests.ClusterUpdates) -> list[NodeUpdates]:
        plans = await self._describe((each.name for each in self._cluster().nodes), DescribeUpdates())
        return [cast(NodeUpdates, {key: value for key, value in each.items() if key != "guests"}) for each in plans]

    @handles(requests.PlanUpdate, may_update)
    async def plan(self, request: requests.PlanUpdate) -> list[NodePlan]:
        cluster = self._cluster()
        names = dict.fromkeys(request.nodes or (each.name for each in cluster.nodes))
        for name in names:
            if cluster.node(name) is None:
                raise wrong_field("nodes", Message("No node named {name} is part of the cluster.", name=name[:63]))
            self.rights.demand(request.user, f"/nodes/{name}", "Sys.Modify", "Sys.PowerMgmt")
        in_order = sorted(names, key=lambda name: name == self.node)  # the user's page is served for longest
        plans = await self._describe(in_order, DescribeUpdates(plan=True, restart=request.restart))
        return [{**each, "error": each["error"] or spare_votes.quorum_risk(cluster, each["node"])} for each in plans]

    @handles(requests.StartUpdate, may_update)
    async def start(self, request: requests.StartUpdate) -> None:
        now_s = int(time.time())
        if request.start and not now_s - PAST_S <= request.start <= now_s + FUTURE_S:
            raise wrong_field("start", Message("must be within the next year"))
        plans = await self.plan(requests.PlanUpdate(request.nodes, request.restart, request.user))
        if blocked := next((each for each in plans if each["error"]), None):
            raise Conflict(
                Message("No node was changed. {node}: {reason}", node=blocked["node"], reason=blocked["error"])
            )
        turns = (
            Turn(each["node"], stays=tuple(guest["vmid"] for guest in each["guests"] if not guest["target"]))
            for each in plans
        )
        run = RollingUpdate(
            id=secrets.token_hex(8),
            user=request.user,
            start=request.start or now_s,
            changed=now_s,
            at_once=not request.start,
            nodes=tuple(turns),
            reboot=request.reboot,
            restart=request.restart,
            shutdown=request.shutdown,
            release=next((each["release"] for each in plans if each["release"]), ""),
        )
        await self.updates.record.create(run)
        self.cluster_log.write("rolling update: start", user=request.user)

    @handles(requests.UpdateStatus, require.audit)
    async def status(self, request: requests.UpdateStatus) -> RollingUpdate | None:
        return self.updates.record.read()

    @handles(requests.ControlUpdate, may_update)
    async def control(self, request: requests.ControlUpdate) -> None:
        if (run := self.updates.record.read()) is None:
            raise Conflict(rolling.NONE_ACTIVE)
        online, user = [each.name for each in self._cluster().nodes if each.online], request.user
        await self.updates.record.change(run, lambda now: rolling.controlled(now, request.command, user, online), user)
        self.cluster_log.write(f"rolling update: {request.command}", user=user)

    def _cluster(self) -> ClusterState:
        return self.state() or ClusterState(self.node)

    async def _describe(self, names: Iterable[str], request: DescribeUpdates) -> list[NodePlan]:
        async def describe(name: str) -> NodePlan:
            try:
                async with time_limit(DESCRIBE_S):
                    if name == self.node:
                        return await self.updates.local.describe(request)
                    if self._cluster().engine == "simulated":
                        return _unknown(name, Message("The node is simulated."))
                    return cast(NodePlan, {"release": ""} | await call(self.open_line, name, request))  # new in 0.4.0
            except QuireError as error:
                return _unknown(name, error.message)
            except TimeoutError:
                return _unknown(name, Message("The request timed out."))

        return list(await asyncio.gather(*map(describe, names)))


def _unknown(node: str, error: str) -> NodePlan:
    return {
        "node": node,
        "packages": 0,
        "security": 0,
        "reboot_required": False,
        "reboot_expected": False,
        "warning": "",
        "error": error,
        "release": "",
        "guests": [],
    }
